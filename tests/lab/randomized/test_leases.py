"""``lab run`` finds wrong leases, wrong shortcuts for reads, and votes that a node forgets."""

import inspect
import math
from itertools import combinations
from random import Random

import pytest
from click.testing import CliRunner

from benchmarks.lab.published.held_out import RaftReusesReadContext
from examples.lab.leased_raft import LeasedRaft
from kube_actors import faults
from kube_actors.cli.command import main
from kube_actors.consensus.protocols import RaftNode
from kube_actors.consensus.protocols.abd import Abd
from kube_actors.faults import Entry, Schedule
from kube_actors.lab import LabError, Node, Setup, load_protocol, run_seeds, simulate
from kube_actors.lab.randomized import clients
from kube_actors.lab.randomized.calibration import Profile, calibrate
from kube_actors.lab.randomized.nemesis import run_mix
from kube_actors.lab.randomized.swarm import SIZES, Swarm, enabled_faults
from kube_actors.workloads import Undecided
from tests.lab.leases import Caches, Standby

ONE_KEY = ("nodes", "clients", "duration_s")
"""The sizes to vary for the protocols that store only one key."""


class ForgetsPromiseInRestart(LeasedRaft):
    def on_start(self, out, records):
        super().on_start(out, records)
        self.promised_until_s = 0


class PromisesTooLittleInRestart(LeasedRaft):
    def on_start(self, out, records):
        super().on_start(out, records)
        self.promised_until_s = out.now_s + 0.1


class KeepsLeaseInHandover(LeasedRaft):
    """Lets the next node take over after 20 rounds of heartbeats, but keeps its own lease."""

    def on_timer(self, out, name):
        if self.role == "leader" and self.round % 20 == 19:
            self._send(out, self.id % len(self.nodes) + 1, "take_over")
        super().on_timer(out, name)

    def _take_over(self, out, source):
        self._campaign(out)
        for node in self.nodes:
            self._send(out, node, "forced_vote", (self._term_at(len(self.log)), len(self.log)))

    _forced_vote = LeasedRaft._request_vote


class ReadsAndComparesOnly(LeasedRaft):
    functions = ("read", "cas")


class PollsForLongLease(Caches):
    """The server looks every 5 ms whether its lease of a second has ended."""

    excluded_faults = ("clock-skew", "process", "disk")

    def on_message(self, out, source, message):
        super().on_message(out, source, message)
        if "leases" in out.timers:
            self.leased_until_s = out.now_s + out.timers["leases"]
            out.set_timer("leases", 0.005)

    def on_timer(self, out, name):
        if out.now_s < self.leased_until_s:
            out.set_timer(name, 0.005)
        else:
            super().on_timer(out, name)


class WaitsTooLittleAfterRestart(Caches):
    """A restarted server waits for as long as a cache uses its lease, with no margin for drift."""

    excluded_faults = ("clock-skew",)

    def on_start(self, out, records):
        super().on_start(out, records)
        if self.is_leased:
            out.set_timer("leases", self.options["share"])


class AnyAnswerConfirmsRead(LeasedRaft):
    def _appended(self, out, source, fits, length, stamp):
        if self.role == "leader":
            super()._appended(out, source, fits, length, (self.round, stamp[1]))


class ForgetsVoteWithinTerm(RaftNode):
    """Clears its vote when it gives up a candidacy, because it has heard the term's leader."""

    def on_message(self, out, source, message):
        state = self.raft._state
        was_candidate = "candidate" in self.raft.role.value
        self.raft.step(message)
        if was_candidate and state.leader not in (0, self.id):
            state.vote = state.leader = 0
        self._flush(out)


def monotonic(node):
    return type(node.__name__, (node,), {"excluded_faults": (*node.excluded_faults, "clock-skew")})


def slow(*values):
    return pytest.param(*values, marks=pytest.mark.system)


@pytest.mark.parametrize(
    ("node", "options"),
    [
        (LeasedRaft, {"lease_s": 0.2}),
        slow(ForgetsPromiseInRestart, {}),
        slow(PromisesTooLittleInRestart, {}),
        slow(KeepsLeaseInHandover, {}),
        slow(ReadsAndComparesOnly, {"lease_s": 0.2}),
        slow(PollsForLongLease, {"bug": "no margin"}),
        slow(WaitsTooLittleAfterRestart, {}),
        slow(AnyAnswerConfirmsRead, {"lease_s": 0}),
        slow(monotonic(Caches), {"bug": "no margin"}),
        slow(monotonic(Caches), {"bug": "starts at the answer"}),
        slow(monotonic(Caches), {"bug": "forgets in a restart"}),
        slow(monotonic(Standby), {"bug": "starts at the answer"}),
    ],
)
def test_the_first_seeds_find_a_stale_read_that_replays_from_its_schedule(node, options) -> None:
    protocol = load_protocol(node, options)
    summary = run_seeds(protocol, range(60), vary=ONE_KEY, seek_new=False, shrink_s=0)
    finding = summary.finding
    assert finding.violation.invariant == "linearizability"
    schedule = Schedule.parse(finding.original.to_text())
    assert simulate(protocol, finding.seed, schedule, Setup()).violation == finding.violation
    assert not [sentence for sentence in summary.notes if "clock" in sentence]


