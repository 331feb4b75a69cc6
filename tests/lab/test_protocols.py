"""Correct protocols pass the lab's checkers, and flawed ones are found."""

import pytest

from kube_actors.lab import LabError, Setup, load_protocol, random_schedule, shrink, simulate

SETUP = Setup()


@pytest.mark.parametrize("name", ["abd", "multi-paxos", "raft", "viewstamped"])
def test_correct_protocol_serves_requests_without_violation(name: str) -> None:
    outcome = simulate(load_protocol(name), 0, random_schedule(0, SETUP), SETUP)
    assert outcome.violation is None
    assert sum(event.type == "ok" for event in outcome.history) > 20


def test_shrunk_schedule_reproduces_the_flaw_of_primary_backup() -> None:
    protocol = load_protocol("primary-backup")
    seed = next(
        s for s in range(50) if simulate(protocol, s, random_schedule(s, SETUP), SETUP).violation
    )
    schedule, outcome = shrink(protocol, seed, random_schedule(seed, SETUP), SETUP)
    assert outcome.violation is not None
    assert simulate(protocol, seed, schedule, SETUP) == outcome


def test_unknown_option_lists_the_known_ones() -> None:
    with pytest.raises(LabError, match="tick_s"):
        load_protocol("raft", {"tick": 1})


@pytest.mark.parametrize(
    ("name", "seed"),
    [("abd/no-recovery", 2), ("multi-paxos/ignores-promises", 0), ("viewstamped/keeps-own-log", 0)],
)
def test_mutant_is_found(name: str, seed: int) -> None:
    assert simulate(load_protocol(name), seed, random_schedule(seed, SETUP), SETUP).violation
