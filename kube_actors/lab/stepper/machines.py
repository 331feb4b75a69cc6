"""The states of a protocol or model that is run step by step, and how a step changes them."""

from collections.abc import Hashable, Iterable, Iterator
from itertools import permutations, product
from typing import Any

from attrs import Factory, evolve, frozen

from kube_actors._base.invariants import Violation
from kube_actors.consensus import (
    USER_ERRORS,
    LabError,
    Request,
    describe_error,
    is_lost_in_crash,
    message_fates,
    surviving_counts,
)
from kube_actors.lab.models import Model
from kube_actors.lab.stepper.disk_notes import describe_disk_change
from kube_actors.lab.stepper.steps import Step, parse_step
from kube_actors.lab.untimed import (
    Advance,
    Driver,
    Input,
    Observer,
    Process,
    Subject,
    advances,
    check_invariants,
    clocks_after,
    may_drift,
    request_of,
    show,
)
from kube_actors.simulation.protocol import message_kind


@frozen(eq=False)
class Message:
    """A message in flight."""

    source: int
    target: int
    body: Any

    @property
    def kind(self) -> str:
        """The message's kind: the leading string of a tuple, a dict's ``type``, or the class."""
        return message_kind(self.body)

    def __str__(self) -> str:
        route = f"(source={self.source}, target={self.target}, "
        return f"{self.source} → {self.target} {show(self.body).replace(route, '(', 1)}"


@frozen(eq=False)
class GroupState:
    """All nodes, the messages in flight in the order sent, and what the checkers have seen.

    Attributes:
        cut: The source and the target of each link that a partition blocks.
        lost: The local messages (from a node to itself) that crashes have lost. Scripts written for
            earlier releases drop them explicitly, and count them in the positions of later
            messages.
        breaks_rules: A step so far has lost, duplicated or reordered a local message, or has let
            time pass beyond a timer.
    """

    processes: tuple[Process, ...]
    messages: tuple[Message, ...] = ()
    observer: Observer = Factory(Observer)
    cut: frozenset[tuple[int, int]] = frozenset()
    lost: tuple[Message, ...] = ()
    breaks_rules: bool = False

    @property
    def violation(self) -> Violation | None:
        """The first violation on the path to this state."""
        return self.observer.violation

    @property
    def is_timed(self) -> bool:
        """True if timeouts advance the clocks."""
        return self.processes[0].is_timed

    def can_deliver(self, message: Message) -> bool:
        """Check that a message's target is running, and that no partition is in the way."""
        is_up = self.processes[message.target - 1].node is not None
        return is_up and (message.source, message.target) not in self.cut

    def positions(self) -> Iterator[tuple[Message, int]]:
        """Yield each message in flight with its position on its link, counted from 1."""
        counts: dict[tuple[int, int], int] = {}
        for message in self.messages:
            link = message.source, message.target
            counts[link] = counts.get(link, 0) + 1
            yield message, counts[link]


