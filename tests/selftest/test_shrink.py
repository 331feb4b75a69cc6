"""A failing schedule is made small, and still fails in the same way."""

import pytest
from attrs import evolve

from kube_actors.campaign import Finding
from kube_actors.faults import Entry, Kill, Partition, Schedule
from kube_actors.selftest import Mutant, Run, shrink_schedule
from kube_actors.selftest.raft.mutants import MUTANTS
from tests.selftest.killing_seeds import RAFT

# Bug: how many faults may be left of its schedule.
FAULTS_MAX = {
    "forgets its vote": 3,
    "truncates its log at a corrupt record": 6,
    "commits without a majority": 3,
    "votes for any log": 5,
    "counts learners": 8,
}


@pytest.mark.parametrize(
    "name",
    [
        name
        if name == "commits without a majority"
        else pytest.param(name, marks=pytest.mark.system)
        for name in FAULTS_MAX
    ],
)
def test_failing_schedule_of_a_mutant_shrinks_to_a_few_faults(name: str) -> None:
    mutant = next(mutant for mutant in MUTANTS if mutant.name == name)
    with mutant.injected():
        _assert_shrinks(mutant)


def _assert_shrinks(mutant: Mutant) -> None:
    name = mutant.name
    scenario = mutant.scenario
    run = scenario.run(RAFT[name][0])
    shrunk = shrink_schedule(
        run, lambda other: scenario.run(run.seed, schedule=other), runs_max=150
    )
    print(shrunk.describe())
    faults = [entry for entry in shrunk.after.entries if entry.fault.name != "operations"]
    assert len(faults) <= FAULTS_MAX[name], shrunk.after
    replay = scenario.run(run.seed, schedule=shrunk.after)
    assert replay.findings == (shrunk.finding,)
    assert shrunk.finding.property == run.findings[0].property


def fake_run(verbs: set[str]) -> Run:
    return Run("s", 1, (Finding("s", 1, "p", "", 0, 0.0),) if verbs else (), 0, 0.0, "", NOTHING)


NOTHING = Schedule()


def test_shrinking_keeps_required_faults_and_reduces_their_duration_and_targets() -> None:
    faults = [Entry(float(i), Partition(f"v{i},b"), 8.0) for i in range(20)]

    def repeat(schedule: Schedule) -> Run:
        needed = {"v3", "v11"} <= {
            entry.fault.targets[0].removesuffix(",b") for entry in schedule.entries
        }
        return fake_run({"found"} if needed else set())

    run = evolve(fake_run({"found"}), schedule=Schedule(faults))
    shrunk = shrink_schedule(run, repeat)
    assert [entry.fault.targets for entry in shrunk.after.entries] == [("v3",), ("v11",)]
    assert all(entry.for_s < 0.02 for entry in shrunk.after.entries)
    assert shrunk.describe() == f"2 of 20 faults, after {shrunk.runs} runs"


def test_shrinking_stops_at_the_run_limit_or_deadline() -> None:
    faults = Schedule(Entry(float(i), Kill(f"v{i}")) for i in range(50))
    run = evolve(fake_run({"found"}), schedule=faults)
    assert shrink_schedule(run, lambda schedule: fake_run(set()), runs_max=7).runs == 7
    assert (
        shrink_schedule(run, lambda schedule: fake_run(set()), expired=lambda: True).after == faults
    )


def test_shrinking_a_passing_run_is_an_error() -> None:
    with pytest.raises(ValueError, match="seed 1 of s has no finding"):
        shrink_schedule(fake_run(set()), lambda schedule: fake_run(set()))
