"""``Stepper``: takes a protocol or a model through steps that the caller chooses."""

import copy
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from attrs import evolve, field, frozen

from kube_actors._base.invariants import InvariantViolation, Violation
from kube_actors.consensus import LabError, Node, Status
from kube_actors.lab.models import Model
from kube_actors.lab.stepper.disk_notes import show_records, unfinished_records
from kube_actors.lab.stepper.guard import guarded
from kube_actors.lab.stepper.machines import (
    GroupMachine,
    GroupState,
    Message,
    ModelMachine,
    load_machine,
    next_request_id,
)
from kube_actors.lab.stepper.shrinker import shrink_trace
from kube_actors.lab.stepper.steps import Step, parse_step
from kube_actors.lab.stepper.trace import Trace
from kube_actors.lab.untimed import Driver, RaftTimers, Subject, show

STABILIZE_STEPS_MAX: Final = 10_000


@frozen(eq=False)
class Moment:
    """A stepper's state and the step that led to it. Moments are immutable, and form a tree."""

    state: Any
    parent: "Moment | None" = field(default=None, repr=False)
    step: str = ""
    note: str = ""
    depth: int = 0

    def path(self) -> list["Moment"]:
        """List each state so far with the step that led to it, from the initial state on."""
        moments = [self]
        while (parent := moments[-1].parent) is not None:
            moments.append(parent)
        return moments[::-1]