class GroupMachine:
    """Applies steps, such as deliveries and crashes, to the joint state of a protocol's nodes."""

    def __init__(self, driver: Driver, subject: Subject) -> None:
        self.driver = driver
        self._recorded = subject.recorded
        self._is_timed = subject.is_timed
        self._drifts = may_drift(driver.node_class)
        self._has_local_messages = subject.has_local_messages

    def initial(self) -> GroupState:
        """Return the initial state, in which all nodes have started.

        When a recorded simulation is replayed, the nodes begin down instead.
        """
        state = GroupState(
            tuple(Process(node, is_timed=self._is_timed) for node in self.driver.ids)
        )
        if self._recorded:
            return state
        for node in self.driver.ids:
            is_last = node == self.driver.ids[-1]
            state = self._handle(
                state, Step("restart", (node,)), node, ("restart",), checks=is_last
            )
        return state

    def enabled(self, state: GroupState, in_order: bool) -> Iterator[str]:
        """Yield the possible steps; a client's write uses its request ID as the value."""
        for message, position in state.positions():
            for action in message_fates(message.source, message.target, is_oldest=position == 1):
                if action != "deliver" or state.can_deliver(message):
                    yield str(Step(action, (message.source, message.target, position)))
        for process in state.processes:
            if process.node is not None:
                yield from map(str, self._timeouts(state, process, in_order))
                if process.writes:
                    yield f"sync {process.id}"
                if "read" in process.node.functions:
                    yield f"read {process.id}"
                if "write" in process.node.functions:
                    yield f"write {process.id} {next_request_id(state)}"
                for kept in surviving_counts(len(process.writes)):
                    yield f"power-loss {process.id} {kept}" if kept else f"crash {process.id}"
            yield f"restart {process.id}"
        if state.cut:
            yield "heal"

    def apply(self, state: GroupState, text: str) -> tuple[GroupState, str, str]:
        """Apply a step; return the new state, the step's text for a trace, and a description."""
        step = parse_step(text)
        arguments: tuple[Any, ...] = step.arguments
        note = str(evolve(step, id=None, clock=None, draws=None))
        if step.action in ("deliver", "drop", "duplicate"):
            message = self._find(state, *arguments)
            note = f"{step.action} {message}"
            if self._breaks_rules(state, step.action, message):
                note += " (only by hand: this never happens to a message to oneself)"
        after = self.successor(state, step)
        if advance := self._advance_of(state, step):
            clocks, is_possible = clocks_after(state.processes, advance, self._drifts)
            if not is_possible:
                note += " (only by hand: another timer is due first, or the clocks do not drift)"
            note += f"  [clocks: {', '.join(f'{clock_s:.6g}' for clock_s in clocks)}]"
        if step.node:
            processes = (self.process(each, step.node) for each in (state, after))
            note += describe_disk_change(step.action, *processes)
        return after, str(step), note

    def successor(self, state: GroupState, step: Step) -> GroupState:
        """Return the state after a step. Raises LabError if the step is not possible."""
        arguments: tuple[Any, ...] = step.arguments
        if advance := self._advance_of(state, step):
            clocks, is_possible = clocks_after(state.processes, advance, self._drifts)
            processes = tuple(evolve(each, now_s=clocks[each.id - 1]) for each in state.processes)
            breaks_rules = state.breaks_rules or not is_possible
            state = evolve(state, processes=processes, breaks_rules=breaks_rules)
        elif step.slow or step.action == "wait":
            raise LabError("this step does not advance time, so it cannot wait or have slow clocks")
        match step.action:
            case "wait":
                return state
            case "deliver" | "drop" | "duplicate":
                return self._transmit(state, step, self._find(state, *arguments))
            case "partition":
                return self._partition(state, [[*map(int, word.split(","))] for word in arguments])
            case "heal":
                return evolve(state, cut=frozenset())
            case "lose-records":
                return self._lose_records(state, *arguments)
            case "power-loss":
                node, kept = arguments
                unfinished = len(self.process(state, node).writes)
                if kept not in surviving_counts(unfinished):
                    raise LabError(f"node {node} has {unfinished} unfinished writes")
                return self._handle(state, step, node, ("crash", kept))
        return self._handle(state, step, arguments[0], self._input(state, step))

    def process(self, state: GroupState, node: int) -> Process:
        """Return a node's state with its timers and disk. Raises LabError for an unknown node."""
        if node not in self.driver.ids:
            raise LabError(f"there is no node {node}; the nodes are 1 to {len(self.driver.ids)}")
        return state.processes[node - 1]

    def _timeouts(self, state: GroupState, process: Process, in_order: bool) -> Iterator[Step]:
        """Yield a node's timeouts, and its waits that may come next if time advances.

        ``in_order`` leaves out the timeouts before which another timer is due.
        """
        if not state.is_timed:
            yield from (Step("timeout", (process.id, name)) for name in process.timers)
            return
        for advance in advances(process):
            is_next = clocks_after(state.processes, advance, self._drifts)[1]
            if is_next or not (in_order or advance.timer is None):
                yield step_of(advance)

    def _advance_of(self, state: GroupState, step: Step) -> Advance | None:
        """Return how a step advances time, if it does. ``clock=`` sets only one node's clock."""
        if not state.is_timed or step.action not in ("timeout", "wait") or step.clock is not None:
            return None
        arguments: tuple[Any, ...] = step.arguments
        process, *_ = (self.process(state, node) for node in (arguments[0], *step.slow))
        if step.action == "wait":
            if arguments[1] < process.now_s - 1e-9:
                raise LabError(f"the clock of node {process.id} already reads {process.now_s:.6g}")
            return Advance(process.id, arguments[1], None, step.slow)
        # For a timer that is not set, ``_input`` raises an error.
        deadlines_s = dict(zip(process.timers, process.deadlines_s, strict=True))
        return Advance(process.id, deadlines_s.get(arguments[1], 0.0), arguments[1], step.slow)

    def _transmit(self, state: GroupState, step: Step, message: Message) -> GroupState:
        """Return the state after a message in flight is duplicated, dropped or delivered."""
        if message in state.lost:
            if step.action != "drop":
                raise LabError(f"the crash of node {message.source} has lost its message to itself")
            return evolve(state, lost=tuple(each for each in state.lost if each is not message))
        if self._breaks_rules(state, step.action, message):
            state = evolve(state, breaks_rules=True)
        if step.action == "duplicate":
            return evolve(state, messages=(*state.messages, evolve(message)))
        index = state.messages.index(message)
        state = evolve(state, messages=state.messages[:index] + state.messages[index + 1 :])
        if step.action == "drop":
            return state
        if (message.source, message.target) in state.cut:
            raise LabError(
                f"a partition separates nodes {message.source} and {message.target}; heal it first"
            )
        return self._handle(state, step, message.target, ("message", message.source, message.body))

    def _breaks_rules(self, state: GroupState, action: str, message: Message) -> bool:
        """Return True if a step drops, duplicates or reorders a node's message to itself.

        The stepper accepts such a step, but does not list it among the possible steps.
        """
        source, target = message.source, message.target
        if message in state.lost or action in message_fates(source, target, is_oldest=False):
            return False
        is_oldest = _on_link(state.messages, source, target)[0] is message
        return action not in message_fates(source, target, is_oldest=is_oldest)

    def _partition(self, state: GroupState, groups: list[list[int]]) -> GroupState:
        named = [self.process(state, node).id for group in groups for node in group]
        if len(groups) == 1:
            groups.append([node for node in self.driver.ids if node not in named])
        if len(set(named)) < len(named) or not groups[1]:
            raise LabError("a partition needs two sides, and no node can be named twice")
        cut = {link for sides in permutations(groups, 2) for link in product(sides[0], sides[1])}
        return evolve(state, cut=state.cut | cut)

    def _find(self, state: GroupState, source: int, target: int, position: int) -> Message:
        """Return the message at a position on a link, counted from 1. Raises LabError."""
        self.process(state, source)
        self.process(state, target)
        link = in_flight = _on_link(state.messages, source, target)
        if position > len(link):
            link = _on_link(state.lost, source, target) + link
        if not 1 <= position <= len(link):
            raise LabError(
                f"there is no message at position {position} from {source} to {target}: "
                f"{len(in_flight)} in flight"
            )
        return link[position - 1]

    def _lose_records(self, state: GroupState, node: int, count: int) -> GroupState:
        process = self.process(state, node)
        if process.node is not None or not 0 <= count <= len(process.disk):
            raise LabError(f"node {node} must be down, and has {len(process.disk)} records to lose")
        return _with_process(state, evolve(process, disk=process.disk[: len(process.disk) - count]))

    def _input(self, state: GroupState, step: Step) -> Input:
        """Convert a step, such as a timeout or a request, to the input for its node's handler.

        Raises LabError if the step is impossible. Whether the node is down is checked later, by
        ``_handle``.
        """
        arguments: tuple[Any, ...] = step.arguments
        process = self.process(state, arguments[0])
        if step.action in ("crash", "restart") or process.node is None:
            return (step.action,)
        if step.action == "sync":
            if not process.writes:
                raise LabError(f"node {process.id} has no unfinished write")
            return ("sync",)
        if step.action == "membership":
            return ("membership", *arguments[1:])
        if step.action == "timeout":
            if arguments[1] not in process.timers:
                names = ", ".join(process.timers) or "none"
                raise LabError(f"node {process.id} has no timer {arguments[1]!r}; it has {names}")
            return ("timer", arguments[1])
        if step.action not in process.node.functions:
            raise LabError(f"the protocol takes only {', '.join(process.node.functions)}")
        request_id = next_request_id(state) if step.id is None else step.id
        if any(request.id == request_id for _, request, _ in state.observer.history):
            raise LabError(f"there is already a request with the ID {request_id}")
        value = None if step.action == "read" else arguments[-1]
        expected = arguments[1] if step.action == "cas" else None
        return ("request", Request(request_id, step.action, value, step.key, expected))

    def _handle(
        self, state: GroupState, step: Step, node: int, node_input: Input, *, checks: bool = True
    ) -> GroupState:
        """Return the state after a node handles an input, with its new messages in flight.

        ``checks=False`` skips the protocol's invariants, for use while the nodes first start.
        """
        process = self.process(state, node)
        if process.node is None and node_input[0] != "restart":
            raise LabError(f"node {node} is down; restart it first")
        if step.clock is not None:
            process = evolve(process, now_s=step.clock)
        process, output = self.driver.apply(process, node_input, step.draws)
        processes = _with_process(state, process).processes
        observer = state.observer.after(node, request_of(node_input), output)
        if observer.violation is None and checks:
            running = [peer.node for peer in processes if peer.node is not None]
            violation = check_invariants(self.driver.node_class.invariants, running)
            observer = evolve(observer, violation=violation)
        if process.is_timed and observer.violation and not state.violation:
            observer = evolve(observer, violation=evolve(observer.violation, time_s=process.now_s))
        if self._has_local_messages and (node_input[0] == "restart" or process.node is None):
            state = _without_lost_messages(state, node)
        messages = (*state.messages, *(Message(node, *send) for send in output.sends))
        return GroupState(processes, messages, observer, state.cut, state.lost, state.breaks_rules)


