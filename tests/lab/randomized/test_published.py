"""Each bug from issue trackers and papers really breaks its protocol."""

import re
from importlib import import_module
from pathlib import Path

import pytest

from benchmarks.lab import published
from benchmarks.lab.planted import HALVES, bugs
from kube_actors.faults import Schedule
from kube_actors.lab import Setup, load_protocol, run_seeds, simulate

BUGS = [bug for half in HALVES for bug in bugs(half, published.__name__)]


@pytest.mark.system
@pytest.mark.parametrize("bug", BUGS)
def test_known_failing_steps_break_the_flawed_protocol_but_not_the_correct_protocol(bug) -> None:
    witnesses = import_module(f"{bug.__module__}_witnesses")
    witness = getattr(witnesses, re.sub(r"\B([A-Z])", r"_\1", bug.__name__).lower())
    assert witness(bug.__base__) is None
    assert witness(bug) not in (None, "exception")


@pytest.mark.system
@pytest.mark.parametrize(
    "path", sorted(Path(__file__).with_name("found").glob("*.json")), ids=lambda path: path.stem
)
def test_a_saved_failing_schedule_breaks_the_flawed_protocol_but_not_the_correct_protocol(
    path,
) -> None:
    name, seed = path.stem.split("-")
    (bug,) = (bug for bug in (*BUGS, *bugs("tuning"), *bugs("held_out")) if bug.__name__ == name)
    arguments = (int(seed), Schedule.read(path), Setup())
    assert simulate(load_protocol(bug), *arguments).violation is not None
    assert simulate(load_protocol(bug.__base__), *arguments).violation is None


@pytest.mark.soak
@pytest.mark.parametrize("bug", bugs("tuning", published.__name__))
def test_the_default_search_finds_each_published_bug_without_hints(bug, first_seed) -> None:
    assert (
        run_seeds(load_protocol(bug), range(first_seed, first_seed + 5000), shrink_s=0).finding
        is not None
    )