class Stepper:
    """Runs a protocol's nodes by hand: the caller chooses each delivery, timeout and crash.

    Every step is checked, and ``violation`` holds the first violation. A step that is not possible
    raises ``LabError`` and changes nothing. For a ``Model``, use ``step``; methods such as
    ``deliver`` are for protocols.

    Once a handler reads the clock, timeouts advance time, and the earlier steps are taken again
    with time. After a step with ``clock=``, only such steps change the clocks.

    Args:
        source: A built-in name, ``file.py:Class``, or a subclass of ``Node`` or ``Model``.
        nodes: The number of nodes; their IDs count from 1.
        options: Values that replace the class's ``defaults``.
        mutant: The name of a mutant of Raft's rules to inject.
        slow_disks: A write stays unfinished until ``sync``; otherwise it finishes at once.
        recorded: The steps replay a randomized simulation, in which the nodes begin down.

    Attributes:
        moment: The current state and its past. Assign an earlier value to return to it.
    """

    def __init__(
        self,
        source: str | type[Node] | type[Model],
        nodes: int = 3,
        options: Mapping[str, Any] | None = None,
        *,
        mutant: str = "",
        slow_disks: bool = False,
        recorded: bool = False,
    ) -> None:
        self._begin(Subject(source, nodes, dict(options or {}), mutant, slow_disks, recorded))
        self._may_start_time = self.is_protocol and not recorded
        self._has_manual_clocks = False
        self._untimed_start = (self.subject, self.machine, self.moment)
        self._start_time_if_needed()

    def _begin(self, subject: Subject) -> None:
        self.subject = subject
        self.machine = load_machine(subject)
        with guarded(self.machine):
            self.moment = Moment(self.machine.initial())

    def _start_time_if_needed(self, next_step: str = "") -> None:
        """Replay the steps with advancing clocks, if the protocol or the next step needs them."""
        if not self._may_start_time:
            return
        step = parse_step(next_step or "heal")
        if step.clock is not None:
            self._leave_clocks_to_caller()
        if step.clock is not None or self._state().is_timed:
            return
        driver = self._require_protocol().driver
        # Raft's named timers have no durations, so it changes to its ticks only on request.
        is_raft = issubclass(driver.node_class, RaftTimers)
        is_needed = step.arguments[1:] == ("tick",) if is_raft else driver.read_clock
        if (is_needed and not self._has_manual_clocks) or step.action == "wait" or step.slow:
            self._continue_from(with_time(self))

    def _leave_clocks_to_caller(self) -> None:
        """Replay the steps with clocks that stand still, since the caller sets them by hand."""
        self._has_manual_clocks = True
        if self._state().is_timed:
            self._continue_from(without_time(self))

    def _continue_from(self, start: "Stepper") -> None:
        """Take the steps so far on another stepper, and adopt its run if they are all possible."""
        start._may_start_time = False
        with suppress(LabError):
            for text in self.trace.steps:
                start.step(text)
            self.subject, self.machine, self.moment = start.subject, start.machine, start.moment

    @classmethod
    def replay(cls, trace: Trace | str | Path, source: Any = None) -> "Stepper":
        """Take all steps of a trace, or of a trace file.

        Args:
            trace: The trace or its path.
            source: A protocol to use instead of the trace's own, such as a corrected version. It is
                required for a file that names ``file.py:Class``, so that opening a trace never
                runs code by itself.

        Raises:
            LabError: The file is not a trace, or one of its steps is not possible.
        """
        if not isinstance(trace, Trace):
            path = trace
            trace = Trace.read(trace)
            if source is None and ":" in trace.subject.name:
                raise LabError(
                    f"{path} is a trace of {trace.subject.name}; to run that code, "
                    "name it as the protocol"
                )
        subject = trace.subject
        stepper = cls(
            source or subject.source,
            subject.nodes,
            subject.options,
            mutant=subject.mutant,
            slow_disks=subject.slow_disks,
            recorded=subject.recorded,
        )
        stepper._may_start_time = False
        if stepper.subject != (settings := evolve(subject, source=stepper.subject.source)):
            stepper._begin(settings)
        advice = ""
        if source is not None:
            advice = "; if the protocol was changed, search it again for a new trace"
        with guarded(stepper.machine):
            for index, step in enumerate(trace.steps):
                try:
                    stepper.step(step)
                except LabError as error:
                    raise trace.error(index, f"{error}{advice}") from error
        return stepper

    # Steps.

    def step(self, text: str) -> None:
        """Take one step, written as in a trace; ``enabled`` lists the possible steps."""
        self._start_time_if_needed(text)
        with guarded(self.machine):
            state, step, note = self.machine.apply(self.moment.state, text)
        self.moment = Moment(state, self.moment, step, note, self.moment.depth + 1)
        self._start_time_if_needed()

    def deliver(self, source: int, target: int, position: int = 1) -> None:
        """Deliver one message of a link, by default the oldest."""
        self._take("deliver", source, target, position)

    def drop(self, source: int, target: int, position: int = 1) -> None:
        """Drop one message in flight between two nodes."""
        self._take("drop", source, target, position)

    def duplicate(self, source: int, target: int, position: int = 1) -> None:
        """Duplicate a message in flight; the copy is queued last between the same two nodes."""
        self._take("duplicate", source, target, position)

    def timeout(self, node: int, timer: str) -> None:
        """Let a timer expire. If the protocol reads its clock, time advances to that moment."""
        self._take("timeout", node, timer)

    def sync(self, node: int) -> None:
        """Finish a node's oldest unfinished write."""
        self._take("sync", node)

    def crash(self, node: int) -> None:
        """Crash a node. It loses its memory, timers, unfinished writes and messages to itself."""
        self._take("crash", node)

    def restart(self, node: int) -> None:
        """Start a node from its disk; if it is running, it crashes first."""
        self._take("restart", node)

    def partition(self, *groups: Collection[int]) -> None:
        """Block the links between groups of nodes, or between one group and all other nodes.

        Earlier partitions remain. Messages on a blocked link stay in flight until ``heal``, unless
        they are dropped.
        """
        if not all(isinstance(group, Collection) for group in groups):
            raise LabError("a partition takes groups of nodes, as in partition([1, 2], [3])")
        self._take("partition", *(",".join(map(str, sorted(group))) for group in groups))

    def heal(self) -> None:
        """End all partitions."""
        self._take("heal")

    def read(self, node: int, *, key: int = 0) -> int:
        """Send a client's read to a node, and return the ID of the request."""
        return self._request(Step("read", (node,), key))

    def write(self, node: int, value: int, *, key: int = 0) -> int:
        """Send a client's write to a node, and return the ID of the request."""
        return self._request(Step("write", (node, value), key))

    def cas(self, node: int, expected: int | None, value: int, *, key: int = 0) -> int:
        """Send a client's compare-and-set to a node, and return the ID of the request."""
        return self._request(Step("cas", (node, expected, value), key))

    def stabilize(
        self, among: Collection[int] | None = None, until: Callable[[], object] = lambda: False
    ) -> None:
        """Finish writes and deliver messages, oldest first, until none remain.

        No timer expires. Messages to a node that is down, or across a partition, stay in flight.

        Args:
            among: Only these nodes take part, as in a partition.
            until: Stop as soon as this returns true.
        """
        start = self.moment
        for node in among or ():
            self._require_protocol().process(start.state, node)
        members = self._require_protocol().driver.ids if among is None else among
        with guarded(self.machine):
            for _ in range(STABILIZE_STEPS_MAX):
                state = self._state()
                writers = (
                    process.id
                    for process in state.processes
                    if process.writes and process.id in members
                )
                among_members = (
                    message
                    for message in state.messages
                    if message.source in members and message.target in members
                )
                if until():
                    return
                if writer := next(writers, None):
                    self.sync(writer)
                elif message := next(filter(state.can_deliver, among_members), None):
                    self.deliver(message.source, message.target)
                else:
                    return
        self.moment = start
        raise LabError(f"the nodes are still busy after {STABILIZE_STEPS_MAX:,} steps")

    def drop_all(self) -> None:
        """Lose every message in flight."""
        for message in self.messages:
            self.drop(message.source, message.target)

    # Going back.

    def back(self, steps: int = 1) -> None:
        """Undo the last steps."""
        if not 0 <= steps <= self.moment.depth:
            raise LabError(f"cannot go back {steps} steps: {self.moment.depth} were taken")
        self.moment = self.moment.path()[-1 - steps]

    def branch(self) -> "Stepper":
        """Return an independent stepper in the same state, with the same past."""
        return copy.copy(self)

    def shrink(self, *, steps_max: int = 20_000) -> "Stepper":
        """Return a new stepper that violates the same invariant, without the needless steps.

        Args:
            steps_max: The number of steps to try in all, after which the best result is returned.

        Raises:
            LabError: There is no violation.
        """
        if self.violation is None:
            raise LabError("the steps violate nothing, so there is nothing to shrink")
        return self.replay(shrink_trace(self.trace, steps_max, lambda: False))

    # Inspection.

    def enabled(self, *, in_order: bool = False) -> list[str]:
        """List the steps that are possible now.

        If time advances, ``in_order`` leaves out the timeouts before which another timer is due.
        """
        return list(self.machine.enabled(self.moment.state, in_order))

    def node(self, node: int) -> Any:
        """Return a running node's object. Do not modify it, since earlier states share it."""
        instance = self._require_protocol().process(self._state(), node).node
        if instance is None:
            raise LabError(f"node {node} is down")
        return instance

    def status(self, node: int) -> Status:
        """Return a node's role, term and log. For a node that is down, they come from its disk."""
        process = self._require_protocol().process(self._state(), node)
        if process.node is not None:
            return process.node.status()
        _, output = self._require_protocol().driver.apply(process, ("restart",))
        return evolve(output.status, role="down")

    @property
    def is_protocol(self) -> bool:
        """True for a protocol of nodes, False for a plain model."""
        return isinstance(self.machine, GroupMachine)

    @property
    def state(self) -> Any:
        """The current state of a plain model."""
        if self.is_protocol:
            raise LabError(f"{self.subject.name} is a protocol; use node, status and messages")
        return self.moment.state.value

    @property
    def messages(self) -> tuple[Message, ...]:
        """The messages in flight, oldest first, each with ``source``, ``target`` and ``body``."""
        return self._state().messages

    @property
    def replies(self) -> dict[int, Any]:
        """The value of each reply that a client has got, by the ID of its request."""
        return {
            request.id: value
            for kind, request, value in self._state().observer.history
            if kind == "ok"
        }

    @property
    def violation(self) -> Violation | None:
        """The first violation so far, with the number of its step."""
        if self.moment.state.violation is None:
            return None
        first = next(moment for moment in self.moment.path() if moment.state.violation)
        violation: Violation = first.state.violation
        return evolve(violation, step=first.depth)

    @property
    def trace(self) -> Trace:
        """The steps so far, as a ``Trace``, which can be saved as a file or as a pytest test."""
        return Trace(self.subject, tuple(moment.step for moment in self.moment.path()[1:]))

    def check(self) -> None:
        """Raise ``InvariantViolation``, which is an AssertionError, if there is a violation."""
        if violation := self.violation:
            error = InvariantViolation(violation)
            error.args = (
                f"step {violation.step} violates {violation.invariant}: {violation.text}",
            )
            raise error

    def show(self) -> str:
        """Return a text that describes each node, with its log and unfinished writes.

        In a log, a ``|`` follows the committed entries.
        """
        if isinstance(self.machine, ModelMachine):
            return show(self.state)
        lines = []
        for process in self._state().processes:
            status = self.status(process.id)
            words = [f"node/{process.id}", status.role or "up"]
            if status.term:
                words.append(f"term {status.term}")
            if process.is_timed:
                words.append(f"clock {process.now_s:.6g}")
            if status.last_index:
                log = [entry if isinstance(entry, str) else show(entry) for entry in status.log]
                log.insert(max(0, status.committed - status.compacted), "|")
                snapshot = [f"({status.compacted} compacted)"] if status.compacted else []
                words += ["log", *snapshot, *log]
            lines.append(" ".join(words))
            if process.writes:
                lines.append(f"  not yet durable: {show_records(unfinished_records(process))}")
        return "\n".join(lines)

    def _require_protocol(self) -> GroupMachine:
        if isinstance(self.machine, ModelMachine):
            raise LabError(f"{self.subject.name} is a plain model; use enabled, step and state")
        return self.machine

    def _state(self) -> GroupState:
        self._require_protocol()
        state: GroupState = self.moment.state
        return state

    def _take(self, action: str, *arguments: int | str) -> None:
        self._require_protocol()
        self.step(str(Step(action, arguments)))

    def _request(self, step: Step) -> int:
        request_id = next_request_id(self._state())
        self.step(str(step))
        return request_id


