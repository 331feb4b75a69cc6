"""One hostile body is answered with a clear refusal, and the others go on."""

import threading
from typing import Any

import anyio
import pytest

from kube_actors.apiserver.output.warnings import recorded
from kube_actors.apiserver.request import Query
from kube_actors.apiserver.worker_thread import WorkerThread, is_heavy
from tests.apiserver.world import JSON_PATCH, MERGE, STRATEGIC, world

pytestmark = pytest.mark.anyio
MAPS = "/api/v1/namespaces/default/configmaps"


def doubled(count: int) -> bytes:
    members = ",".join(f'"a{number}":"1"' for number in range(count))
    return f'{{"metadata":{{"name":"h"}},"data":{{{members},{members}}}}}'.encode()


@pytest.mark.parametrize(
    ("texts", "sent"),
    [
        (["a", "b", "a"], ["a", "b"]),
        (["a" * 4096, "b"], ["a" * 256, "b"]),
        (["a" * 4096], ["a" * 4096]),
        ([f"{n:04}" + "x" * 296 for n in range(50)], [f"{n:04}" + "x" * 252 for n in range(16)]),
        ([f"{n:04}" for n in range(2000)], [f"{n:04}" for n in range(1025)]),
    ],
)
def test_warnings_are_cut_as_kube_apiserver_cuts_them(texts: list[str], sent: list[str]) -> None:
    assert list(recorded(texts)) == sent


async def test_keys_that_came_twice_are_told_a_hundred_times_at_most() -> None:
    async with world() as w:
        warned = await w.ask("POST", MAPS, doubled(200), query={"fieldValidation": "Warn"})
        assert warned.status == 201
        assert len(warned.warnings) == 100
        assert warned.warnings[1] == 'duplicate field "data.a1"'
        strict = await w.ask("POST", MAPS, doubled(200), query={"fieldValidation": "Strict"})
        assert strict.status == 400
        assert strict.body["message"].count("duplicate field") == 100


async def test_unknown_fields_are_told_a_hundred_times_at_most() -> None:
    body = {"metadata": {"name": "u"}, **{f"u{number}": {} for number in range(1000)}}
    async with world() as w:
        warned = await w.ask("POST", MAPS, body)
        assert warned.status == 201
        assert len(warned.warnings) == 100


async def test_a_thousand_faults_are_answered_with_a_hundred() -> None:
    pod = {"metadata": {"name": "h"}, "spec": {"containers": [{}] * 1000}}
    async with world() as w:
        found = await w.ask("POST", "/api/v1/namespaces/default/pods", pod)
        assert found.status == 422
        causes = found.body["details"]["causes"]
        assert len(causes) == 101
        assert "more errors are not shown" in causes[-1]["message"]


@pytest.mark.parametrize("kind", [JSON_PATCH, MERGE, STRATEGIC])
async def test_a_patch_of_too_many_values_or_too_deep_is_refused(kind: str) -> None:
    async with world() as w:
        await w.ok("POST", MAPS, {"metadata": {"name": "h"}})
        vast = b"[" + b"{}," * 60_000 + b"{}]"
        assert (await w.ask("PATCH", f"{MAPS}/h", vast, content_type=kind)).status == 413
        deep = b'{"a":' * 1000 + b"1" + b"}" * 1000
        found = await w.ask("PATCH", f"{MAPS}/h", deep, content_type=kind)
        assert found.status == 400, found.body


async def test_operations_that_nest_an_object_too_deeply_are_refused() -> None:
    nested: Any = {"a": {}}
    for _ in range(100):
        nested = {"a": nested}
    path = "/data" + "/a" * 100
    patch = [
        {"op": "add", "path": "/data", "value": nested},
        {"op": "add", "path": path, "value": nested},
    ]
    async with world() as w:
        await w.ok("POST", MAPS, {"metadata": {"name": "h"}})
        found = await w.ask("PATCH", f"{MAPS}/h", patch, content_type=JSON_PATCH)
        assert found.status == 400
        assert "nested too deeply" in found.body["message"]


async def test_options_are_small() -> None:
    async with world() as w:
        await w.ok("POST", MAPS, {"metadata": {"name": "h"}})
        found = await w.ask("DELETE", f"{MAPS}/h", b'{"x":[' + b"1," * 20_000 + b"1]}")
        assert found.status == 413
        assert found.body["message"].endswith("limit is 32768 for a DeleteOptions")


async def test_selectors_are_short() -> None:
    async with world() as w:
        labels = ",".join(f"a{number}" for number in range(1001))
        assert (await w.ask("GET", MAPS, query={"labelSelector": labels})).status == 400
        fields = ",".join(["metadata.name!=a"] * 501)
        assert (await w.ask("GET", MAPS, query={"fieldSelector": fields})).status == 400
        fields = ",".join(["metadata.name!=a"] * 500)
        assert (await w.ask("GET", MAPS, query={"fieldSelector": fields})).status == 200


async def test_a_large_object_is_created_updated_and_patched_whole() -> None:
    data = {f"k{number}": "v" for number in range(2000)}
    async with world() as w:
        made = await w.ok("POST", MAPS, {"metadata": {"name": "h"}, "data": data})
        assert made["data"] == data
        put = await w.ok("PUT", f"{MAPS}/h", {**made, "data": {**data, "k0": "w"}})
        assert put["data"]["k0"] == "w"
        patched = await w.ok("PATCH", f"{MAPS}/h", {"data": {"k1": None}}, content_type=STRATEGIC)
        assert len(patched["data"]) == 1999


def test_only_much_is_heavy() -> None:
    assert not is_heavy(b"x" * 32_768)
    assert is_heavy(b"x" * 32_769)
    assert not is_heavy(b"," * 1000 + b"x" * 4000)
    assert is_heavy(b"," * 1001 + b"x" * 4000)
    # So short a text cannot hold much.
    assert not is_heavy(b"[]," * 1365)
    assert is_heavy(b"[]," * 1366)


async def test_heavy_work_is_done_in_one_other_thread_at_a_time() -> None:
    side, seen, busy = WorkerThread(), set(), []

    def work() -> None:
        busy.append(1)
        assert len(busy) == 1
        seen.add(threading.get_ident())
        busy.pop()

    async with anyio.create_task_group() as tasks:
        for _ in range(20):
            tasks.start_soon(side.run, work)
    assert threading.get_ident() not in seen


async def test_work_that_is_done_aside_has_its_questions_answered_in_the_loop() -> None:
    side = WorkerThread()

    def work() -> tuple[int, int]:
        return threading.get_ident(), side.ask(threading.get_ident)

    asked, answered = await side.run(work)
    assert asked != answered == threading.get_ident()
    assert work() == (answered, answered)


@pytest.mark.parametrize(
    ("text", "values"),
    [
        ("a=1&b=&c&&a=2", {"a": ("1", "2"), "b": ("",), "c": ("",)}),
        ("a%3Db=x+y%2Cz&n=%C3%A9", {"a=b": ("x y,z",), "n": ("é",)}),
        ("a=b=c&%zz=%", {"a": ("b=c",), "%zz": ("%",)}),
    ],
)
def test_a_query_is_read_as_forms_are(text: str, values: dict[str, tuple[str, ...]]) -> None:
    query = Query.parse(text)
    assert {name: query.all(name) for name in values} == values
