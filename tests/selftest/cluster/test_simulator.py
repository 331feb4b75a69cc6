"""A simulated cluster satisfies its invariants, and its seed determines the run."""

from functools import cache
from itertools import combinations, product

import pytest
from attrs import evolve

from kube_actors._base.invariants import Violations
from kube_actors.campaign.recording import Recording
from kube_actors.faults import Crash, Entry, Kill, Loss, Schedule, StartElection
from kube_actors.selftest.cluster import INVARIANTS, ClusterSimulation, SimulationPlan
from kube_actors.selftest.cluster import read_only as cluster_read_only
from kube_actors.selftest.cluster.coverage_points import COVERAGE_POINTS
from kube_actors.selftest.cluster.faults import PATTERNS, Shape, draw_schedule
from kube_actors.selftest.cluster.scenarios import FULL, GENERAL
from kube_actors.selftest.scenario import find_scenario, load_scenarios
from kube_actors.selftest.schedule import ScheduleError
from tests.selftest.runs import assert_seeds_pass, shared_run

SMALL = SimulationPlan(shape=Shape(nodes=3, faults_s=6.0))
SHORT = Schedule(
    [
        Entry.at(0.5, Kill("master/1"), 3.0),
        Entry.at(1.0, Loss("master/2", 0.3, peers="master/3"), 2.0),
        Entry(4.0, Crash("controllers/2")),
    ]
)


ALWAYS = ("store: leader elected", "store: write passed on", "lease of a leader taken", "pod bound")
"""The coverage points that every run reaches."""


def violations_found(simulation: ClusterSimulation) -> dict[str, str]:
    return {name: violation.text for name, violation in simulation.violations.first.items()}


@cache
def baseline_run(backend: str) -> ClusterSimulation:
    """Run one short seed, which several tests compare their runs with."""
    simulation = ClusterSimulation(5, backend=backend, schedule=SHORT, plan=SMALL)
    simulation.run()
    return simulation


@pytest.mark.parametrize("backend", ["asyncio", pytest.param("trio", marks=pytest.mark.system)])
def test_short_run_under_faults_has_no_violations(backend: str) -> None:
    run = baseline_run(backend)
    assert violations_found(run) == {}
    assert run.network.steps > 2000
    assert run.acknowledged.count > 5
    assert len(run.registers.events) > 30
    assert [name for name in ALWAYS if not run.coverage[name]] == []


@pytest.mark.system
def test_general_scenario_passes_and_reaches_the_common_coverage_points() -> None:
    run = shared_run("cluster", 10)
    assert run.findings == ()
    assert run.schedule == draw_schedule(10, GENERAL.shape)
    assert run.simulated_s > 25
    counts = dict(run.events)
    assert list(counts) == list(COVERAGE_POINTS)
    assert [name for name in ALWAYS if not counts[name]] == []


@cache
def full_store_run() -> ClusterSimulation:
    simulation = ClusterSimulation(0, schedule=SHORT, plan=evolve(FULL, shape=SMALL.shape))
    simulation.run()
    return simulation


@pytest.mark.system
def test_cluster_recovers_after_the_store_exceeds_its_quota() -> None:
    simulation = full_store_run()
    assert violations_found(simulation) == {}
    reached = ("no room", "alarm raised", "lease expired", "history compacted", "alarm ended")
    assert [name for name in reached if not simulation.coverage[f"store: {name}"]] == []


@pytest.mark.system
def test_cluster_is_read_only_after_quorum_loss(monkeypatch: pytest.MonkeyPatch) -> None:
    checked_masters: list[int] = []
    checker = cluster_read_only.check_responses

    def counted(violations: Violations, master: int, *responses: object) -> None:
        checked_masters.append(master)
        checker(violations, master, *responses)  # type: ignore[arg-type]

    monkeypatch.setattr(cluster_read_only, "check_responses", counted)
    assert find_scenario("cluster-readonly").run(2).findings == ()
    assert len(checked_masters) > 5


@pytest.mark.system
def test_fork_matches_its_origin_until_the_fork_point_and_then_diverges() -> None:
    origin = baseline_run("asyncio")
    calls: list[str] = []

    async def crash_scheduler(simulation: ClusterSimulation) -> None:
        simulation.cluster.faults.crash("scheduler/3")
        calls.append("here")

    forked = origin.fork(4000, crash_scheduler, schedule=Schedule())
    forked.run()
    assert calls == ["here"]
    assert forked.digest_at_fork == origin.network.digests[3] == forked.network.digests[3]
    assert forked.digest != origin.digest
    assert violations_found(forked) == {}


