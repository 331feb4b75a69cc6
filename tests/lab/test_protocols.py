"""Correct protocols pass the lab's checkers, and every mutant is found."""

import pytest

from kube_actors.lab import Setup, Stepper, load_protocol, random_schedule, run_seeds, simulate
from kube_actors.lab.loader import SHIPPED

CORRECT = ["abd", "epaxos", "multi-paxos", "raft", "viewstamped"]
FIRST_SEED = {
    "abd/no-write-back": (24, "linearizability"),
    "abd/no-recovery": (0, "linearizability"),
    "multi-paxos/ignores-promises": (2, "agreement"),
    "multi-paxos/forgets-accepted": (3, "agreement"),
    "primary-backup": (0, "linearizability"),
    "primary-backup/backup-reads": (0, "linearizability"),
    "raft/local-reads": (2, "linearizability"),
    "raft/no-sync": (1, "exception"),
    "viewstamped/keeps-own-log": (9, "agreement"),
    "viewstamped/no-recovery": (0, "agreement"),
}


def violated(name: str, seed: int, nodes: int = 3, **options: object) -> str | None:
    setup = Setup(nodes)
    outcome = simulate(load_protocol(name, options), seed, random_schedule(seed, setup), setup)
    assert outcome.violation or outcome.completed > 10
    return outcome.violation and outcome.violation.invariant


def test_every_shipped_protocol_is_tested() -> None:
    assert {*CORRECT, *FIRST_SEED} == set(SHIPPED)


@pytest.mark.parametrize("name", FIRST_SEED)
def test_mutant_is_found_in_a_seed_that_its_protocol_survives(name: str) -> None:
    seed, invariant = FIRST_SEED[name]
    assert violated(name, seed) == invariant
    if (original := name.partition("/")[0]) in CORRECT:
        assert violated(original, seed) is None


@pytest.mark.parametrize(
    "name",
    [
        name if name == "primary-backup" else pytest.param(name, marks=pytest.mark.system)
        for name in FIRST_SEED
    ],
)
def test_finding_replays_in_the_stepper(name: str) -> None:
    finding = run_seeds(load_protocol(name), range(200), shrink_s=0.5).finding
    assert finding is not None
    violation = Stepper.replay(finding.trace).violation
    assert violation is not None
    assert violation.invariant == finding.violation.invariant


def test_primary_backup_is_safe_without_faults() -> None:
    assert run_seeds(load_protocol("primary-backup"), [0], faults=["clock-skew"]).finding is None


def test_abd_ignores_answers_to_a_request_from_before_its_crash() -> None:
    group = Stepper("abd")
    group.write(1, 7)
    group.restart(1)
    group.stabilize()
    assert group.node(2).versions == {}


def test_only_quorums_that_do_not_intersect_are_a_violation() -> None:
    assert violated("raft", 0, 5, quorum="flexible:4/2") is None
    assert violated("raft", 0, 5, quorum="weighted:3,1,1,1,1") is None
    unsafe = violated("raft", 0, 5, quorum="flexible:2/2", allow_unsafe_quorum=True)
    assert unsafe == "election_safety"


@pytest.mark.system
@pytest.mark.parametrize("nodes", [1, 2, 3, 5])
@pytest.mark.parametrize("name", CORRECT)
def test_correct_protocol_survives_a_campaign(name: str, nodes: int) -> None:
    summary = run_seeds(load_protocol(name), range(100), Setup(nodes, keys=2))
    assert summary.finding is None
    assert summary.completed > 1000
