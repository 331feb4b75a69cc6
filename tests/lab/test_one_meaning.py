"""``lab run`` and ``lab explore`` agree on simple mistakes, and report what they did not check."""

import json
import shlex
import sys
from enum import Enum

import pytest
from attrs import evolve
from click.testing import CliRunner

from kube_actors._base.invariants import Violation
from kube_actors.cli import main
from kube_actors.faults import Entry, Operations, Partition, ResidualCut, RunSetup, Schedule
from kube_actors.lab import (
    Bounds,
    LabError,
    Limits,
    Node,
    Setup,
    Status,
    Stepper,
    explore,
    load_protocol,
    run_seeds,
    simulate,
)
from kube_actors.lab.randomized import promises
from kube_actors.lab.randomized.calibration import calibrate
from kube_actors.lab.randomized.nemesis import Trial
from kube_actors.lab.randomized.simulator import Outcome
from kube_actors.lab.randomized.swarm import Swarm, enabled_faults


class Server(Node):
    """A correct single server."""

    def on_start(self, out, records):
        self.values = {}
        for request in records:
            self.execute(request)

    def execute(self, request):
        return request.apply(self.values)

    def serves(self):
        return self.id == self.nodes[-1]

    def on_request(self, out, request):
        if self.serves():
            out.write(request, request)
        else:
            out.reject(request.id)

    def on_durable(self, out, token):
        out.reply(token.id, self.execute(token))


class RepliesEarly(Server):
    def on_request(self, out, request):
        super().on_request(out, request)
        if self.serves():
            out.reply(request.id, self.execute(request))

    def on_durable(self, out, token):
        pass


class SavesItsDict(Server):
    def on_start(self, out, records):
        self.values = records[-1] if records else {}
        self.is_busy = False

    def on_request(self, out, request):
        if self.serves() and not self.is_busy:
            self.is_busy = True
            result = self.execute(request)
            out.write(self.values, (request.id, result))
        else:
            out.reject(request.id)

    def on_durable(self, out, token):
        self.is_busy = False
        out.reply(*token)


class SavesOnlyOnce(Server):
    def on_start(self, out, records):
        self.values, self.is_ready = records[-1] if records else {}, bool(records)
        if not records:
            out.write(self.values)

    def on_request(self, out, request):
        if self.serves() and self.is_ready:
            out.reply(request.id, self.execute(request))
        else:
            out.reject(request.id)

    def on_durable(self, out, token):
        self.is_ready = True


def seeded(node, seeds=12, **options):
    return run_seeds(load_protocol(node), range(seeds), shrink_s=0, **options)


@pytest.mark.parametrize(
    ("node", "is_correct"),
    [(Server, True), (SavesItsDict, True), (RepliesEarly, False), (SavesOnlyOnce, False)],
)
def test_run_and_explore_use_the_same_disk_model_by_default(node, is_correct):
    searched = explore(node, 1, deepen=True, walks=0, limits=Limits(states=60))
    walked = explore(node, 1, walks=100)
    summary = seeded(node, 4, setup=Setup(nodes=1, duration_s=1), faults="crash")
    found = [searched.violation, walked.violation, summary.finding and summary.finding.violation]
    assert [each and each.invariant for each in found] == [
        None if is_correct else "linearizability"
    ] * 3
    if not is_correct:
        for trace in (searched.counterexample, walked.counterexample, summary.finding.trace):
            assert Stepper.replay(trace).violation.invariant == "linearizability"


def test_explore_warns_if_no_crash_could_lose_a_write():
    bounds = Bounds(timeouts=0, requests=2, crashes=1)
    assert "--slow-disks" in explore(RepliesEarly, 1, bounds=bounds).caveats[0]
    assert explore(Server, 1, bounds=bounds, slow_disks=True).caveats == ()


class SplitAtFive(Server):
    def serves(self):
        return self.id >= 3


class RaisesAtFive(Server):
    def serves(self):
        return (False, False, True)[self.id - 1]


class OnlyThree(RaisesAtFive):
    @classmethod
    def validate(cls, nodes, options):
        if len(nodes) != 3:
            raise ValueError("it needs three nodes")


class MixesKeys(Server):
    def execute(self, request):
        if request.function == "read":
            return self.values.get(0)
        self.values[0] = request.value
        return None