@pytest.mark.system
@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_same_seed_gives_the_same_digest_while_it_is_recorded(backend: str) -> None:
    recording = Recording("cluster", 5)
    recorded = ClusterSimulation(
        5, backend=backend, schedule=SHORT, plan=SMALL, recording=recording
    )
    recorded.run()
    assert recorded.digest == baseline_run(backend).digest
    assert {window.verb for window in recording.windows} == {"kill", "loss", "crash"}
    assert all(
        (window.end_s == window.begin_s) == (window.verb == "crash") for window in recording.windows
    )
    assert {message.fate for message in recording.messages} >= {"delivered", "lost"}
    assert any(event.kind == "operation" for event in recording.events)


def test_exception_in_a_workload_is_a_crash_violation() -> None:
    async def failing_part(simulation: ClusterSimulation) -> None:
        raise LookupError("a part of the test")

    simulation = ClusterSimulation(
        1, schedule=Schedule(), plan=SimulationPlan(parts=(failing_part,))
    )
    simulation.run()
    assert "LookupError: a part of the test" in violations_found(simulation)["crash"]
    assert "test_simulator.py" in violations_found(simulation)["crash"]


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        (
            Entry(1.0, StartElection("store/1")),
            "does not support",
        ),
        (Entry(1.0, Kill("master/9"), 1.0), "master/9"),
        (Entry(1.0, Kill("master/1"), 999.0), "must end by"),
    ],
)
def test_invalid_schedule_is_rejected_before_the_run(fault: Entry, message: str) -> None:
    with pytest.raises(ScheduleError, match=message):
        ClusterSimulation(1, schedule=Schedule([fault]))
    with pytest.raises(ScheduleError, match=message):
        find_scenario("cluster").run(1, schedule=Schedule([fault]))


def test_an_unknown_backend_is_rejected() -> None:
    with pytest.raises(ValueError, match="use asyncio or trio"):
        ClusterSimulation(1, backend="curio")


@pytest.mark.system
def test_fault_generator_uses_every_pattern_and_respects_its_limits() -> None:
    seen: dict[str, None] = {}
    for seed in range(200):
        schedule = draw_schedule(seed, Shape())
        seen.update(dict.fromkeys(entry.fault.name for entry in schedule.entries))
        dead = [
            fault.fault.targets[0] for fault in schedule.entries if fault.fault.name == "destroy"
        ]
        assert sum(name.startswith("master/") for name in dead) <= 1
        assert sum(name.startswith("node/") for name in dead) <= 2
        drifts = [fault for fault in schedule.entries if fault.fault.name == "clock-drift"]
        assert all(0.5 < fault.fault.rate < 2 for fault in drifts)
        for first, second in combinations(drifts, 2):
            assert first.fault.targets != second.fault.targets or first.until_s <= second.at_s
        ClusterSimulation(seed, schedule=schedule)  # It validates the schedule.
        assert Schedule.parse(schedule.to_text()) == schedule
    assert set(seen) == {pattern.build(("a", "b"), 1).name for pattern in PATTERNS.values()}


def test_rounding_does_not_extend_a_fault_past_the_fault_phase() -> None:
    schedules = (draw_schedule(seed, Shape(faults_s=20 / 3)) for seed in range(10))
    assert max(fault.until_s or 0 for schedule in schedules for fault in schedule.entries) == round(
        20 / 3, 8
    )


def test_scenarios_and_invariants_have_descriptions() -> None:
    scenarios = load_scenarios()
    assert all(scenarios[name].summary for name in ("cluster", "cluster-trio", "cluster-readonly"))
    assert all(sentence.endswith(".") for sentence in INVARIANTS.values())


@pytest.mark.system
def test_an_apiserver_that_waits_for_its_restart_need_not_serve_reads() -> None:
    assert shared_run("cluster-readonly", 369858052).findings == ()


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize(
    "name",
    [
        "cluster",
        "cluster-admin",
        *(f"cluster-{suffix}" for suffix in ("crowded", "trio", "rollout", "readonly", "full")),
    ],
)
def test_invariants_hold_in_new_seeds(name: str, first_seed: int) -> None:
    assert_seeds_pass(name, range(first_seed, first_seed + 50))


@pytest.mark.system
def test_seeds_reach_all_but_three_rare_coverage_points() -> None:
    # These need a precisely timed leader change or power cut, or a very slow watch. The store
    # simulation reaches them.
    rare = {"store: request repeated", "store: watch overtaken", "store: power cut in a write"}
    never = {point for point in COVERAGE_POINTS if not full_store_run().coverage[point]} - rare
    # Other tests need these runs too. They suffice until a change moves the seeds.
    shared = [
        ("cluster", 10),
        ("cluster-small-crowded", 1),
        ("cluster-small-disks", 0),
        ("cluster-small-links", 1),
    ]
    others = product(("cluster", "cluster-crowded", "cluster-full"), (10, 11, 12))
    for name, seed in [*shared, *others]:
        if never:
            never -= {point for point, count in shared_run(name, seed).events if count}
    assert never == set()
