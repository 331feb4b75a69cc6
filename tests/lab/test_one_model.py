"""The drivers agree on what may happen to a message, a timer and a write, in both directions."""

import json
import re
from collections import Counter
from random import Random

import pytest

from kube_actors._base.invariants import InvariantViolation
from kube_actors.faults import (
    CrashInWrite,
    DiskHold,
    Duplicate,
    Entry,
    Kill,
    Operations,
    Pause,
    PowerLoss,
    Schedule,
    Straggler,
    TornWrite,
)
from kube_actors.lab import (
    Bounds,
    LabError,
    Node,
    Request,
    Setup,
    Stepper,
    explore,
    load_protocol,
    random_schedule,
)
from kube_actors.lab.exhaustive.space import Space
from kube_actors.lab.exhaustive.transitions import Transitions
from kube_actors.lab.randomized.clients import Operation
from kube_actors.lab.randomized.recorder import replay
from kube_actors.lab.randomized.simulator import Simulation
from kube_actors.lab.stepper import parse_step
from kube_actors.lab.untimed import Subject, freeze
from kube_actors.simulation.protocol import Packet, Watcher

NETWORK_AND_PROCESS = ["kill", "pause", "partition", "duplicate", "reorder", "loss"]


class Witness(Node):
    """Uses each kind of effect several times per step, and records all its inputs in order."""

    def on_start(self, out, records):
        self.seen = (records[-3:], len(records))
        self.act(out, "start")
        out.set_timer("slow", 0.07)

    def on_timer(self, out, name):
        self.act(out, name)
        out.set_timer("slow", 0.07)
        out.set_timer("fast", 0.02 if name == "slow" else None)

    def on_request(self, out, request):
        self.act(out, request.id)
        out.reject(request.id)

    def on_message(self, out, source, message):
        self.seen = (hash_of(self.seen), source, message)
        if source != self.id:
            out.set_timer("fast", None)

    def on_durable(self, out, token):
        self.seen = (hash_of(self.seen), token)
        out.send(self.id, token)

    def act(self, out, cause):
        self.seen = (hash_of(self.seen), cause)
        for number in range(2):
            out.write((self.seen, number), (self.seen, number))
            out.send(self.id, (self.seen, number))
        out.send(self.id % len(self.nodes) + 1, self.seen)


def hash_of(value):
    return Random(repr(value)).getrandbits(32)


class Inputs(Watcher):
    """Lists a seeded run's inputs in the search's terms; a crash is listed at its restart."""

    def __init__(self):
        self.inputs, self.kept, self.started = [], Counter(), set()

    def on_persisted(self, node, records):
        self.kept[node] = records

    def on_handled(self, node, handler, cause, out):
        if isinstance(cause, Packet):
            sent = cause
            while sent.original:
                sent = sent.original
            self.inputs.append((node, ("message", cause.source, cause.message), sent))
        elif handler.__name__ != "on_start":
            kind = {"on_durable": "sync"}.get(handler.__name__, handler.__name__[3:])
            self.inputs.append((node, (kind,) if kind == "sync" else (kind, cause), None))
        elif node in self.started:
            self.inputs.append((node, ("restart", self.kept.pop(node, 0)), None))
        self.started.add(node)


def follow_in_search(source, inputs):
    """Take a run's inputs as steps that the search offers, and return the nodes at the end."""
    bounds = Bounds(timeouts=10**6, requests=10**6, crashes=10**6, duplicates=10**6)
    transitions = Transitions(Subject(source, slow_disks=True).load(), keeps_disks=True)
    space = Space(transitions, bounds)
    state, deliveries = space.initial(), Counter(packet for _, _, packet in inputs)
    for node, given, packet in inputs:
        deliveries[packet] -= 1
        action = "local" if packet is None else "duplicate" if deliveries[packet] else "deliver"
        label = (action, transitions.input(node, *given))
        # The search numbers its own requests, but may send one to any node at any time.
        assert given[0] == "request" or label in space.labels(state), (action, node, given)
        state = space.apply(state, label) or state
    return [transitions.processes.values[number] for number in state[1:4]]


