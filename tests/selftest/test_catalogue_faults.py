"""Simulations inject catalogue faults with their catalogue meaning, or reject them by name."""

from pathlib import Path

import anyio
import pytest
from attrs import evolve
from click.testing import CliRunner, Result

from kube_actors import faults
from kube_actors.campaign import Recording
from kube_actors.cli.command import main
from kube_actors.faults import Entry, Schedule
from kube_actors.selftest import find_scenario
from kube_actors.selftest.cluster import ClusterSimulation, SimulationPlan
from kube_actors.selftest.cluster.faults import PATTERNS, Shape
from kube_actors.selftest.store import StoreSimulation, SwarmConfig

IDLE = SimulationPlan(shape=Shape(nodes=1, faults_s=8.0), users=0, registers=False, settle_s=60.0)
VALUES = {"probability": 0.5, "delay_s": 0.03, "rate": 1.1, "offset_s": 5, "targets": "store/2"}


def example(name: str, **fields: object) -> faults.Fault:
    required = (field.name for field in faults.CATALOGUE[name].fields if field.required)
    return faults.fault_from_data(
        {"fault": name, **{key: VALUES.get(key, 2) for key in required}} | fields
    )


def sequential_schedule(period_s: float, *chosen: faults.Fault) -> Schedule:
    entries = (
        faults.Entry(
            round(period_s * position, 3), fault, period_s / 2 if fault.spec.lasting else None
        )
        for position, fault in enumerate(chosen, 1)
    )
    return faults.Schedule(entries)


def replay(tmp_path: Path, scenario: str, *entries: str) -> Result:
    path = tmp_path / "faults.yaml"
    path.write_text("format: 1\nfaults:\n" + "".join(f"- {{{entry}}}\n" for entry in entries))
    words = ["sim", "replay", "1", "--scenario", scenario, "--schedule", str(path), "--faults"]
    return CliRunner().invoke(main, words)


@pytest.mark.parametrize("name", ["raft-5", "raft-stories", "raft-membership", "store-disks"])
def test_generated_schedule_replays_from_the_catalogue_file_format(name: str) -> None:
    scenario = find_scenario(name)
    run = scenario.run(4)
    parsed = faults.Schedule.parse(run.schedule.to_text())
    assert scenario.run(4, schedule=parsed) == run


@pytest.mark.parametrize("kind", [faults.Kill, faults.Pause, faults.Hold])
def test_overlapping_faults_of_a_raft_group_last_until_the_last_one_ends(kind: type) -> None:
    overlapping = [faults.Entry(0.5, kind("store/1"), 0.2), faults.Entry(0.6, kind("store/1"), 0.9)]
    recording = Recording()
    schedule = faults.Schedule(overlapping)
    find_scenario("raft-3").run(1, schedule=schedule, recording=recording)
    sent_s = (message.sent_s for message in recording.messages if message.source == "member 1")
    assert min(time_s for time_s in sent_s if time_s > 0.6) >= 1.5


def test_leader_selector_is_resolved_at_injection_time() -> None:
    entries = [faults.Entry(at_s, faults.Kill("leader"), 0.1) for at_s in (0, 1)]
    recording = Recording()
    schedule = faults.Schedule(entries)
    evidence = find_scenario("raft-3").run(1, schedule=schedule, recording=recording).evidence
    *_, leader = (
        event.lane for event in recording.events if event.text == "leader" and event.time_s < 1
    )
    assert (evidence.withheld, evidence.targets) == (1, {leader.replace("member ", "store/"): 1})


@pytest.mark.system
def test_raft_survives_every_supported_fault() -> None:
    scenario = find_scenario("raft-membership")
    for name in scenario.catalogue_faults:
        schedule = sequential_schedule(0.25, example(name))
        run = scenario.run(1, schedule=schedule)
        assert (run.findings, run.schedule) == ((), schedule), name


@pytest.mark.parametrize(
    ("scenario", "target"),
    [("raft-5", "raft-sim"), ("store", "store-sim"), ("cluster", "cluster-sim")],
)
def test_catalogue_targets_match_the_faults_each_simulation_supports(
    scenario: str, target: str
) -> None:
    supported = find_scenario(scenario).catalogue_faults
    for spec in (spec for spec in faults.CATALOGUE.values() if spec.group == "protocol"):
        assert (spec.name in supported) == (target in spec.targets), spec.name


