"""The store simulation is deterministic, passes and reaches its coverage points."""

from collections import Counter

import pytest

from kube_actors.campaign import Recording
from kube_actors.faults import Crash, DiskLoss, Entry, Schedule
from kube_actors.selftest import ScheduleError, find_scenario, load_scenarios
from kube_actors.selftest.harness.store_coverage import STORE_COVERAGE_POINTS
from kube_actors.selftest.store import INVARIANTS, StoreSimulation, SwarmConfig
from kube_actors.store.state import Keyspace
from tests.selftest.runs import assert_seeds_pass, shared_run

REACHED_BY = {
    "store": (0, 2, 6),
    "store-crowded": (1, 3, 7),
    "store-membership": (0,),
    "store-disks": (0, 2, 4, 7),
}
"""Seeds that reach every coverage point, most of them several times, so that a change in the order
of messages does not lose one."""


def test_serving_a_compacted_revision_is_a_violation(monkeypatch: pytest.MonkeyPatch) -> None:
    check_revision = Keyspace.check_revision

    def ignore_compaction(keyspace: Keyspace, revision: int) -> None:
        check_revision(keyspace, max(revision, keyspace.compact_revision))

    monkeypatch.setattr(Keyspace, "check_revision", ignore_compaction)
    runs = map(find_scenario("store-crowded").run, range(5))
    assert any(finding.property == "compaction-honest" for run in runs for finding in run.findings)


@pytest.mark.system
def test_seeds_reach_every_coverage_point_without_violations() -> None:
    counts: Counter[str] = Counter(dict.fromkeys(STORE_COVERAGE_POINTS, 0))
    for name, seeds in REACHED_BY.items():
        for seed in seeds:
            run = shared_run(name, seed)
            assert run.findings == (), (name, seed)
            counts.update(dict(run.events))
    assert [name for name, count in counts.items() if not count] == []


@pytest.mark.parametrize("name", ["store", pytest.param("store-trio", marks=pytest.mark.system)])
def test_recording_does_not_change_the_run(name: str) -> None:
    scenario = find_scenario(name)
    recording = Recording(name, 3)
    run = scenario.run(3)
    assert scenario.run(3, schedule=run.schedule, recording=recording) == run
    assert any(event.kind == "role" and event.text == "leader" for event in recording.events)
    assert recording.windows


def test_schedule_with_an_unknown_target_is_rejected() -> None:
    with pytest.raises(ScheduleError, match="nothing here is called 'store/9'"):
        find_scenario("store").run(1, schedule=Schedule((Entry(0.1, Crash("store/9")),)))


def test_fault_budget_skips_the_loss_of_a_majority_of_disks() -> None:
    lost = [Entry.at(1.0 + slot / 10, DiskLoss(f"store/{slot}"), 3.0) for slot in (1, 2, 3)]
    simulation = StoreSimulation(1, SwarmConfig(faults_s=3.0), Schedule(lost))
    simulation.run()
    assert simulation.violations.first == {}
    assert len(simulation.injector.withheld) == 2


def test_invariant_descriptions_are_sentences() -> None:
    assert all(text.endswith(".") for text in INVARIANTS.values())


def test_seed_selects_the_wal_segment_size() -> None:
    sizes = {
        StoreSimulation(seed, SwarmConfig(), Schedule(())).segment_bytes for seed in range(100)
    }
    assert sizes == {0, 4 << 10, 8 << 10, 32 << 10}


@pytest.mark.system
@pytest.mark.parametrize("seed", [83, 121])
def test_watch_checker_accepts_fragmented_catch_up_events(seed: int) -> None:
    assert find_scenario("store-crowded").run(seed).findings == ()


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name", [name for name in load_scenarios() if name.startswith("store")])
def test_invariants_hold_in_new_seeds(name: str, first_seed: int) -> None:
    assert_seeds_pass(name, range(first_seed, first_seed + 100))


def test_an_undecided_history_does_not_count_as_checked(monkeypatch: pytest.MonkeyPatch) -> None:
    def checked() -> set[str]:
        simulation = StoreSimulation(1, SwarmConfig(faults_s=1.0, holders=0), Schedule())
        return simulation.result("store").evidence.checked

    decided = checked()
    monkeypatch.setattr("kube_actors.selftest.store.simulator.LINEARIZABILITY_STEPS_MAX", 1)
    assert decided - checked() == {"registers-linearizable"}