def with_slow_disks(start: Stepper) -> Stepper:
    """Return a new stepper for the protocol of ``start``, in its initial state, with slow disks.

    On a slow disk, a write stays unfinished until a ``sync`` step.
    """
    driver = start._require_protocol().driver.with_slow_disks()
    return _restarted(start, driver, evolve(start.subject, slow_disks=True))


def with_time(start: Stepper) -> Stepper:
    """Return a new stepper for the protocol of ``start``, in which timeouts advance the clocks."""
    subject = evolve(start.subject, is_timed=True)
    driver: Any = start._require_protocol().driver
    if issubclass(driver.node_class, RaftTimers):
        driver = subject.load()
    return _restarted(start, driver, subject)


def without_time(start: Stepper) -> Stepper:
    """Return a new stepper for the protocol of ``start``, whose clocks never advance."""
    stepper = start.branch()
    stepper.subject, stepper.machine, stepper.moment = start._untimed_start
    stepper._may_start_time = False
    return stepper


def _restarted(start: Stepper, driver: Driver, subject: Subject) -> Stepper:
    stepper = start.branch()
    stepper.subject = subject
    stepper.machine = GroupMachine(driver, subject)
    with guarded(stepper.machine):
        stepper.moment = Moment(stepper.machine.initial())
    return stepper
