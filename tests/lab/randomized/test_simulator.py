"""The seeded driver: the effect of each fault on a node, and the errors for a faulty protocol."""

import random
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any, ClassVar
from xml.etree import ElementTree

import pytest
from attrs import evolve
from click.testing import CliRunner

from kube_actors import faults
from kube_actors.cli.command import main
from kube_actors.faults import Entry, Fault, Schedule
from kube_actors.lab import (
    Effects,
    LabError,
    Node,
    Request,
    Setup,
    Status,
    load_protocol,
    random_schedule,
    run_seeds,
    simulate,
)
from kube_actors.lab.randomized import GENERATED, faults_of

QUIET = Setup(clients=0, duration_s=3.05, link_s=lambda *_: 0.01, disk_s=lambda *_: 0.01)


class Probe(Node):
    """Broadcasts and writes ten times a second, and reports its inputs as its log."""

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        self.seen: list[tuple[Any, ...]] = [("start", out.now_s, len(records))]
        out.set_timer("beat", 0.1)

    def on_timer(self, out: Effects, name: str) -> None:
        self.seen.append(("beat", out.now_s))
        for node in self.nodes:
            out.send(node, out.now_s)
        out.write(None, out.now_s)
        out.set_timer(name, 0.1)

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        self.seen.append((f"from {source}", out.now_s - message))

    def on_durable(self, out: Effects, token: Any) -> None:
        self.seen.append(("durable", out.now_s - token))

    def status(self) -> Status:
        return Status("leader" if self.id == 2 else "follower", log=self.seen)


def seen(kind: str, *injected: Fault, node: int = 1, setup: Setup = QUIET) -> list[Any]:
    """Return what a node saw in a run in which the faults last from 1.05 to 2.05 s."""
    schedule = Schedule(Entry(1.05, fault, 1 if fault.spec.lasting else None) for fault in injected)
    log: Any = simulate(load_protocol(Probe), 0, schedule, setup).statuses[node].log
    observations = []
    for entry_kind, time_s, *details in log:
        if entry_kind == kind:
            time_s = round(time_s, 3)
            observations.append((time_s, *details) if details else time_s)
    return observations


@pytest.mark.parametrize(
    ("fault", "received"),
    [
        (faults.Partition("node/1"), (20, 20, 20)),
        (faults.Partition(["node/1", "node/3"]), (30, 20, 30)),
        (faults.Partition("leader", one_way=True), (20, 30, 30)),
        (faults.Loss("master/1", 1, direction="out"), (30, 30, 20)),
        (faults.Corrupt("store/1", 1, peers="node/3"), (30, 20, 30)),
        (faults.Duplicate("node/1", 1, direction="in"), (40, 40, 30)),
        (faults.Redeliver("node/1", 6), (33, 33, 30)),
        (faults.Redeliver("node/1", 6, message="vote"), (30, 30, 30)),
        (faults.Straggler("node/1", 1, 0.5, peers="node/3", duplicate=True), (30, 40, 30)),
        (faults.Straggler("node/1", 1, 0.5, message="vote", duplicate=True), (30, 30, 30)),
        (faults.InboxLimit("node/1", 1), (30, 20, 30)),
        (faults.Destroy("node/3"), (30, 10, 30)),
    ],
)
def test_network_fault_affects_exactly_its_links(fault: Fault, received: tuple[int, ...]) -> None:
    links = [seen("from 2", fault), seen("from 3", fault), seen("from 1", fault, node=2)]
    assert tuple(map(len, links)) == received


def test_messages_on_an_ordered_link_stop_being_held_back_when_a_delay_fault_ends() -> None:
    delays_s = seen("from 2", faults.Delay("node/1", 100), setup=evolve(QUIET, ordered=True))
    assert delays_s[10:] == [round(0.95 - n / 10, 3) for n in range(10)] + [0.01] * 10


def test_overlapping_delay_faults_add_up_and_stop_applying_when_they_end() -> None:
    delay = faults.Delay("node/1", 0.02)
    assert seen("from 2", delay, delay) == [0.01] * 10 + [0.05] * 10 + [0.01] * 10
    assert max(seen("from 2", faults.Reorder("node/1", 1))) > 0.02
    assert set(seen("durable", faults.DiskSlow("node/1", 0.02))) == {0.01, 0.03}


