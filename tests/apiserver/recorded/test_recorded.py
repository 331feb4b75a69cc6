"""Five thousand writes are taken, filled in, warned of or refused as a real kube-apiserver did."""

import pytest

from tests.apiserver.recorded.questions import FOLDER, answers, objects, recorded, spelled
from tests.apiserver.world import world

OBJECTS = objects()


def known_differences() -> dict[str, str]:
    """Return our own verdict by the question, where the answer is not kube-apiserver's."""
    lines = (FOLDER / "differences.txt").read_text().splitlines()
    return dict(line.rsplit(" -> ", 1) for line in lines if line and line[0] != "#")


@pytest.mark.anyio
@pytest.mark.parametrize("anyio_backend", ["asyncio"], indirect=True)
@pytest.mark.parametrize("name", OBJECTS)
async def test_an_object_with_one_thing_changed_gets_kube_apiservers_answer(name: str) -> None:
    asked, known = recorded(name), known_differences()
    async with world() as w:
        found = await answers(w.ask, OBJECTS[name], [question for question, _ in asked])
    for (question, wanted), got in zip(asked, found, strict=True):
        text = spelled(name, question)
        if text in known:
            assert got != wanted, f"no difference any more: {text}"
            assert got[0] == known[text], text
        else:
            assert got == wanted, text
