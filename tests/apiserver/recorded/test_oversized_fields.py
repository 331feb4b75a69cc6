"""Whichever text of whichever kind is outsized, the write gets its answer and leaves nothing."""

import copy
import gc
import tracemalloc
from collections.abc import Iterator
from typing import Any

import pytest

from kube_actors.api import Object
from kube_actors.apiserver import create_app
from tests.apiserver.endpoints.exchange import Exchange
from tests.apiserver.recorded.questions import objects
from tests.apiserver.rules.table import collection
from tests.apiserver.world import PODS, World, world

pytestmark = [
    pytest.mark.anyio,
]
REVIEWS = "/apis/authorization.k8s.io/v1/subjectaccessreviews"


def places(tree: Any) -> Iterator[tuple[Any, Any]]:
    """Give each text and number, as what holds it and its key there."""
    for key, value in tree.items() if isinstance(tree, dict) else enumerate(tree):
        if isinstance(value, dict | list):
            yield from places(value)
        elif not isinstance(value, bool):
            yield tree, key


async def everywhere(w: World, valid: Object, text: str) -> None:
    obj = copy.deepcopy(valid)
    for number, (holder, key) in enumerate(list(places(obj))):
        own, holder[key] = holder[key], text.format(number)
        answer = await w.ask("POST", collection(valid), obj, query={"dryRun": "All"})
        assert answer.status < 500, (key, own)
        holder[key] = own


@pytest.mark.system
@pytest.mark.parametrize("text", ["9" * 5000, "9" * 5000 + "%", "²"], ids=len)
async def test_digits_that_int_refuses_fail_nobody(text: str) -> None:
    async with world() as w:
        for valid in objects().values():
            await everywhere(w, valid, text)


@pytest.mark.system
async def test_what_was_not_stored_is_not_kept() -> None:
    pod = next(each for each in objects().values() if each["kind"] == "Pod")
    async with world() as w:
        tracemalloc.start()
        try:
            for text in ("x" * 300_000 + "{}", "0" * 300_000 + "{}"):
                await everywhere(w, pod, text)
            for number in range(20):
                spec = {"user": "x" * 300_000 + str(number), "resourceAttributes": {"verb": "get"}}
                await w.ok("POST", REVIEWS, {"spec": spec})
            gc.collect()
            large = [each for each in tracemalloc.take_snapshot().traces if each.size >= 300_000]
        finally:
            tracemalloc.stop()
    # The last sixteen bodies are known to be light or heavy.
    assert len(large) <= 18


async def test_what_a_stranger_accepts_is_not_kept() -> None:
    async with world() as w:
        app = create_app(w.server)
        await Exchange("GET", PODS, extensions={}).run(app)
        tracemalloc.start()
        try:
            for number in range(10):
                headers = [(b"accept", b"x/%d," % number + b"/," * 30_000)]
                done = await Exchange("GET", PODS, headers=headers, extensions={}).run(app)
                assert done.status == 403
                await w.ok("GET", PODS, query={"includeObject": f"{number}" * 60_000})
            gc.collect()
            held, _ = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
    assert held < 400_000
