"""A simulated cluster keeps its promises, tells one story per seed, and notices planted bugs."""

from collections import Counter
from functools import cache
from itertools import combinations

import pytest
from attrs import evolve

from kube_actors.invariants import Violations
from kube_actors.simulation.cluster import INVARIANTS, ClusterSimulation, Plan
from kube_actors.simulation.cluster import read_only as cluster_read_only
from kube_actors.simulation.cluster.coverage_points import COVERAGE_POINTS
from kube_actors.simulation.cluster.faults import PATTERNS, Shape, draw_schedule
from kube_actors.simulation.cluster.scenarios import FULL, GENERAL
from kube_actors.simulation.determinism import BACKENDS
from kube_actors.simulation.recording import Recording
from kube_actors.simulation.scenario import find_scenario, load_scenarios
from kube_actors.simulation.schedule import Fault, FaultSchedule, ScheduleError

SMALL = Plan(shape=Shape(nodes=3, faults_s=6.0))
SHORT = FaultSchedule.of(
    [
        Fault(0.5, "kill", ("master/1",), 3.0),
        Fault(1.0, "drop", ("master/2", "master/3"), 2.0, 0.3),
        Fault(4.0, "crash", ("controllers/2",)),
    ]
)


ALWAYS = ("store: leader elected", "store: write passed on", "lease of a leader taken", "pod bound")
"""What happens in every run; ``make soak`` looks for all that is counted."""


def breached(simulation: ClusterSimulation) -> dict[str, str]:
    return {name: violation.text for name, violation in simulation.violations.first.items()}


@cache
def lived(backend: str = "asyncio") -> ClusterSimulation:
    """The short life of one seed, which several tests compare theirs with."""
    simulation = ClusterSimulation(5, backend=backend, schedule=SHORT, plan=SMALL)
    simulation.run()
    return simulation


@pytest.mark.sample(1)
@pytest.mark.parametrize("backend", BACKENDS)
def test_one_seed_is_one_run_and_keeps_every_promise(backend: str) -> None:
    first = lived(backend)
    second = ClusterSimulation(5, backend=backend, schedule=SHORT, plan=SMALL)
    second.run()
    assert breached(first) == {}
    assert first.digest == second.digest
    assert first.network.steps > 2000
    assert first.acknowledged.count > 5
    assert len(first.registers.events) > 30


@pytest.mark.soak
def test_a_seed_of_the_general_scenario_keeps_every_promise() -> None:
    run = find_scenario("cluster").run(10)
    assert run.findings == ()
    assert run.schedule == draw_schedule(10, GENERAL.shape)
    assert run.simulated_s > 25
    counts = dict(run.events)
    assert list(counts) == list(COVERAGE_POINTS)
    assert [name for name in ALWAYS if not counts[name]] == []


def test_a_store_runs_out_of_room_and_its_cluster_recovers() -> None:
    simulation = ClusterSimulation(0, schedule=SHORT, plan=evolve(FULL, shape=SMALL.shape))
    simulation.run()
    assert breached(simulation) == {}
    reached = ("no room", "alarm raised", "lease expired", "history compacted", "alarm ended")
    assert [name for name in reached if not simulation.coverage[f"store: {name}"]] == []


def test_a_majority_is_lost_and_the_cluster_is_read_only(monkeypatch: pytest.MonkeyPatch) -> None:
    judged: list[int] = []
    checker = cluster_read_only.check_responses

    def counted(violations: Violations, master: int, *answers: object) -> None:
        judged.append(master)
        checker(violations, master, *answers)  # type: ignore[arg-type]

    monkeypatch.setattr(cluster_read_only, "check_responses", counted)
    assert find_scenario("cluster-readonly").run(2).findings == ()
    assert len(judged) > 5


def test_a_fork_goes_the_same_way_and_then_another() -> None:
    origin = lived()
    met: list[str] = []

    async def strike(simulation: ClusterSimulation) -> None:
        simulation.cluster.faults.crash("scheduler/3")
        met.append("here")

    other = origin.fork(4000, strike, schedule=FaultSchedule())
    other.run()
    assert met == ["here"]
    assert other.digest_at_fork == origin.network.digests[3] == other.network.digests[3]
    assert other.digest != origin.digest
    assert breached(other) == {}


