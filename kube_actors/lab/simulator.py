"""Runs a protocol on virtual time, with clients, disks and a schedule of faults."""

from collections.abc import Callable, Hashable
from heapq import heappop, heappush
from itertools import count
from random import Random
from typing import Any, Final

from attrs import frozen

from kube_actors.faults import Entry, Kill, Partition, Schedule, Target, UnknownTarget, select
from kube_actors.invariants import InvariantViolation, Violation
from kube_actors.lab.loader import Protocol, describe_error
from kube_actors.lab.node import Effects, LabError, Node, Request, Status
from kube_actors.simulation.linearizability import Event, Register, Verdict, check, explain

CLIENT_TIMEOUT_S: Final = 0.3
STEPS_MAX: Final = 1_000_000


@frozen
class Setup:
    """The size of a run, and functions that draw the latency of a link and of a node's disk."""

    nodes: int = 3
    clients: int = 3
    duration_s: float = 5.0
    link_s: Callable[[Random, int, int], float] = lambda random, *_: random.uniform(0.001, 0.02)
    disk_s: Callable[[Random, int], float] = lambda random, _: random.uniform(0.001, 0.005)

    def __attrs_post_init__(self) -> None:
        if self.nodes < 1:
            raise LabError(f"nodes must be at least 1, not {self.nodes}")


@frozen
class Outcome:
    """The first violation of a run, its client history and the last status of each live node."""

    violation: Violation | None
    history: tuple[Event, ...]
    statuses: dict[int, Status]
    messages: int


def simulate(protocol: Protocol, seed: int, schedule: Schedule, setup: Setup) -> Outcome:
    """Run one seed.

    Args:
        protocol: The protocol to run.
        seed: Decides latencies, requests and the protocol's random numbers.
        schedule: ``kill`` and ``partition`` faults; the nodes are ``node/1``, ``node/2`` and so on.
        setup: The size of the run and its latencies.

    Returns:
        The outcome, which is equal for equal arguments.

    Raises:
        LabError: The protocol raised an exception, or a fault is unsupported or has no target.
    """
    for entry in schedule.entries:
        if not isinstance(entry.fault, Kill | Partition):
            raise LabError(f"{entry}: the lab supports only the faults kill and partition")
    try:
        return _Simulation(protocol, seed, setup).run(schedule)
    except LabError:
        raise
    except UnknownTarget as error:
        raise LabError(str(error)) from error
    except Exception as error:
        raise LabError(f"seed {seed}: {describe_error(error)}") from error