@pytest.mark.system
def test_the_advice_for_a_wrong_lease_names_only_the_clock_fault_that_broke_it() -> None:
    source = f"{inspect.getfile(LeasedRaft)}:LeasedRaft"
    options = ["--option=lease_s=0.2", "--shrink-time=0", "--jobs=1"]
    output = CliRunner().invoke(main, ["lab", "run", source, *options]).output
    assert ('add "clock-drift"' in output, 'add "clock-skew"' in output) == (True, False)


@pytest.mark.system
@pytest.mark.parametrize("lease_s", [0, 0.1636])
def test_a_lease_with_just_enough_margin_for_drift_passes_without_a_warning(lease_s) -> None:
    summary = run_seeds(load_protocol(LeasedRaft, {"lease_s": lease_s}), range(40))
    assert (summary.passed, summary.notes) == (True, ())


@pytest.mark.system
@pytest.mark.parametrize("bug", [ForgetsVoteWithinTerm, RaftReusesReadContext])
def test_the_default_search_finds_a_forgotten_vote_and_a_reused_read_index_reply(bug) -> None:
    finding = run_seeds(load_protocol(bug), range(100), shrink_s=0).finding
    assert finding.violation.invariant != "exception"
    correct = load_protocol(bug.__base__)
    assert simulate(correct, finding.seed, finding.original, Setup()).violation is None


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ({}, "run more seeds"),
        ({"faults": "partition"}, "no clock drifted"),
        ({"faults": "clock-drift"}, "no node was isolated"),
        ({"schedule": Schedule()}, "only the schedule's faults"),
    ],
)
def test_a_pass_has_a_note_if_the_protocols_clock_was_hardly_tested(arguments, reason) -> None:
    summary = run_seeds(load_protocol(LeasedRaft), [0], Setup(duration_s=1), **arguments)
    (note,) = summary.notes
    assert (summary.finding, "reads its clock" in note, reason in note) == (None, True, True)


@pytest.mark.parametrize(
    ("source", "expected"), [(LeasedRaft, (True, True)), ("multi-paxos", (False, False))]
)
def test_calibration_detects_the_use_of_the_clock_and_reads_without_a_write(
    source, expected
) -> None:
    profile = calibrate(load_protocol(source), Setup())
    assert (profile.reads_clock, profile.has_fast_reads) == expected


def test_calibration_measures_a_lease_that_is_much_longer_than_the_timers() -> None:
    profile = calibrate(load_protocol(PollsForLongLease), Setup())
    assert profile.timeout_s < 0.1
    assert profile.long_lease_s == pytest.approx(1, abs=0.1)
    assert calibrate(load_protocol(LeasedRaft), Setup()).long_lease_s == 0


class WaitsForEverAfterRestart(PollsForLongLease):
    excluded_faults = ("clock-skew",)

    def on_start(self, out, records):
        super().on_start(out, records)
        self.leased_until_s = math.inf


@pytest.mark.system
def test_a_stall_is_found_although_a_long_lease_extends_the_time_to_recover() -> None:
    protocol = load_protocol(WaitsForEverAfterRestart)
    assert calibrate(protocol, Setup()).long_lease_s > 0
    finding = run_seeds(protocol, range(20), vary=ONE_KEY, shrink_s=0).finding
    assert finding.violation.invariant == "progress"


class NeverAnswers(Node):
    def on_request(self, out, request):
        pass


def test_at_most_five_additional_writes_wait_while_a_node_is_cut_off() -> None:
    setup = Setup(clients=1, duration_s=1)
    profile = Profile(0.1, 0.02, (), (), elects=False, takes_five=False, reads_clock=True)
    swarm = Swarm(NeverAnswers, profile, setup, ("partition",), ())
    mix = swarm.draw_isolation(Random(0), faults.RunSetup())
    entries = run_mix(load_protocol(NeverAnswers), 0, mix, setup).schedule.entries
    (cut,) = (entry for entry in entries if entry.fault.name == "partition")
    requests = [entry for entry in entries if entry.fault.name == "client-request"]
    assert sum(entry.at_s >= cut.at_s for entry in requests) == 5