@pytest.mark.parametrize(
    ("fault", "start"),
    [
        (faults.Kill("node/1"), (2.05, 10)),
        (faults.Crash("node/1"), (1.06, 10)),
        (faults.DiskFull("node/1"), (2.05, 10)),
        (faults.TornWrite("node/1"), (1.12, 10)),
        (faults.DiskLoss("node/1"), (1.06, 0)),
        (faults.Pause("node/1"), (0, 0)),
        (faults.FsyncFailure("node/1"), (2.05, 10)),
        (faults.CrashInWrite("node/1", 1), (2.05, 11)),
        (faults.CrashInWrite("node/1", 0), (2.05, 10)),
    ],
)
def test_node_restarts_with_its_durable_records(fault: Fault, start: tuple[float, int]) -> None:
    assert seen("start", fault) == [start]


def test_held_messages_arrive_when_the_fault_ends() -> None:
    delays = seen("from 2", faults.Hold("node/1"))
    assert (len(delays), max(delays)) == (30, 0.96)


@pytest.mark.parametrize(
    ("duplicate", "other", "received"),
    [
        (False, faults.Jitter(0), 30),
        (True, faults.Jitter(0), 31),
        (False, faults.Partition("node/1"), 10),
        (False, faults.Hold("node/1"), 10),
    ],
)
def test_postponed_message_arrives_when_the_fault_ends(
    duplicate: bool, other: Fault, received: int
) -> None:
    postpone = faults.Postpone("node/2", direction="out", duplicate=duplicate)
    schedule = Schedule([Entry(0.95, other), Entry(1.005, postpone, 1)])
    log: Any = simulate(load_protocol(Probe), 0, schedule, QUIET).statuses[1].log
    delays_s = sorted(round(entry[1], 3) for entry in log if entry[0] == "from 2")
    assert delays_s == [0.01] * (received - 1) + [1.005]


def test_node_does_not_restart_from_a_damaged_disk() -> None:
    crash = faults.Crash("node/1")
    assert seen("start", faults.CorruptLog("node/1"), crash) == [(0, 0)]
    assert seen("start", faults.CorruptRead("node/1"), crash) == [(1.11, 10)]


def test_timers_follow_a_clock_that_stops_or_jumps() -> None:
    assert len(seen("beat", faults.ClockStop("node/1"))) == 20
    assert len(seen("beat", faults.ClockJump("node/1", 50))) == 35


def test_a_permanent_partition_begins_when_all_other_faults_have_ended() -> None:
    assert len(seen("from 2", faults.ResidualCut("node/1"), faults.Pause("node/3"))) == 20


def test_paused_node_gets_its_messages_late() -> None:
    delays = seen("from 2", faults.Pause("node/1"))
    assert (len(delays), max(delays)) == (30, 0.95)


def test_clock_faults_change_the_time_and_the_pace_of_timers() -> None:
    assert seen("beat", faults.ClockSkew("node/1", 60))[9:11] == [1.0, 61.1]
    fast = seen("beat", faults.ClockDrift("node/1", 2))
    assert (len(fast), fast[10], fast[29], fast[30]) == (40, 1.1, 3.0, 2.1)


def test_generated_schedules_use_every_fault_and_leave_time_to_recover() -> None:
    entries = [entry for seed in range(80) for entry in random_schedule(seed, Setup()).entries]
    assert {entry.fault.name for entry in entries} == set(GENERATED)
    assert max(entry.end_s for entry in entries) < 0.76 * Setup().duration_s


def test_campaign_does_not_depend_on_the_number_of_processes() -> None:
    protocol = load_protocol("multi-paxos")
    setup = Setup(duration_s=1)
    assert run_seeds(protocol, range(3), setup, jobs=2) == run_seeds(protocol, range(3), setup)


class Misuser(Node):
    defaults: ClassVar = {"mistake": ""}

    def on_request(self, out: Effects, request: Request) -> Any:
        shared = [request.id]
        mistakes: dict[str, Any] = {
            "random": lambda: out.set_timer("t", random.random()),
            "shares": lambda: out.send(2, vars(self).setdefault("shared", shared)),
            "target": lambda: out.send(9, None),
            "timer": lambda: out.set_timer("t", "soon"),
            "reply": lambda: out.reply(request),  # type: ignore[arg-type]
            "returns": lambda: shared,
            "raises": lambda: shared[1],
        }
        return mistakes[self.options["mistake"]]()

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        message.append(0)