def step_of(advance: Advance) -> Step:
    """Return the ``timeout`` or ``wait`` step that advances time in the given way."""
    if advance.timer is None:
        return Step("wait", (advance.node, advance.until_s), slow=advance.slow)
    return Step("timeout", (advance.node, advance.timer), slow=advance.slow)


def _on_link(messages: Iterable[Message], source: int, target: int) -> list[Message]:
    return [each for each in messages if each.source == source and each.target == target]


def _without_lost_messages(state: GroupState, node: int) -> GroupState:
    """Return the state without the messages that a node's crash loses."""
    lost = [each for each in state.messages if is_lost_in_crash(node, each.source, each.target)]
    remaining = tuple(each for each in state.messages if each not in lost)
    return evolve(state, messages=remaining, lost=(*state.lost, *lost))


def _with_process(state: GroupState, process: Process) -> GroupState:
    processes = tuple(process if other.id == process.id else other for other in state.processes)
    return evolve(state, processes=processes)


def next_request_id(state: GroupState) -> int:
    """Return the next unused request ID: one more than the highest so far."""
    return 1 + max((request.id for _, request, _ in state.observer.history), default=0)


@frozen(eq=False)
class ModelState:
    """The state of a plain model, and the first violation on the path to that state."""

    value: Hashable
    violation: Violation | None