class Majority(Server):
    """The first node replies once a quorum has seen the request."""

    def quorum(self):
        return len(self.nodes) // 2 + 1

    def serves(self):
        return self.id == 1

    def on_start(self, out, records):
        super().on_start(out, records)
        self.seen = {}

    def on_durable(self, out, token):
        result = self.execute(token)
        for node in self.nodes:
            out.send(node, ("see", token.id, result))

    def on_message(self, out, source, message):
        kind, request_id, result = message
        if kind == "see":
            out.send(source, ("seen", request_id, result))
            return
        self.seen[request_id] = self.seen.get(request_id, frozenset()) | {source}
        if len(self.seen[request_id]) == self.quorum():
            assert 2 * self.quorum() > len(self.nodes), "two quorums need not meet"
            out.reply(request_id, result)


class HalfOfFour(Majority):
    def quorum(self):
        return (len(self.nodes) + 1) // 2


class OnlyOddSizes(HalfOfFour):
    @classmethod
    def validate(cls, nodes, options):
        if len(nodes) % 2 == 0:
            raise ValueError("it needs an odd number of nodes")


class TwoServersOfFive(Server):
    def serves(self):
        return self.id % 4 == 1


class AlwaysTwo(Majority):
    def quorum(self):
        return 2


class RaisesWithoutAMajorityOfFive(Majority):
    def on_durable(self, out, token):
        super().on_durable(out, token)
        unanswered = [each for each in self.seen.values() if len(each) == 2]
        assert len(self.nodes) < 5 or len(unanswered) < 4


@pytest.mark.parametrize(
    ("node", "invariant", "nodes"),
    [
        (HalfOfFour, "exception", 4),
        (TwoServersOfFive, "linearizability", 5),
        (RaisesWithoutAMajorityOfFive, "exception", 5),
        (SplitAtFive, "linearizability", 5),
        (RaisesAtFive, "exception", 5),
        (AlwaysTwo, "exception", 5),
    ],
)
def test_a_bug_that_appears_only_with_four_or_five_nodes_fails_the_run(node, invariant, nodes):
    summary = seeded(node, seeds=1)
    finding = summary.finding
    assert (finding.violation.invariant, finding.trace.subject.nodes) == (invariant, nodes)
    assert "`validate`" in finding.advice
    assert simulate(load_protocol(node), finding.seed, finding.schedule, Setup()).violation


@pytest.mark.parametrize("node", [Server, Majority, OnlyOddSizes, OnlyThree])
def test_a_protocol_is_not_failed_for_group_sizes_that_it_rejects(node):
    assert seeded(node, seeds=1).passed


def test_an_exception_in_calibration_is_a_finding_unless_the_protocol_excludes_its_fault():
    class RaisesAtRestart(load_protocol("multi-paxos").node):
        def on_start(self, out, records):
            super().on_start(out, records)
            assert not records

    finding = seeded(RaisesAtRestart, seeds=1, faults="none").finding
    assert (finding.violation.invariant, "excluded_faults" in finding.advice) == ("exception", True)
    RaisesAtRestart.excluded_faults = ("process",)
    assert seeded(RaisesAtRestart, seeds=1, faults="none").passed


class Silent(Node):
    recovers = False

    def on_request(self, out, request):
        pass


def test_a_search_in_which_no_request_gets_a_reply_does_not_pass():
    assert seeded(Silent, seeds=2).untested == ("no request got a reply",)
    assert "nothing to check" in seeded(Silent, seeds=2, setup=Setup(clients=0)).untested[0]
    assert not explore(Silent, bounds=Bounds(requests=1)).passed
    assert explore(Silent, bounds=Bounds(requests=0)).passed


class SetsOddTimer(Server):
    defaults = {"after": "soon"}  # noqa: RUF012

    def on_start(self, out, records):
        super().on_start(out, records)
        out.set_timer("t", {"past": -1, "never": float("inf")}.get(self.options["after"], "soon"))

    def on_timer(self, out, name):
        raise RuntimeError("it has expired")


def test_run_and_explore_handle_past_infinite_and_invalid_timer_delays_the_same_way():
    def outcomes(after):
        options = {"after": after}
        yield run_seeds(load_protocol(SetsOddTimer, options), [0], shrink_s=0).finding
        yield explore(SetsOddTimer, 1, options, bounds=Bounds()).violation

    assert all(outcomes("past"))
    assert not any(outcomes("never"))
    for search in (lambda: seeded(SetsOddTimer), lambda: explore(SetsOddTimer)):
        with pytest.raises(LabError, match="set the timer 't' to 'soon'"):
            search()


