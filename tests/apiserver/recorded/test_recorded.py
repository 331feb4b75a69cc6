"""Objects and requests are taken, filled in, warned of or refused as a real kube-apiserver did.

Five thousand writes vary what is in an object, ten thousand requests how it is asked about; in five
hundred histories several managers write one object.
"""

import lzma
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import httpx
import orjson
import pytest

from kube_actors.apiserver import StaticToken, create_app
from tests.apiserver.custom.kinds import site
from tests.apiserver.memory_store import MemoryStore
from tests.apiserver.recorded.asking import HEADERS, OUTCOMES, furnish, outcomes, subjects
from tests.apiserver.recorded.direct_client import DirectClient
from tests.apiserver.recorded.histories import CHOICES, HISTORIES, define_shapes, histories
from tests.apiserver.recorded.questions import (
    FOLDER,
    answers,
    objects,
    recorded,
    recording,
    spelled,
)
from tests.apiserver.world import world

pytestmark = pytest.mark.system

OBJECTS = objects()
SUBJECTS = subjects()


def known_differences() -> dict[str, str]:
    """Return our own verdict by the question, where the answer is not kube-apiserver's."""
    lines = (FOLDER / "differences.txt").read_text().splitlines()
    return dict(line.rsplit(" -> ", 1) for line in lines if line and line[0] != "#")


@pytest.mark.anyio
@pytest.mark.parametrize("name", OBJECTS)
async def test_an_object_with_one_thing_changed_gets_kube_apiservers_answer(name: str) -> None:
    asked, known = recorded(name), known_differences()
    async with world(store=MemoryStore()) as w:
        found = await answers(w.ask, OBJECTS[name], [question for question, _ in asked])
    for (question, wanted), got in zip(asked, found, strict=True):
        text = spelled(name, question)
        if text in known:
            assert got != wanted, f"no difference any more: {text}"
            assert got[0] == known[text], text
        else:
            assert got == wanted, text


@asynccontextmanager
async def asker(**options: Any) -> AsyncIterator[httpx.AsyncClient]:
    """Give an administrator's client at the HTTP door of a server that can serve custom kinds."""
    tokens = {"t": StaticToken("admin", ("system:masters",))}
    async with site(store=MemoryStore(), static_tokens=tokens, **options) as w:
        headers = HEADERS | {"authorization": "Bearer t"}
        async with DirectClient(create_app(w.server), headers) as client:
            yield client


def known_outcomes() -> re.Pattern[str]:
    """Return what matches the requests whose outcome is not kube-apiserver's."""
    lines = (FOLDER / "other_outcomes.txt").read_text().splitlines()
    return re.compile("|".join(f"(?:{line})" for line in lines if line and line[0] != "#"))


@pytest.mark.anyio
@pytest.mark.parametrize("kind", SUBJECTS)
async def test_a_request_in_any_way_has_the_outcome_that_it_had_there(kind: str) -> None:
    wanted, known = recording(OUTCOMES)[kind], known_outcomes()
    async with asker() as client:
        await furnish(client)
        found = await outcomes(client, *SUBJECTS[kind], reuse=True)
    assert found.keys() == wanted.keys()
    for way, got in found.items():
        assert "Internal error" not in "".join(got), way
        blamed = wanted[way][0] == "500" and got[0][0] == "4"
        assert got == wanted[way] or blamed or known.fullmatch(f"{kind}: {way}"), (
            way,
            got,
            wanted[way],
        )


PARTINGS = {
    "deployments": (2, 13),
    "shapes": (3, 9, 11, 13, 40, 47, 51, 56, 57, 62, 63, 73, 76),
}
"""Seeds whose history goes another way here. There a map or list that has lost its last entry is
still somebody's, or is null in a custom object; `$patch: delete` in what is new adds it; a null in
place of a custom object's replicas is refused twice."""


@pytest.mark.anyio
@pytest.mark.parametrize("collection", CHOICES, ids=lambda path: path.rpartition("/")[2])
async def test_managers_hold_after_each_write_what_they_held_there(collection: str) -> None:
    wanted = orjson.loads(lzma.decompress(HISTORIES.read_bytes()))[collection]
    async with asker() as client:
        await define_shapes(client)
        found = await histories(client, collection)
    for seed, (got, recorded_) in enumerate(zip(found, wanted, strict=True)):
        if seed in PARTINGS.get(collection.rpartition("/")[2], ()):
            assert got != recorded_, f"no difference any more: {seed}"
        else:
            assert got == recorded_, seed
