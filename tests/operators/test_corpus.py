"""The manual's table of operators is true: each bug shows in its run, and no twin's does."""

import re

import pytest

from kube_actors.operators import Mishap, live_through, search
from tests.operators.corpus import FOLDER, NAMES, trial

PAGE = (FOLDER.parents[1] / "docs" / "operators.md").read_text(encoding="utf-8")
TABLE = {
    name: (fault, oracle, int(run))
    for name, fault, oracle, run in re.findall(
        r"\| `(\w+)` \|[^|]+\| (\S+) \| (\S+) \| (\d+) \|", PAGE
    )
}


@pytest.mark.parametrize("name", NAMES)
def test_the_bug_shows_where_the_table_says(name: str) -> None:
    fault, oracle, run = TABLE[name]
    (finding,) = search(trial(name), explore=(run,)).findings
    assert (finding.oracle, finding.repeats) == (oracle, True)
    assert ([each.kind for each in finding.mishaps] or ["none"]) == [fault]
    twin = trial(name, mended=True)
    faultless = search(twin)
    assert not faultless.findings, faultless
    # This twin never asks for what was refused to the other.
    mishaps = (Mishap("away", 2),) if name == "kr8s_missed_deletion" else finding.mishaps
    struck = live_through(twin, 0, mishaps, faultless.faultless, faultless.mask)
    assert (struck.breaches, len(struck.happened)) == ({}, len(mishaps))


@pytest.mark.soak
@pytest.mark.parametrize("name", NAMES)
def test_the_twin_survives_every_place_and_200_seeds(name: str) -> None:
    verdict = search(trial(name, mended=True), explore=True, seeds=range(200))
    assert not verdict.findings, verdict