def test_multi_paxos_serves_while_two_leaders_cannot_hear_each_other():
    schedule = Schedule(
        [
            Entry(0, RunSetup(nodes=5, clients=2, duration_s=5, think_s=0.1)),
            Entry(2, Partition("node/1,node/2"), 2),
            Entry(4, ResidualCut("node/4")),
            Entry(4, ResidualCut("node/5", peers=["node/1", "node/2"])),
        ]
    )
    assert seeded("multi-paxos", seeds=8, schedule=schedule).finding is None


@pytest.mark.parametrize(
    "change", ["self.log[0] = 'other'", "self.log[0], self.log[1] = self.log[1], self.log[0]"]
)
@pytest.mark.parametrize("length", [2, 500])
def test_run_and_explore_report_a_committed_entry_that_changes(change, length):
    class Rewrites(Server):
        def on_start(self, out, records):
            super().on_start(out, records)
            self.log = [*range(length)]

        def on_durable(self, out, token):
            super().on_durable(out, token)
            if token.id == 1:
                exec(change)

        def status(self):
            return Status(log=self.log, committed=length)

    assert explore(Rewrites, 1).violation.invariant == "agreement"
    for requests in (1, 100):
        schedule = Schedule([Entry(0, Operations(requests))])
        setup = Setup(nodes=1, clients=1, duration_s=1)
        violation = simulate(load_protocol(Rewrites), 0, schedule, setup).violation
        assert violation.invariant == "agreement"
        assert violation.step < 20


@pytest.mark.parametrize("handler", ["on_request", "on_durable", "status"])
def test_sys_exit_in_a_handler_is_a_violation(handler):
    node = type("Exits", (Server,), {handler: lambda *_: sys.exit(0)})
    assert "SystemExit" in explore(node, 1).violation.text
    assert "SystemExit" in simulate(load_protocol(node), 0, Schedule(), Setup(1)).violation.text


def test_sys_exit_in_an_invariant_or_in_the_file_is_an_error(tmp_path):
    node = type("Exits", (Server,), {"invariants": [lambda nodes: sys.exit(0)]})
    (tmp_path / "exits.py").write_text("raise SystemExit(0)")
    for source in (node, f"{tmp_path}/exits.py:Exits"):
        for search in (explore, seeded):
            with pytest.raises(LabError, match="SystemExit"):
                search(source)


def test_a_search_with_no_seeds_or_with_invariants_given_as_a_generator_is_rejected():
    node = type("Lazy", (Server,), {"invariants": (rule for rule in [lambda nodes: "violated"])})
    for search in (explore, seeded):
        with pytest.raises(LabError, match="invariants can be read only once"):
            search(node)
    with pytest.raises(LabError, match="no seeds"):
        seeded(Server, seeds=0)


@pytest.mark.parametrize(
    "functions", [("read", "cas"), ("write", "cas"), ("write",), ("read",), ("cas",)]
)
def test_clients_send_only_the_request_types_that_the_protocol_lists(functions):
    protocol = load_protocol(type("Narrow", (Server,), {"functions": functions}))
    outcome = simulate(protocol, 0, Schedule(), Setup(nodes=1, duration_s=0.5))
    assert {operation.request.function for operation in outcome.operations} == {*functions}
    assert outcome.violation is None


def test_a_workload_without_keys_gets_no_warning_about_keys():
    setup = Setup(workload="g-set")
    assert calibrate(load_protocol("multi-paxos"), setup, ["keys"]).left_out == ()


@pytest.mark.parametrize(("invariant", "excuse"), [("progress", "residual-cut"), ("agreement", "")])
def test_a_liveness_violation_is_not_excused_if_the_control_run_violates_safety(
    invariant, excuse, monkeypatch
):
    def ending(name):
        return Outcome(Violation(name, "", 10), (), {}, 0, 0)

    monkeypatch.setattr(promises, "simulate", lambda *_: ending(invariant))
    stalled = Trial(Schedule([Entry(1, ResidualCut("node/1"))]), ending("progress"))
    assert promises.unpromised(load_protocol(Server), Setup(), stalled, 0.1) == excuse


def test_run_and_explore_report_a_rejected_write_that_still_takes_effect():
    class RejectsFirst(Server):
        def on_request(self, out, request):
            if request.function == "write":
                out.reject(request.id)
            out.write(request, request)

    assert explore(RejectsFirst, 1).violation.invariant == "linearizability"
    assert seeded(RejectsFirst, setup=Setup(nodes=1)).finding is not None