def test_store_survives_every_supported_fault() -> None:
    targets = {"disk-swap": "store/1,store/3", "destroy": "store/3"}
    targets |= dict.fromkeys(("add-member", "promote-member", "remove-member"), "store/4")
    names = sorted(find_scenario("store").catalogue_faults, key=lambda name: name == "destroy")
    chosen = [
        example(name, **({"targets": targets[name]} if name in targets else {})) for name in names
    ]
    config = SwarmConfig(spare=1, faults_s=1.5 * (len(names) + 1), users=1, think_s=1, holders=0)
    simulation = StoreSimulation(1, config, sequential_schedule(1.5, *chosen))
    simulation.run()
    assert (simulation.violations.first, simulation.withheld) == ({}, ())


def test_delay_does_not_cancel_packet_loss_on_the_same_link() -> None:
    link = ("store/1", "store/2")
    overlapping = [
        Entry.at(0.2, faults.Loss("store/1", 1.0, peers="store/2"), 1.0),
        Entry.at(0.3, faults.Delay("store/1", 0.0, 0.01, peers="store/2"), 0.9),
    ]
    recording = Recording()
    config = SwarmConfig(faults_s=1.0, holders=0)
    StoreSimulation(1, config, Schedule(overlapping), recording=recording).run()
    sent = (
        message for message in recording.messages if {message.source, message.target} == {*link}
    )
    assert {message.fate for message in sent if 0.3 < message.sent_s < 0.9} == {"lost"}


@pytest.mark.system
def test_scheduled_faults_appear_in_the_active_faults_of_the_cluster() -> None:
    active_by_second = {}

    async def sample_active_faults(simulation: ClusterSimulation) -> None:
        for second in range(1, 8):
            await anyio.sleep(1)
            active_by_second[second] = sorted(
                str(handle.fault) for handle in simulation.cluster.faults.active
            )

    schedule = Schedule(
        [
            Entry.at(0.5, faults.Isolate("scheduler/1"), 1.5),
            Entry.at(1.5, PATTERNS["clock-behind"].build(("node/node-1",), 7.0), 2.5),
            Entry(2.5, faults.Pause("leader"), 1),
            Entry.at(3.5, faults.DiskLoss("store/1"), 4.5),
            Entry.at(4.2, faults.Kill("master/1"), 5.5),
            Entry(4.3, faults.Crash("scheduler/1")),
            Entry(6.5, faults.DiskSlow("master/2", 0.01)),
        ]
    )
    simulation = ClusterSimulation(
        1, schedule=schedule, plan=evolve(IDLE, parts=(sample_active_faults,))
    )
    simulation.run()
    skew = "clock-skew node/node-1 offset_s=-7.0"
    assert active_by_second == {
        1: ["partition scheduler/1", "partition scheduler/1 client"],
        2: [skew, "kill node/node-1"],
        3: [skew, "pause leader"],
        4: [skew],
        5: [skew, "kill master/1"],  # The rebuild at 4.5 s has not ended it.
        6: [skew],
        7: [skew, "disk-slow master/2 delay_s=0.01"],
    }
    assert simulation.violations.first == {}
    assert [line.split(": ")[:2] for line in simulation.withheld] == [
        ["4.300 s", "crash scheduler/1"]
    ]


def test_catalogue_faults_round_trip_through_a_schedule_file(tmp_path: Path) -> None:
    schedule = sequential_schedule(0.25, faults.Pause("store/1"), faults.Redeliver("store/2", 3))
    assert faults.Schedule.parse(schedule.to_text()).entries == schedule.entries
    result = replay(tmp_path, "raft-5", "at_s: 0.25, for_s: 0.125, fault: pause, targets: store/1")
    assert faults.Schedule.parse(result.stdout).entries == schedule.entries[:1]


@pytest.mark.parametrize(
    ("scenario", "entry", "message"),
    [
        ("store", "fault: pod-kill, targets: pod/a", "does not support the fault pod-kill"),
        ("raft-5", "fault: kill, targets: store/9", "nothing here is called 'store/9'"),
        ("raft-5", "fault: kill, targets: store/1, for_s: 999", "must end by"),
        ("store", "fault: misdirected-write, targets: store/1, position: 1", "support position"),
        ("store", "fault: partition, targets: store/*", "no link between"),
        ("store", "fault: partition, targets: [store/1, store/*]", "store/1 is in two groups"),
        ("store", "fault: kill, targets: leader", "cannot select by role"),
        ("cluster", "fault: disk-full, targets: node/node-1", "nothing here is called"),
        ("cluster", "fault: campaign, targets: store/1", "does not support the fault campaign"),
    ],
)
def test_an_unsupported_entry_is_rejected_by_name(
    tmp_path: Path, scenario: str, entry: str, message: str
) -> None:
    first = "at_s: 0, fault: pause, targets: store/1"
    result = replay(tmp_path, scenario, first, f"at_s: 0.5, {entry}")
    assert result.exit_code == 2
    assert message in result.stderr