class _Simulation:
    def __init__(self, protocol: Protocol, seed: int, setup: Setup) -> None:
        self.protocol, self.setup, self.random = protocol, setup, Random(seed)
        self.ids = tuple(range(1, setup.nodes + 1))
        self.now_s = 0.0
        self.messages = 0
        self.serial = count()
        self.heap: list[tuple[float, int, Callable[..., None], tuple[Any, ...]]] = []
        self.live: dict[int, Node] = {}
        self.disks: dict[int, list[Any]] = {each: [] for each in self.ids}
        self.disk_free_s = dict.fromkeys(self.ids, 0.0)
        self.kills = dict.fromkeys(self.ids, 0)
        self.cuts: list[set[tuple[int, int]]] = []
        self.timers: dict[tuple[int, str], int] = {}
        self.pending: dict[int, Request] = {}
        self.history: list[Event] = []
        self.committed: list[Hashable] = []

    def run(self, schedule: Schedule) -> Outcome:
        for each in self.ids:
            self.at(0, self.start, each)
        for entry in schedule.entries:
            self.at(entry.at_s, self.inject, entry)
        for _ in range(self.setup.clients):
            self.at(0, self.invoke)
        violation: Violation | None
        try:
            self.run_events()
            violation = self.check_history()
        except InvariantViolation as error:
            violation = error.violation
        statuses = {each: node.status() for each, node in sorted(self.live.items())}
        return Outcome(violation, tuple(self.history), statuses, self.messages)

    def run_events(self) -> None:
        for _ in range(STEPS_MAX):
            if not self.heap or self.heap[0][0] > self.setup.duration_s:
                return
            self.now_s, _, action, arguments = heappop(self.heap)
            action(*arguments)
        raise LabError(f"over {STEPS_MAX:,} events by {self.now_s:g} s: is there an endless loop?")

    def check_history(self) -> Violation | None:
        judgement = check(self.history, Register(), steps_max=STEPS_MAX)
        if judgement.verdict is Verdict.UNDECIDED:
            raise LabError("the history is too hard to check: use fewer clients")
        if judgement.verdict is Verdict.NOT:
            return Violation("linearizability", explain(judgement, Register()), self.now_s)
        return None

    def check_node(self, node: Node) -> None:
        status = node.status()
        log, known = list(status.log[: status.committed]), self.committed
        if log[: len(known)] != known[: len(log)]:
            text = f"node/{node.id} committed {log}, but {known} was committed before"
            raise InvariantViolation(Violation("agreement", text, self.now_s))
        known.extend(log[len(known) :])
        for invariant in self.protocol.node.invariants:
            if problem := invariant(list(self.live.values())):
                raise InvariantViolation(Violation(invariant.__name__, problem, self.now_s))

    def at(self, after_s: float, action: Callable[..., None], *arguments: object) -> None:
        heappush(self.heap, (self.now_s + after_s, next(self.serial), action, arguments))

    def handle(self, node: Node, handler: Callable[..., None], *arguments: object) -> None:
        out, me = Effects(self.random), node.id
        handler(out, *arguments)
        for target, message in out.sends:
            if target not in self.disks:
                raise LabError(f"{handler.__qualname__} sent to {target!r}; nodes are {self.ids}")
            self.messages += 1
            self.at(self.setup.link_s(self.random, me, target), self.deliver, me, target, message)
        for name, after_s in out.timers.items():
            self.timers[me, name] = serial = next(self.serial)
            if after_s is not None:
                self.at(max(after_s, 0), self.fire, node, name, serial)
        for record, token in out.writes:
            done_s = max(self.disk_free_s[me], self.now_s) + self.setup.disk_s(self.random, me)
            self.disk_free_s[me] = done_s
            heappush(self.heap, (done_s, next(self.serial), self.sync, (node, record, token)))
        for request_id, value in out.replies:
            self.complete(request_id, "ok", value)
        self.check_node(node)

    def start(self, me: int) -> None:
        node = self.live[me] = self.protocol.node(me, self.ids, self.protocol.options)
        self.handle(node, node.on_start, tuple(self.disks[me]))

    def deliver(self, source: int, target: int, message: object) -> None:
        node = self.live.get(target)
        if node is not None and not any((source, target) in cut for cut in self.cuts):
            self.handle(node, node.on_message, source, message)

    def fire(self, node: Node, name: str, serial: int) -> None:
        if self.live.get(node.id) is node and self.timers[node.id, name] == serial:
            self.handle(node, node.on_timer, name)

    def sync(self, node: Node, record: object, token: object) -> None:
        if self.live.get(node.id) is node:
            self.disks[node.id].append(record)
            self.handle(node, node.on_durable, token)

    def invoke(self) -> None:
        node = self.live.get(self.random.choice(self.ids))
        if node is None:
            self.at(0.02, self.invoke)
            return
        number = len(self.history) + 1
        is_read = self.random.random() < 0.6
        request = Request(number, "read") if is_read else Request(number, "write", number)
        self.pending[number] = request
        self.history.append(
            Event(number, "invoke", request.function, request.value, where=f"at {self.now_s:.3f} s")
        )
        self.at(CLIENT_TIMEOUT_S, self.complete, number, "info", None)
        self.handle(node, node.on_request, request)

    def complete(self, number: int, kind: str, value: object) -> None:
        if request := self.pending.pop(number, None):
            result = value if request.function == "read" else request.value
            self.history.append(Event(number, kind, request.function, result))
            self.at(self.random.uniform(0.001, 0.03), self.invoke)

    def select(self, selector: str) -> set[int]:
        leaders = [each for each, node in self.live.items() if node.status().role == "leader"]
        ids = {f"node/{each}": each for each in self.ids}
        targets = [
            Target(name, role="leader" if each in leaders else "follower")
            for name, each in ids.items()
        ]
        return {ids[name] for name in select(selector, targets, self.random)}

    def inject(self, entry: Entry) -> None:
        fault = entry.fault
        assert isinstance(fault, Kill | Partition)
        groups = [self.select(selector) for selector in fault.targets]
        if isinstance(fault, Kill):
            for each in sorted(set().union(*groups)):
                self.kills[each] += 1
                self.live.pop(each, None)
                self.at(entry.end_s - self.now_s, self.revive, each)
            return
        if len(groups) == 1:
            groups.append(set(self.ids) - groups[0])
        cut: set[tuple[int, int]] = set()
        for index, group in enumerate(groups):
            cut |= {(a, b) for later in groups[index + 1 :] for a in group for b in later - {a}}
        if not fault.one_way:
            cut |= {(b, a) for a, b in cut}
        self.cuts.append(cut)
        self.at(entry.end_s - self.now_s, self.cuts.remove, cut)

    def revive(self, me: int) -> None:
        self.kills[me] -= 1
        if not self.kills[me]:
            self.start(me)
