"""Objects and events are what Kubernetes' own controllers and scheduler made of the same steps."""

import lzma
import re

import orjson
import pytest

from kube_actors import Cluster
from kube_actors.actor import Clock
from tests.controllers.recorded.facts import facts
from tests.controllers.recorded.histories import NODES, SUBJECTS, histories
from tests.controllers.recorded.replaying import replay_cluster
from tests.controllers.recorded.telling import FOLDER, STORIES, tell

pytestmark = pytest.mark.system

_NO_HELP = "preemption: 0/2 nodes are available: 2 Preemption is not helpful for scheduling."
_SLIPS = {"no new claims to deallocate, ": "", ". not found": f". {_NO_HELP}"}
"""What the recorded scheduler lets slip of its plugins into a message."""


def recorded(story: str) -> list[set[str]]:
    """Return what came of a story always, and what sometimes."""
    text = lzma.decompress((FOLDER / f"stories/{story}.json.xz").read_bytes()).decode()
    for slip, meant in _SLIPS.items():
        text = text.replace(slip, meant)
    return [set(lines) for lines in orjson.loads(text).values()]


def _without_start_at_rest(lines: list[str]) -> list[str]:
    """Since 1.36 a Job that is suspended loses its ``startTime``."""
    ended = {line.split()[0] for line in lines if re.search(r"conditions.(Complete|Failed)", line)}
    rests = {line.split()[0] for line in lines if line.endswith("[Suspended].status=True")}
    lost = {f"{job} .status.startTime=TIME" for job in rests - ended}
    return [line for line in lines if line not in lost]


def known_differences(story: str) -> list[str]:
    lines = (FOLDER / "differences.txt").read_text().splitlines()
    rows = (line.partition(": ") for line in lines if line and line[0] != "#")
    return [pattern for stories, _, pattern in rows if story in stories.split()]


@pytest.mark.anyio
@pytest.mark.parametrize("story", STORIES)
async def test_a_story_ends_as_it_did_in_kubernetes(story: str) -> None:
    async with Cluster(
        1,
        2,
        runtime="simulated",
        dns=False,
        listen=None,
        seed=1,
        clock=Clock(1.8e9),
        kubernetes_version="1.36",
    ) as cluster:
        await tell(cluster, story)
        ours = await facts(cluster.client)
    always, sometimes = recorded(story)
    found = [f"missing {line}" for line in sorted(always - ours)]
    found += [f"surplus {line}" for line in sorted(ours - always - sometimes)]
    known = known_differences(story)
    assert [line for line in found if not any(re.search(each, line) for each in known)] == []
    assert [each for each in known if not any(re.search(each, line) for line in found)] == []


@pytest.mark.anyio
@pytest.mark.parametrize("subject", SUBJECTS)
async def test_a_workload_stands_after_each_round_as_it_did_in_kubernetes(subject: str) -> None:
    # These would watch every pod and have nothing to do.
    idle = ["-pod-garbage-collector", "-ephemeral-volume"]
    if subject not in ("owners", "sets"):
        idle.append("-garbage-collector")
    async with replay_cluster(NODES, idle) as cluster:
        ours = await histories(cluster, subject, without=known_differences(subject))
    runs = orjson.loads(lzma.decompress((FOLDER / f"drawn/{subject}.json.xz").read_bytes()))
    parted = {}
    for name, history in ours.items():
        for number, (done, lines) in enumerate(history):
            theirs = [run[name][number] for run in runs]
            if theirs[0] != theirs[1]:
                # It is chance there, and so is all that follows.
                break
            if [done, lines] != [theirs[0][0], _without_start_at_rest(theirs[0][1])]:
                parted[name] = (number, done, set(lines) ^ set(theirs[0][1]))
                break
    assert parted == {}