class ModelMachine:
    """Applies steps to the states of a plain model. A step is the text of its label."""

    def __init__(self, model: Model) -> None:
        self.model = model

    def initial(self) -> ModelState:
        """Return the model's first state."""
        try:
            value = self.model.initial()
        except USER_ERRORS as error:
            raise LabError(describe_error(error)) from error
        return ModelState(value, check_invariants(self.model.invariants, value))

    def enabled(self, state: ModelState, in_order: bool) -> Iterator[str]:
        """Yield the possible steps, in the model's order."""
        return iter(self._successors(state))

    def apply(self, state: ModelState, text: str) -> tuple[ModelState, str, str]:
        """Apply a step; return the new state, the step's text for a trace, and a description."""
        successors = self._successors(state)
        if text not in successors:
            possible = "; ".join(successors) or "none"
            raise LabError(f"the step {text!r} is not possible here; possible steps: {possible}")
        value = successors[text]
        violation = state.violation or check_invariants(self.model.invariants, value)
        return ModelState(value, violation), text, text

    def _successors(self, state: ModelState) -> dict[str, Hashable]:
        """Map the text of each possible step to the state that it leads to. Raises LabError."""
        successors: dict[str, Hashable] = {}
        try:
            for label, value in self.model.steps(state.value):
                words = label if isinstance(label, tuple) else (label,)
                text = " ".join(word if isinstance(word, str) else show(word) for word in words)
                # Steps with equal labels are told apart by a number.
                if text in successors:
                    text += f" #{len(successors) + 1}"
                successors[text] = value
        except USER_ERRORS as error:
            raise LabError(describe_error(error)) from error
        return successors


def load_machine(subject: Subject) -> GroupMachine | ModelMachine:
    """Load a protocol or a model. Raises LabError."""
    loaded = subject.load()
    if isinstance(loaded, Model):
        return ModelMachine(loaded)
    return GroupMachine(loaded, subject)
