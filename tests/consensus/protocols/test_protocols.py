"""Correct protocols pass the lab's checkers, and every mutant is found."""

from collections.abc import Sequence

import pytest

from kube_actors.consensus.loader import SHIPPED
from kube_actors.lab import Setup, Stepper, load_protocol, random_schedule, run_seeds, simulate
from kube_actors.lab.randomized import Counterexample, campaign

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
"""For each mutant, a seed whose ``random_schedule`` kills it, and the violated invariant."""
CAMPAIGN_SEED = {
    "abd/no-write-back": 5,
    "abd/no-recovery": 0,
    "multi-paxos/ignores-promises": 0,
    "multi-paxos/forgets-accepted": 0,
    "primary-backup": 2,
    "primary-backup/backup-reads": 0,
    "raft/local-reads": 6,
    "raft/no-sync": 4,
    "viewstamped/keeps-own-log": 8,
    "viewstamped/no-recovery": 0,
}
"""The seed at which ``kube-actors lab run NAME`` finds each mutant, with the same invariant."""


def violated(name: str, seed: int, nodes: int = 3, **options: object) -> str | None:
    setup = Setup(nodes)
    outcome = simulate(load_protocol(name, options), seed, random_schedule(seed, setup), setup)
    assert outcome.violation or outcome.completed > 10
    return outcome.violation and outcome.violation.invariant


@pytest.fixture
def unaudited(monkeypatch: pytest.MonkeyPatch) -> None:
    """Spare a campaign the two slow repetitions of its first seed, which check determinism."""
    monkeypatch.setattr(campaign, "check_determinism", lambda *_: None)


def test_every_shipped_protocol_is_tested() -> None:
    assert {*CORRECT, *FIRST_SEED} == set(SHIPPED)
    assert CAMPAIGN_SEED.keys() == FIRST_SEED.keys()


@pytest.mark.system
@pytest.mark.parametrize("name", FIRST_SEED)
def test_mutant_is_found_in_a_seed_that_its_protocol_survives(name: str) -> None:
    seed, invariant = FIRST_SEED[name]
    assert violated(name, seed) == invariant, (
        f"If a change has only moved the seed, take the first for which violated({name!r}, seed) "
        "returns the invariant, and write it into FIRST_SEED."
    )
    if (original := name.partition("/")[0]) in CORRECT:
        assert violated(original, seed) is None


def assert_replays(finding: Counterexample) -> None:
    violation = Stepper.replay(finding.trace).violation
    assert violation is not None, f"seed {finding.seed}"
    assert violation.invariant == finding.violation.invariant, f"seed {finding.seed}"


@pytest.mark.parametrize(
    "name",
    [
        name if name == "primary-backup" else pytest.param(name, marks=pytest.mark.system)
        for name in CAMPAIGN_SEED
    ],
)
@pytest.mark.usefixtures("unaudited")
def test_finding_replays_in_the_stepper(name: str) -> None:
    finding = run_seeds(load_protocol(name), [CAMPAIGN_SEED[name]], shrink_s=0.5).finding
    assert finding is not None, (
        f"If a change has only moved the seed, find a new one with `kube-actors lab run {name}` "
        "and write it into CAMPAIGN_SEED."
    )
    assert finding.violation.invariant == FIRST_SEED[name][1]
    assert_replays(finding)


@pytest.mark.soak
@pytest.mark.parametrize("name", CAMPAIGN_SEED)
def test_campaign_from_new_seeds_finds_the_mutant(name: str, first_seed: int) -> None:
    seeds = range(first_seed, first_seed + 1000)
    finding = run_seeds(load_protocol(name), seeds, shrink_s=0.5).finding
    assert finding is not None, f"it survives {seeds}"
    assert_replays(finding)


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


def assert_survives(name: str, nodes: int, seeds: Sequence[int]) -> None:
    summary = run_seeds(load_protocol(name), seeds, Setup(nodes, keys=2))
    assert (finding := summary.finding) is None, f"seed {finding.seed}: {finding.violation}"
    assert summary.completed > (1 if (name, nodes) == ("viewstamped", 2) else 10) * len(seeds)


@pytest.mark.system
@pytest.mark.parametrize("nodes", [1, 2, 3, 5])
@pytest.mark.parametrize("name", CORRECT)
def test_correct_protocol_survives_a_campaign(
    name: str, nodes: int, request: pytest.FixtureRequest
) -> None:
    if nodes != 3:
        request.getfixturevalue("unaudited")
    # Viewstamped Replication keeps nothing on disk, so the faults of some seeds stall it.
    # The audit repeats the first seed, and EPaxos' seed 0 is by far its longer one.
    seeds = {"viewstamped": range(10), "epaxos": (1, 0)}.get(name, range(2))
    if (name, nodes) == ("viewstamped", 2):  # Two members cannot recover from a single crash.
        seeds = range(17)
    assert_survives(name, nodes, seeds)


@pytest.mark.system
@pytest.mark.usefixtures("unaudited")
@pytest.mark.parametrize(
    "name", sorted({name.split("/")[0] for name in CAMPAIGN_SEED} & {*CORRECT})
)
def test_correct_protocol_survives_the_campaign_seeds_of_its_mutants(name: str) -> None:
    seeds = {seed for mutant, seed in CAMPAIGN_SEED.items() if mutant.startswith(f"{name}/")}
    summary = run_seeds(load_protocol(name), sorted(seeds))
    assert (summary.finding, summary.seeds) == (None, len(seeds))


@pytest.mark.soak
@pytest.mark.parametrize("nodes", [1, 2, 3, 5])
@pytest.mark.parametrize("name", CORRECT)
def test_correct_protocol_survives_new_seeds(name: str, nodes: int, first_seed: int) -> None:
    assert_survives(name, nodes, range(first_seed, first_seed + 100))
