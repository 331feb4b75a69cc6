"""Users' controllers: ownership, predicates, threads, rejected writes and hot loops."""

import itertools
import json
import threading

import anyio
import attrs
import pytest

import kube_actors
from kube_actors import Cluster
from kube_actors.controllers.custom.hot_loops import Reconciled, caused
from kube_actors.plugins import CustomController, Result, Validating, crd_of, generation_changed
from tests.cluster.few_controllers import only
from tests.plugins.test_controllers import (
    SHELVES,
    Shelf,
    config_map,
    running,
    shelf,
    stock,
    stocked,
)

pytestmark = pytest.mark.anyio


async def warnings(client):
    return {event["reason"] for event in await client.items("events") if event["type"] == "Warning"}


@pytest.mark.system
async def test_owners_that_race_for_a_child_never_take_it_until_it_is_free(caplog):
    async with running() as cluster:
        client = cluster.client
        await client.apply([{**shelf("shared"), "metadata": {"name": name}} for name in "ab"])
        owners = []
        async with client.watch("cm", "default", field_selector="metadata.name=shared") as watch:
            cluster.spawn("mine", lambda actor, own: SHELVES.run(own, election=False))
            with anyio.move_on_after(25):
                async for event in watch:
                    owners += json.loads(event.object)["metadata"]["ownerReferences"]
        (first,) = (owner["name"] for owner in owners)
        assert await warnings(client) == {"AlreadyOwned"}
        assert caplog.text.count(f"shared is already controlled by Shelf {first}") == 1
        await client.delete("shelves", first)
        await anyio.sleep(3)
        (second,) = (await client.get("configmaps", "shared"))["metadata"]["ownerReferences"]
        assert {first, second["name"]} == {"a", "b"}


async def test_two_controllers_of_one_object_keep_each_others_children():
    extra = Result(children=[config_map("extra", copies="1")])
    other = attrs.evolve(SHELVES, name="other", reconcile=lambda *_: extra)
    async with running(SHELVES, other) as cluster:
        await cluster.client.apply(shelf("a"))
        assert list(await stocked(cluster.client)) == ["a", "extra"]
        before = await cluster.client.items("configmaps")
        await anyio.sleep(2)
        assert await cluster.client.items("configmaps") == before


async def test_the_generation_predicate_hides_only_status_and_metadata_updates():
    calls = []

    def count(obj, context):
        calls.append(obj.spec.copies)
        return Result(status={"items": len(calls)})

    controller = CustomController(
        "count", Shelf, count, finalize=count, predicate=generation_changed
    )
    async with running(controller) as cluster:
        await cluster.client.apply(shelf())
        for patch in ({}, {"metadata": {"labels": {"a": "b"}}}, {"spec": {"copies": 2}}):
            await cluster.client.patch("shelves", "s", patch)
            await anyio.sleep(3)
        assert calls == [1, 2]
        await cluster.client.delete("shelves", "s")
        await cluster.wait_for("shelves/s", "delete", timeout_s=2)


@pytest.mark.real_time
async def test_the_cluster_serves_requests_while_a_blocking_function_waits():
    entered, release = threading.Event(), threading.Event()

    def wait(obj, context):
        entered.set()
        if not release.wait(20):
            timeouts.append(context.name)
        return stock(obj, context)

    timeouts = []
    async with running(attrs.evolve(SHELVES, reconcile=wait, blocking=True)) as cluster:
        await cluster.client.apply(shelf("a"))
        assert await anyio.to_thread.run_sync(entered.wait, 60)
        await cluster.client.apply(config_map("meanwhile"))
        release.set()
        await cluster.wait_for("shelves/s", "jsonpath={.status.items}=1")
    assert timeouts == []