def test_a_run_is_recorded_when_asked_and_goes_no_other_way_for_it() -> None:
    recording = Recording("cluster", 5)
    recorded = ClusterSimulation(5, schedule=SHORT, plan=SMALL, recording=recording)
    recorded.run()
    assert recorded.digest == lived().digest
    assert {window.verb for window in recording.windows} == {"kill", "loss", "crash"}
    assert all((w.end_s == w.begin_s) == (w.verb == "crash") for w in recording.windows)
    assert {m.fate for m in recording.messages} >= {"delivered", "lost"}
    assert any(event.kind == "operation" for event in recording.events)


def test_what_breaks_inside_a_run_is_a_finding() -> None:
    async def stumble(simulation: ClusterSimulation) -> None:
        raise LookupError("a part of the test")

    simulation = ClusterSimulation(1, schedule=FaultSchedule(), plan=Plan(parts=(stumble,)))
    simulation.run()
    assert "LookupError: a part of the test" in breached(simulation)["crash"]
    assert "test_simulator.py" in breached(simulation)["crash"]


@pytest.mark.parametrize(
    ("fault", "says"),
    [
        (Fault(1.0, "melt", ("master/1",)), "there is no such verb"),
        (Fault(1.0, "kill", ("master/9",), 2.0), "master/9"),
        (Fault(1.0, "kill", ("master/1",)), "until_s"),
        (Fault(1.0, "cut", ("master/1",), 2.0), "targets"),
        (Fault(1.0, "drop", ("master/1", "master/2"), 2.0, 7.0), "amount"),
    ],
)
def test_an_impossible_schedule_is_refused_before_anything_runs(fault: Fault, says: str) -> None:
    with pytest.raises(ScheduleError, match=says):
        ClusterSimulation(1, schedule=FaultSchedule.of([fault]))
    with pytest.raises(ScheduleError, match=says):
        find_scenario("cluster").run(1, schedule=FaultSchedule.of([fault]))


def test_an_unknown_backend_is_refused() -> None:
    with pytest.raises(ValueError, match="use asyncio or trio"):
        ClusterSimulation(1, backend="curio")


def test_the_weather_knows_every_verb_and_keeps_to_its_budget() -> None:
    seen: dict[str, None] = {}
    for seed in range(200):
        schedule = draw_schedule(seed, Shape())
        seen.update(dict.fromkeys(schedule.verbs))
        dead = [f.fault.targets[0] for f in schedule.faults if f.verb == "destroy"]
        assert sum(name.startswith("master/") for name in dead) <= 1
        assert sum(name.startswith("node/") for name in dead) <= 2
        drifts = [f for f in schedule.faults if f.verb == "clock-drift"]
        assert all(0.5 < f.fault.rate < 2 for f in drifts)
        for first, second in combinations(drifts, 2):
            assert first.fault.targets != second.fault.targets or first.until_s <= second.at_s
        ClusterSimulation(seed, schedule=schedule)  # It validates the schedule.
        assert FaultSchedule.from_json_lines(schedule.to_json_lines()) == schedule
    assert set(seen) == {pattern.build(("a", "b"), 1).name for pattern in PATTERNS.values()}


def test_no_generated_fault_ends_after_a_phase_whose_length_is_not_round() -> None:
    schedules = (draw_schedule(seed, Shape(faults_s=20 / 3)) for seed in range(10))
    assert max(f.until_s or 0 for schedule in schedules for f in schedule.faults) == 20 / 3


def test_scenarios_and_promises_say_what_they_are() -> None:
    scenarios = load_scenarios()
    assert all(scenarios[name].summary for name in ("cluster", "cluster-trio", "cluster-readonly"))
    assert all(sentence.endswith(".") for sentence in INVARIANTS.values())


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize(
    "name",
    ["cluster", *(f"cluster-{one}" for one in ("crowded", "trio", "rollout", "readonly", "full"))],
)
def test_many_seeds_keep_every_promise(name: str) -> None:
    found = {seed: find_scenario(name).run(seed).findings for seed in range(1000, 1050)}
    assert {seed: findings for seed, findings in found.items() if findings} == {}


@pytest.mark.soak
def test_everything_that_is_counted_is_reached() -> None:
    counts: Counter[str] = Counter()
    for name in ("cluster", "cluster-crowded", "cluster-full"):
        for seed in (10, 11, 12):
            counts.update(dict(find_scenario(name).run(seed).events))
    never = {name for name in COVERAGE_POINTS if not counts[name]}
    # A leader has to go at the right moment, a watch be slower than any apiserver's: the store
    # world reaches both.
    assert never <= {"store: request repeated", "store: watch overtaken"}