def harsh_schedule(seed, setup):
    """Add crashes in the middle of syncs, and late duplicates, to a random schedule."""
    random = Random(seed)
    faults = [PowerLoss, Kill, CrashInWrite, TornWrite, Pause, DiskHold]
    entries = [
        Entry(random.uniform(0.01, 0.5), fault(f"node/{random.randint(1, 3)}"), 0.03)
        for fault in faults * 2
    ]
    entries += [
        Entry(0, fault, 0.5) for fault in (Duplicate("node/*", 0.2), Straggler("node/*", 0.3, 0.1))
    ]
    drawn = random_schedule(seed, setup, NETWORK_AND_PROCESS).entries
    return Schedule([Entry(0, Operations(12)), *entries, *drawn])


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("source", [Witness, "multi-paxos", "abd", "epaxos"])
def test_each_seeded_run_can_be_reproduced_by_the_exhaustive_search_and_the_stepper(source, seed):
    setup = Setup(duration_s=0.7, clients=1, think_s=lambda random: 0.05, timeout_s=0.1)
    protocol, schedule = load_protocol(source), harsh_schedule(seed, setup)
    simulation, watcher = Simulation(protocol, seed, setup), Inputs()
    assert simulation.run(schedule, watcher).violation is None
    assert {given[0] for _, given, _ in watcher.inputs} >= {"message", "restart", "request"}
    stepper = Stepper(source, slow_disks=True, recorded=True)
    for step in replay(protocol, seed, schedule, setup).steps:
        assert not re.match(r"drop (\d) \1 ", step)
        stepper.step(step)
    assert not stepper.moment.state.breaks_rules
    for processes in (follow_in_search(source, watcher.inputs), stepper.moment.state.processes):
        for process, host in zip(processes, simulation.hosts.values(), strict=True):
            if host.node:
                assert state_of(process.node) == state_of(host.node)
                assert process.timers == tuple(sorted(host.timers))
                assert freeze(process.disk) == freeze(host.disk.recover())


def state_of(node):
    return freeze({name: value for name, value in vars(node).items() if name != "options"})


class ScriptedRun(Simulation):
    """The simulator of ``lab run``, in which a trace chooses the next of the scheduled events."""

    def __init__(self, subject):
        setup = Setup(nodes=subject.nodes, clients=0)
        super().__init__(load_protocol(subject.source, subject.options), 0, setup)
        self.slow_disks = subject.slow_disks
        self.begin(None)
        self.clients._latency_s = lambda *_: 0
        self.advance(0)  # Starts the nodes; see ``run_events``.

    def run_events(self, limit=0):
        """Run the events that a trace does not choose: node starts, and replies to clients."""
        names = {"update_nodes", "start", "_complete"}
        names |= set() if self.slow_disks else {"_end_sync"}
        while events := [each for each in self.heap if each[2].__name__ in names]:
            self.fire(min(events, key=lambda event: event[1]))
        return True

    def fire(self, event):
        self.heap.remove(event)
        event[2](*event[3])

    def in_flight(self, source, target):
        events = [event for event in self.heap if event[2].__name__ == "_arrive"]
        link = [
            each for each in events if (each[3][0].source, each[3][0].target) == (source, target)
        ]
        return sorted(link, key=lambda event: event[1])

    def take(self, step):
        arguments, host = step.arguments, self.hosts.get(step.node)
        if step.action in ("deliver", "drop", "duplicate"):
            event = self.in_flight(*arguments[:2])[arguments[2] - 1]
            # Of the faults, only a crash reaches a message to oneself.
            assert arguments[0] != arguments[1] or (step.action, arguments[2]) == ("deliver", 1)
            actions = {"deliver": self.fire, "drop": self.heap.remove}
            actions.get(step.action, lambda _: self.network._duplicate(*event[3]))(event)
        elif step.action == "timeout":
            self._fire(host.timers[arguments[1]])
        elif step.action == "sync":
            self.finish_sync(host, 1)
        elif step.action in ("restart", "power-loss", "crash"):
            if host.node:
                kept = arguments[1] if step.action == "power-loss" else 0
                self.stop(host, (kept + 0.5) / (len(host.disk.pending) + 1))
            if step.action == "restart":
                self.start(host)
        else:
            self.send_request(step, host)
        self.run_events()

    def send_request(self, step, host):
        value = None if step.action == "read" else step.arguments[-1]
        expected = step.arguments[1] if step.action == "cas" else None
        request = Request(len(self.clients.operations) + 1, step.action, value, 0, expected)
        operation = Operation(request, 0, host.id, 0)
        self.clients.operations.append(operation)
        self.clients.order.append(operation)
        self.request(host.id, request)

    def violation_after(self, steps):
        try:
            for step in steps:
                self.take(parse_step(step))
        except InvariantViolation as error:
            return error.violation
        return self.clients.check()


class Numberer(Node):
    """A correct protocol in which node 1 numbers the writes and sends each write to itself."""

    def on_start(self, out, records):
        self.version, self.value = max(records, default=(0, None))
        self.issued = self.version

    def on_request(self, out, request):
        if request.function == "read":
            out.reply(request.id, self.value)
        else:
            self.issued += 1
            out.send(self.id, (self.issued, request))

    def on_message(self, out, source, message):
        out.write((message[0], message[1].value), token=message)

    def on_durable(self, out, token):
        self.version, self.value = token[0], token[1].value
        out.reply(token[1].id)


class RepliesBeforeTheSync(Numberer):
    def on_message(self, out, source, message):
        super().on_message(out, source, message)
        super().on_durable(out, message)