def test_a_history_that_additional_clients_make_too_hard_to_check_is_no_pass(monkeypatch) -> None:
    def give_up_on_additional_clients(workload, order):
        if any(operation.client > 2 for operation in order):
            raise Undecided("the history is too hard to check")

    protocol, setup = load_protocol(LeasedRaft), Setup(clients=1, duration_s=1)
    monkeypatch.setattr(clients, "check_history", give_up_on_additional_clients)
    monkeypatch.setattr(Swarm, "isolation_share", 1)
    summary = run_seeds(protocol, range(2), setup)
    assert summary.untested == ("the history was too hard to check in these seeds: 0, 1",)


def test_no_additional_client_asks_a_follower_if_clients_must_ask_the_leader() -> None:
    protocol, setup = load_protocol(LeasedRaft), Setup(route="leader", duration_s=1)
    swarm = Swarm(LeasedRaft, calibrate(protocol, setup), setup, ("partition",), ())
    trial = run_mix(protocol, 0, swarm.draw_isolation(Random(0), faults.RunSetup()), setup)
    assert {entry.fault.name for entry in trial.schedule.entries} == {"setup", "partition"}


class WatchesClock(Node):
    """Fails unless a timer of 10 ms takes 10 ms on the node's own clock, and never less."""

    def on_start(self, out, records):
        self.set_s = out.now_s
        out.set_timer("tick", 0.01)

    def on_timer(self, out, name):
        assert self.set_s + 0.01 <= out.now_s < self.set_s + 0.0101
        self.on_start(out, ())


@pytest.mark.parametrize("keep_offset", [False, True])
def test_a_clock_jumps_at_the_end_of_a_drift_unless_it_keeps_its_offset(keep_offset) -> None:
    drift = Entry(0.105, faults.ClockDrift("node/1", 1.1, keep_offset=keep_offset), 0.5)
    outcome = simulate(load_protocol(WatchesClock), 0, Schedule([drift]), Setup(clients=0))
    assert (outcome.violation is None) == keep_offset


@pytest.mark.parametrize("names", [["clock-drift"], ["clock-drift", "partition"]])
def test_generated_drifts_never_overlap_on_a_node_or_make_its_clock_jump(names) -> None:
    setup = Setup(clients=0, duration_s=2)
    profile = Profile(0.1, 0.02, (), (), elects=False, takes_five=False, reads_clock=True)
    swarm = Swarm(WatchesClock, profile, setup, names, ())
    count = 0
    for seed in range(12):
        trial = run_mix(load_protocol(WatchesClock), seed, swarm.draw_mix(seed), setup)
        assert trial.outcome.violation is None
        drifts = [entry for entry in trial.schedule.entries if entry.fault.name == "clock-drift"]
        count += len(drifts)
        for first, second in combinations(drifts, 2):
            overlap = first.at_s < second.end_s and second.at_s < first.end_s
            assert not overlap or {*first.fault.targets}.isdisjoint(second.fault.targets)
    assert count > 12


@pytest.mark.parametrize("name", ["partition", "pause"])
def test_a_run_that_cuts_off_a_minority_injects_only_the_faults_the_user_chose(name) -> None:
    protocol, setup = load_protocol(LeasedRaft), Setup(duration_s=2)
    swarm = Swarm(LeasedRaft, calibrate(protocol, setup), setup, enabled_faults(Node, name), SIZES)
    seed = next(seed for seed in range(20) if swarm.draw_mix(seed).isolation)
    entries = run_mix(protocol, seed, swarm.draw_mix(seed), setup).schedule.entries
    assert {entry.fault.name for entry in entries} == {"setup", "client-request", name}


def test_a_scheduled_request_reaches_each_target_from_an_additional_client() -> None:
    write = Entry(0.5, faults.ClientRequest("node/1", "write", key=1))
    reads = Entry(0.7, faults.ClientRequest(["node/2", "node/3"], "read", key=1))
    setup = Setup(clients=1, keys=2, duration_s=1, think_s=lambda _: 10)
    operations = simulate(load_protocol(Abd), 0, Schedule([write, reads]), setup).operations
    written, *read = (each for each in operations if 0.5 <= each.invoked_s <= 0.7)
    assert [(each.node, each.result) for each in read] == [
        (node, written.request.value) for node in (2, 3)
    ]
    assert len({0, *(each.client for each in read)}) == 3


@pytest.mark.parametrize(
    ("setup", "message"),
    [(Setup(clients=0), "at least one client"), (Setup(keys=1), "keys are 0 to 0")],
)
def test_a_scheduled_request_that_the_run_cannot_take_is_an_error(setup, message) -> None:
    schedule = Schedule([Entry(0.5, faults.ClientRequest("node/1", "read", key=1))])
    with pytest.raises(LabError, match=message):
        simulate(load_protocol(Abd), 0, schedule, setup)