@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        ("random", "is not deterministic"),
        ("shares", "was changed afterwards"),
        ("target", "sent to 9"),
        ("timer", "set the timer 't' to 'soon'"),
        ("reply", "is not a request's id"),
        ("returns", "returned list"),
    ],
)
def test_api_misuse_in_a_handler_is_reported_with_the_handlers_source_line(
    mistake: str, message: str
) -> None:
    line = Misuser.on_request.__code__.co_firstlineno
    with pytest.raises(LabError, match=f"test_simulator.py:{line}: Misuser.on_request.*{message}"):
        run_seeds(load_protocol(Misuser, {"mistake": mistake}), [0], Setup(duration_s=1))


def test_exception_is_a_finding_with_the_line_that_raised_it() -> None:
    finding = run_seeds(load_protocol(Misuser, {"mistake": "raises"}), [0]).finding
    assert finding is not None
    line = Misuser.on_request.__code__.co_firstlineno + 9
    assert f"test_simulator.py:{line}: IndexError" in finding.violation.text
    assert faults_of(finding.schedule) == []


def test_a_user_invariant_violation_is_reported_with_a_shrunk_fault_schedule() -> None:
    def never_restarts(nodes: Sequence[Probe]) -> str | None:
        return next((f"{node.id} restarted" for node in nodes if node.seen[0][1] > 0), None)

    protocol = load_protocol(type("Fragile", (Probe,), {"invariants": [never_restarts]}))
    kill = faults.Kill("node/3")
    schedule = Schedule([Entry(0.1, faults.Partition("node/1"), 1), Entry(1, kill, 1)])
    finding = run_seeds(protocol, [0], QUIET, schedule=schedule).finding
    assert finding is not None
    assert (finding.violation.invariant, finding.violation.text) == (
        "never_restarts",
        "3 restarted",
    )
    assert finding.schedule == Schedule([Entry(1, kill, 0.015)])


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("paxos", "unknown protocol 'paxos'"),
        ("raft --option tick=1", "the options of RaftNode: tick_s"),
        ("raft --option pre_vote", "expected NAME=VALUE"),
        ("raft --option quorum=flexible:4/2", "there are 3 voters"),
        ("raft --nodes 0", "nodes must be from 1 to 64"),
        ("raft --duration nan", "duration_s must be from"),
        ("raft --faults pod-kill", "cannot generate the fault 'pod-kill'"),
        ("abd --faults membership", "Abd has no handler on_membership"),
        ("raft --seeds 5..1", "runs backwards"),
        ("raft --schedule -", "the targets are node/1 to node/3"),
    ],
)
def test_lab_run_exits_with_code_2_on_a_bad_argument(arguments: str, message: str) -> None:
    schedule = Schedule([Entry(1, faults.Kill("node/4"))]).to_text()
    result = CliRunner().invoke(main, ["lab", "run", *arguments.split()], schedule)
    assert (result.exit_code, message in result.output) == (2, True), result.output


def test_a_protocol_that_never_replies_to_clients_does_not_pass(tmp_path: Path) -> None:
    (tmp_path / "mute.py").write_text("from kube_actors.lab import Node\nclass Mute(Node): pass\n")
    result = CliRunner().invoke(main, ["lab", "run", f"{tmp_path}/mute.py:Mute", "--seed=0"])
    assert (result.exit_code, "no request completed" in result.output) == (1, True)


def test_saved_finding_replays_and_its_report_has_the_logs(tmp_path: Path) -> None:
    first = CliRunner().invoke(
        main,
        ["lab", "run", "primary-backup", "--seed=2", "--shrink-time=1", f"--report={tmp_path}"],
    )
    command = next(line for line in first.output.splitlines() if line.startswith("To replay"))
    replayed = CliRunner().invoke(main, command.split()[4:])
    assert (first.exit_code, replayed.exit_code) == (1, 1)
    assert first.output.splitlines()[1:8] == replayed.output.splitlines()[1:8]
    assert re.search(r'"logs":.*?\[\d+,"write k0', (tmp_path / "seed-2.html").read_text())
    assert ElementTree.parse(tmp_path / "junit.xml").getroot().get("failures") == "1"