@pytest.mark.real_time
async def test_a_plain_function_stays_on_the_event_loop_and_is_reported_if_it_blocks(caplog):
    threads = set()

    def slow(obj, context):
        threads.add(threading.current_thread())
        threading.Event().wait(0.3)
        return Result(status={"items": 0})

    async with running(attrs.evolve(SHELVES, reconcile=slow)) as cluster:
        await cluster.client.apply(shelf())
        await cluster.wait_for("shelves/s", "jsonpath={.status.items}=0")
    assert threads == {threading.current_thread()}
    assert caplog.text.count("pass blocking=True") == 1


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_a_blocking_function_runs_on_virtual_time(backend):
    async def main():
        async with running(attrs.evolve(SHELVES, blocking=True)) as cluster:
            await cluster.client.apply(shelf("a"))
            return await stocked(cluster.client)

    assert list(kube_actors.run(main, virtual_time=True, backend=backend)) == ["a"]


@pytest.mark.parametrize(
    ("resource", "operation", "reason"),
    [
        ("configmaps", "CREATE", "FailedApply"),
        pytest.param("configmaps", "DELETE", "FailedDelete", marks=pytest.mark.system),
        pytest.param(
            "shelves.example.com/status", "UPDATE", "FailedStatus", marks=pytest.mark.system
        ),
        pytest.param("shelves.example.com", "UPDATE", "FailedFinalizer", marks=pytest.mark.system),
    ],
)
async def test_a_rejected_write_is_logged_once(caplog, resource, operation, reason):
    def reject(obj, request):
        return "not by you" if request.user == "system:serviceaccount:default:shelves" else None

    def create_then_prune(obj, context):
        children = [] if context.owned("configmaps") else [config_map("a")]
        return Result(children=children if resource == "configmaps" else None, status={"items": 1})

    controller = attrs.evolve(SHELVES, reconcile=create_then_prune, finalize=lambda *_: None)
    admission = [Validating(resource, reject, operations=operation)]
    async with Cluster(
        1,
        0,
        listen=None,
        dns=False,
        controllers=[*only("garbage-collector"), controller],
        admission=admission,
    ) as cluster:
        await cluster.client.apply([crd_of(Shelf), shelf()])
        await anyio.sleep(3)
        assert await warnings(cluster.client) == {reason}
    (line,) = (line for line in caplog.messages if "not by you" in line)
    assert "controller shelves" in line
    assert "default/s" in line


@pytest.mark.system
@pytest.mark.parametrize(
    ("result", "cause"),
    [
        (lambda n, _: Result(status={"items": n}), "the object changes"),
        pytest.param(
            lambda n, _: Result(children=[config_map("a", n=str(n))]),
            "a child changes",
            marks=pytest.mark.system,
        ),
        pytest.param(
            lambda n, _: Result(requeue_after_s=0), "requeue_after_s=0", marks=pytest.mark.system
        ),
        pytest.param(
            lambda n, client: relabel(client, n), "the object changes", marks=pytest.mark.system
        ),
    ],
)
async def test_a_hot_loop_gives_one_warning_with_its_cause(caplog, result, cause):
    counter = itertools.count()
    controller = attrs.evolve(
        SHELVES, reconcile=lambda _, context: result(next(counter), context.client)
    )
    async with running(controller) as cluster:
        await cluster.client.apply(shelf())
        await anyio.sleep(6)
        assert await warnings(cluster.client) == {"HotLoop"}
    assert caplog.text.count(cause) == 1


async def relabel(client, number):
    await client.patch("shelves", "s", {"metadata": {"labels": {"n": str(number)}}})


@pytest.mark.parametrize(
    ("last", "this", "expected"),
    [
        ({}, {}, True),
        ({}, {"began_s": 1.0}, False),
        ({}, {"version": 1}, False),
        ({}, {"generation": 2}, False),
        ({}, {"child_versions": 2}, False),
        ({}, {"child_versions": 2, "child_specs": 2}, True),
        ({"writes": False}, {}, False),
        ({"requeue_after_s": 0.05}, {}, False),
    ],
)
def test_timers_edits_and_the_progress_of_children_are_not_hot_loops(last, this, expected):
    first = Reconciled(0.0, 0.0, 1, 1, 1, 1, writes=True, awaited=False, requeue_after_s=None)
    second = attrs.evolve(first, began_s=0.05, version=2)
    assert caused(attrs.evolve(first, **last), attrs.evolve(second, **this)) is expected