class WritesPairs(Numberer):
    """Wrongly assumes that the two writes of a handler reach the disk atomically."""

    def on_start(self, out, records):
        super().on_start(out, [record for record in records if record != "begun"])
        assert records[-1:] != ("begun",), "half of a pair"

    def on_message(self, out, source, message):
        out.write("begun")
        super().on_message(out, source, message)

    def on_durable(self, out, token):
        if token:
            super().on_durable(out, token)


ALL_FAULTS = Bounds(timeouts=0, requests=3, crashes=1, losses=1, duplicates=1, slow_disks=True)
BROKEN = [
    (RepliesBeforeTheSync, 1),
    (WritesPairs, 1),
    ("primary-backup", 2),
    ("abd/no-write-back", 3),
    ("abd/no-recovery", 3),
    ("multi-paxos/ignores-promises", 3),
    ("multi-paxos/forgets-accepted", 3),
]


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize(("source", "nodes"), BROKEN)
def test_a_counterexample_of_the_search_replays_in_the_simulator(source, nodes, seed):
    searches = nodes == 1 and not seed
    result = explore(
        source, nodes, **({"bounds": ALL_FAULTS} if searches else {"walks": 3000}), seed=seed
    )
    trace = result.counterexample
    found = ScriptedRun(trace.subject).violation_after(trace.steps)
    assert found.invariant == result.violation.invariant
    assert ScriptedRun(trace.subject).violation_after(trace.steps[:-1]) is None


def test_no_search_drops_duplicates_or_reorders_a_nodes_message_to_itself():
    result = explore(Numberer, 1, bounds=ALL_FAULTS)
    assert (result.complete, explore(Numberer, 1, walks=60).violation) == (True, None)


def test_the_search_tries_a_crash_between_a_disk_write_and_its_on_durable_callback():
    class Announces(Node):
        def on_start(self, out, records):
            self.has_record = bool(records)
            out.write("record")

        def on_durable(self, out, token):
            out.send(2, "durable")

    space = Space(Transitions(Subject(Announces, slow_disks=True).load(), True), ALL_FAULTS)
    states = [state for _, state in space.steps(space.initial())]
    nodes = [space.transitions.processes.values[state[1]].node for state in states]
    (kept,) = (state for state, node in zip(states, nodes, strict=True) if node.has_record)
    assert space.inboxes.values[kept[5]].messages == ()


def with_two_local_messages():
    group = Stepper(Numberer, 1)
    group.write(1, 1)
    group.write(1, 2)
    return group


def test_the_stepper_delivers_a_nodes_messages_to_itself_in_order_and_loses_them_in_a_crash():
    group = with_two_local_messages()
    assert [step for step in group.enabled() if " 1 1" in step] == ["deliver 1 1"]
    group.restart(1)
    assert group.messages == ()
    with pytest.raises(LabError, match="has lost its message to itself"):
        group.deliver(1, 1)


def test_a_stepper_script_may_explicitly_drop_or_reorder_a_nodes_messages_to_itself():
    group = with_two_local_messages()
    group.deliver(1, 1, 2)
    assert "only by hand" in group.moment.note
    group.restart(1)
    group.write(1, 3)
    group.deliver(1, 1, 2)  # The lost message counts, as it did while it stayed in flight.
    group.drop(1, 1)
    assert "only by hand" not in group.moment.note
    assert (group.replies, group.messages) == ({2: None, 3: None}, ())


def test_a_version_1_trace_file_is_replayed_with_version_1_semantics(tmp_path):
    steps = ["write 1 1", "restart 1", "write 1 2", "deliver 1 1"]
    for version, served in ((1, 1), (2, 2)):
        file = {"version": version, "protocol": "p.py:P", "nodes": 1, "steps": steps}
        (tmp_path / "trace.json").write_text(json.dumps(file))
        group = Stepper.replay(tmp_path / "trace.json", Numberer)
        assert [*group.replies] == [served]
        assert json.loads(group.trace.to_text())["version"] == version


def test_stepper_notes_list_the_records_that_each_step_wrote_synced_or_lost():
    group = Stepper(Numberer, 1, slow_disks=True)
    for value in (7, 8, 9):
        group.write(1, value)
        group.deliver(1, 1)
    assert group.moment.note.endswith("[written, not yet durable: (3, 9)]")
    group.sync(1)
    assert group.moment.note == "sync 1  [durable: (1, 7)]"
    assert "not yet durable: (2, 8), (3, 9)" in group.show()
    group.step("power-loss 1 1")
    assert group.moment.note == "power-loss 1 1  [durable: (2, 8)]  [LOST: (3, 9)]"
    group.step("lose-records 1 2")
    assert group.moment.note == "lose-records 1 2  [LOST: (1, 7), (2, 8)]"