def test_explore_sends_cas_requests_in_random_walks_and_warns_if_it_sent_none():
    class Refuses(Server):
        functions = ("read", "write", "cas")

        def execute(self, request):
            return False if request.function == "cas" else super().execute(request)

    assert explore(Refuses, 1, walks=20).violation.invariant == "linearizability"
    assert "no request was a cas" in "".join(explore(Refuses, 1).caveats)
    correct = type("Correct", (Server,), {"functions": Refuses.functions})
    assert explore(correct, 1, walks=2).caveats == ()


def test_some_runs_of_a_leaderless_protocol_use_only_delayed_messages_and_mostly_reads():
    protocol = load_protocol("abd")
    names = enabled_faults(protocol.node, ())
    swarm = Swarm(protocol.node, calibrate(protocol, Setup()), Setup(), names, ())
    mixes = [mix for mix in map(swarm.draw_mix, range(21)) if not (mix.rotation or mix.rules)]
    assert [(mix.background[0].name, mix.overrides.reads) for mix in mixes] == [
        ("straggler", 0.7)
    ] * 3


class Alarm(Enum):
    RING = 1


@pytest.mark.parametrize("name", [7, ("deadline", 2), Alarm.RING, frozenset({1})])
def test_a_timer_may_have_any_hashable_name_in_explore_run_and_the_stepper(name):
    class Rings(Node):
        def on_start(self, out, records):
            out.set_timer("other", 50)
            out.set_timer(name, 0.1)

        def on_timer(self, out, expired):
            if expired == name:
                raise ValueError("it rang")

    assert "it rang" in explore(Rings, 1, bounds=Bounds(requests=0)).violation.text
    setup = Setup(nodes=1, clients=0, duration_s=1)
    finding = run_seeds(load_protocol(Rings), [0], setup, faults=["none"]).finding
    assert "it rang" in Stepper.replay(finding.trace).violation.text


@pytest.mark.parametrize("kind", ["sometimes", "eventually"])
@pytest.mark.parametrize("collect", [list, tuple, iter])
def test_a_property_that_returns_a_collection_of_booleans_is_an_error(kind, collect):
    def search(holds):
        return explore(type("Idle", (Node,), {kind: [holds]}), bounds=Bounds(requests=0))

    with pytest.raises(LabError, match=r"all\(\) or any\(\)"):
        search(lambda nodes: collect(node.id == 0 for node in nodes))
    assert search(lambda nodes: [node for node in nodes if node.id == 1]).passed


def test_log_entries_that_cannot_be_compared_raise_an_error_instead_of_a_violation():
    class Plain:
        def __init__(self, value):
            self.value = value

    class Appends(Node):
        def on_start(self, out, records):
            self.log = []

        def on_request(self, out, request):
            self.log.append(Plain(request.value))

        def status(self):
            return Status("leader", 1, tuple(self.log), committed=len(self.log))

    with pytest.raises(LabError, match="__eq__"):
        explore(Appends, 1, bounds=Bounds(requests=2))
    stepper = Stepper(Appends, 1)
    stepper.write(1, 1)
    with pytest.raises(LabError, match="__eq__"):
        stepper.write(1, 2)


BROKEN = ["lab", "run", "raft/no-sync", "--runs=20", "--shrink-time=0.01"]


def test_an_interrupt_during_trace_shrinking_still_reports_the_finding(tmp_path, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr("kube_actors.lab.stepper.shrink_trace", interrupt)
    result = CliRunner().invoke(main, [*BROKEN, f"--report={tmp_path}", "--json"])
    assert json.loads(result.stdout)["findings"]
    assert [*tmp_path.glob("*.schedule.json")]


def test_replaying_a_finding_into_its_report_directory_does_not_overwrite_the_shrunk_trace(
    tmp_path, monkeypatch
):
    def keep_first_step(trace, *_):  # The real shrinker's progress depends on the machine's speed.
        return evolve(trace, steps=trace.steps[:1])

    monkeypatch.setattr("kube_actors.lab.stepper.shrink_trace", keep_first_step)
    result = CliRunner().invoke(main, [*BROKEN, f"--report={tmp_path}", "--json"])
    [trace] = tmp_path.glob("*.trace.json")
    shrunk = trace.read_text()
    assert shrunk != trace.with_suffix(".full.json").read_text()
    [finding] = json.loads(result.stdout)["findings"]
    replayed = CliRunner().invoke(
        main, [*shlex.split(finding["replay"])[1:], f"--report={tmp_path}"]
    )
    assert replayed.exit_code == 1
    assert trace.read_text() == shrunk
