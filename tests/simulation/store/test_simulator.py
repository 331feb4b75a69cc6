"""A store alone, from one seed: sound, repeatable, shrinkable, and it reaches what it is for."""

from collections import Counter

import pytest

from kube_actors._compat.verbs import RULES
from kube_actors.simulation import (
    Fault,
    FaultSchedule,
    Recording,
    ScheduleError,
    find_scenario,
    load_mutants,
)
from kube_actors.simulation.harness import STORE_COVERAGE_POINTS
from kube_actors.simulation.store import INVARIANTS, StoreSimulation, SwarmConfig

REACHED_BY = {
    "store": (0, 2, 6),
    "store-crowded": (1, 3, 7),
    "store-membership": (0,),
    "store-disks": (0, 2, 4, 7),
}
"""A few seeds in which all that is counted happens; most of it in several, as others may do less
after a change of the store that changes the order of messages."""


def test_everything_that_is_counted_is_reached_and_no_promise_is_broken() -> None:
    counts: Counter[str] = Counter(dict.fromkeys(STORE_COVERAGE_POINTS, 0))
    for name, seeds in REACHED_BY.items():
        for seed in seeds:
            run = find_scenario(name).run(seed)
            assert run.findings == (), (name, seed)
            counts.update(dict(run.events))
    assert [name for name, count in counts.items() if not count] == []


@pytest.mark.parametrize("name", ["store", "store-trio"])
def test_a_seed_gives_the_same_run_again_recorded_or_not(name: str) -> None:
    scenario = find_scenario(name)
    recording = Recording(name, 3)
    run = scenario.run(3)
    assert scenario.run(3, schedule=run.schedule, recording=recording) == run
    assert any(event.kind == "role" and event.text == "leader" for event in recording.events)
    assert recording.windows


def test_what_a_schedule_cannot_do_is_refused_before_anything_runs() -> None:
    with pytest.raises(ScheduleError, match="there is no 'store/9'"):
        find_scenario("store").run(1, schedule=FaultSchedule((Fault(0.1, "crash", ("store/9",)),)))


@pytest.mark.sample(14)
@pytest.mark.parametrize("verb", RULES["store"])
def test_every_verb_can_be_done_alone_and_is_survived(verb: str) -> None:
    rule = RULES["store"][verb]
    targets = ("store/4", "store/2") if verb.startswith("add") else ("store/1", "store/2")
    fault = Fault(
        0.3,
        verb,
        targets[: rule.targets[0]],
        1.2 if rule.window else None,
        min(0.3, rule.amount[1]),
    )
    swarm = SwarmConfig(spare=1, faults_s=1.5, holders=0)
    simulation = StoreSimulation(1, swarm, FaultSchedule((fault,)))
    simulation.run()
    assert simulation.violations.first == {}
    assert simulation.injector.withheld == []
    assert simulation.responses.count > 5


def test_the_last_good_copy_is_never_taken() -> None:
    lost = [Fault(1.0 + at / 10, "disk-lost", (f"store/{at}",), 3.0) for at in (1, 2, 3)]
    simulation = StoreSimulation(1, SwarmConfig(faults_s=3.0), FaultSchedule.of(lost))
    simulation.run()
    assert simulation.violations.first == {}
    assert len(simulation.injector.withheld) == 2


def test_every_promise_is_a_sentence() -> None:
    assert all(text.endswith(".") for text in INVARIANTS.values())


def test_the_size_of_segments_is_the_seeds() -> None:
    drawn = {
        StoreSimulation(seed, SwarmConfig(), FaultSchedule(())).segment_bytes for seed in range(100)
    }
    assert drawn == {0, 4 << 10, 8 << 10, 32 << 10}


def test_a_bug_in_the_files_is_found_where_they_are_judged() -> None:
    with load_mutants()["segments go too early"].injected():
        (finding,) = find_scenario("store-crowded").run(7).findings
    assert finding.property == "files-faithful"


@pytest.mark.parametrize("seed", [83, 121])
def test_a_watcher_that_catches_up_in_fragments_is_judged_by_all_of_them(seed: int) -> None:
    assert find_scenario("store-crowded").run(seed).findings == ()
