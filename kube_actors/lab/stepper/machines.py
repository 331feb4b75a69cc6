"""The states that the stepper moves between, for a protocol and for a plain model."""

from collections.abc import Hashable, Iterator
from itertools import permutations, product
from typing import Any

from attrs import Factory, evolve, frozen

from kube_actors.consensus import USER_ERRORS, LabError, Request, describe_error
from kube_actors.invariants import Violation
from kube_actors.lab.models import Model
from kube_actors.lab.stepper.steps import Step, parse_step
from kube_actors.lab.untimed import (
    Driver,
    Input,
    Observer,
    Process,
    Subject,
    check_invariants,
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
        """A short name: the leading string of a tuple, the ``type`` of a dict, or the class."""
        return message_kind(self.body)

    def __str__(self) -> str:
        route = f"(source={self.source}, target={self.target}, "
        return f"{self.source} → {self.target} {show(self.body).replace(route, '(', 1)}"


@frozen(eq=False)
class GroupState:
    """All nodes, the messages in flight in the order sent, and what the checkers have seen.

    ``cut`` holds the source and the target of each link that a partition blocks.
    """

    processes: tuple[Process, ...]
    messages: tuple[Message, ...] = ()
    observer: Observer = Factory(Observer)
    cut: frozenset[tuple[int, int]] = frozenset()

    @property
    def violation(self) -> Violation | None:
        """The first violation on the way to this state."""
        return self.observer.violation

    def can_deliver(self, message: Message) -> bool:
        """Check that a message's target is running, and that no partition is in the way."""
        is_up = self.processes[message.target - 1].node is not None
        return is_up and (message.source, message.target) not in self.cut

    def positions(self) -> Iterator[tuple[Message, int]]:
        """Yield each message with its position on its link, counted from 1."""
        counts: dict[tuple[int, int], int] = {}
        for message in self.messages:
            link = message.source, message.target
            counts[link] = counts.get(link, 0) + 1
            yield message, counts[link]


class GroupMachine:
    """Applies steps to the states of a protocol."""

    def __init__(self, driver: Driver, recorded: bool) -> None:
        self.driver = driver
        self._recorded = recorded

    def initial(self) -> GroupState:
        """Return the first state: all nodes started, or all down when replaying a seeded run."""
        state = GroupState(tuple(Process(node) for node in self.driver.ids))
        if self._recorded:
            return state
        for node in self.driver.ids:
            is_last = node == self.driver.ids[-1]
            state = self._handle(
                state, Step("restart", (node,)), node, ("restart",), checks=is_last
            )
        return state

    def enabled(self, state: GroupState) -> Iterator[str]:
        """Yield the possible steps; a client's write uses its request ID as the value."""
        for message, position in state.positions():
            actions = ["deliver"] if state.can_deliver(message) else []
            for action in (*actions, "drop", "duplicate"):
                yield str(Step(action, (message.source, message.target, position)))
        for process in state.processes:
            if process.node is not None:
                yield from (str(Step("timeout", (process.id, name))) for name in process.timers)
                if process.writes:
                    yield f"sync {process.id}"
                if "read" in process.node.functions:
                    yield f"read {process.id}"
                if "write" in process.node.functions:
                    yield f"write {process.id} {next_request_id(state)}"
                yield f"crash {process.id}"
            yield f"restart {process.id}"
        if state.cut:
            yield "heal"

    def apply(self, state: GroupState, text: str) -> tuple[GroupState, str, str]:
        """Return the state after a step, the step as a trace spells it, and its description."""
        step = parse_step(text)
        arguments: tuple[Any, ...] = step.arguments
        note = str(evolve(step, id=None, clock=None, draws=None))
        if step.action in ("deliver", "drop", "duplicate"):
            note = f"{step.action} {self._find(state, *arguments)}"
        return self.successor(state, step), str(step), note

    def successor(self, state: GroupState, step: Step) -> GroupState:
        """Return the state after a step. Raises LabError if the step is not possible."""
        arguments: tuple[Any, ...] = step.arguments
        match step.action:
            case "deliver" | "drop" | "duplicate":
                return self._transmit(state, step, self._find(state, *arguments))
            case "partition":
                return self._partition(state, [[*map(int, word.split(","))] for word in arguments])
            case "heal":
                return evolve(state, cut=frozenset())
            case "lose-records":
                return self._lose_records(state, *arguments)
            case "power-loss":
                state = self._persist(state, *arguments)
                return self._handle(state, step, arguments[0], ("crash",))
        return self._handle(state, step, arguments[0], self._input(state, step))

    def process(self, state: GroupState, node: int) -> Process:
        """Return the process of a node. Raises LabError if there is no such node."""
        if node not in self.driver.ids:
            raise LabError(f"there is no node {node}; the nodes are 1 to {len(self.driver.ids)}")
        return state.processes[node - 1]

    def _transmit(self, state: GroupState, step: Step, message: Message) -> GroupState:
        """Return the state after a message in flight is duplicated, dropped or delivered."""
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
        link = [
            message
            for message in state.messages
            if message.source == source and message.target == target
        ]
        if not 1 <= position <= len(link):
            raise LabError(
                f"there is no message at position {position} from {source} to {target}: "
                f"{len(link)} in flight"
            )
        return link[position - 1]

    def _lose_records(self, state: GroupState, node: int, count: int) -> GroupState:
        process = self.process(state, node)
        if process.node is not None or not 0 <= count <= len(process.disk):
            raise LabError(f"node {node} must be down, and has {len(process.disk)} records to lose")
        return _with_process(state, evolve(process, disk=process.disk[: len(process.disk) - count]))

    def _persist(self, state: GroupState, node: int, count: int) -> GroupState:
        """Put a node's oldest unfinished writes on its disk, without telling the node."""
        process = self.process(state, node)
        if not 0 <= count <= len(process.writes):
            raise LabError(f"node {node} has {len(process.writes)} unfinished writes")
        records = tuple(record for record, _ in process.writes[:count])
        return _with_process(state, evolve(process, disk=process.disk + records))

    def _input(self, state: GroupState, step: Step) -> Input:
        """Convert a step to the driver's input for its node. Raises LabError if it is impossible.

        A node that is down is left for ``_handle`` to reject.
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
        sent = [Message(node, target, body) for target, body in output.sends]
        return GroupState(processes, (*state.messages, *sent), observer, state.cut)


def _with_process(state: GroupState, process: Process) -> GroupState:
    processes = tuple(process if other.id == process.id else other for other in state.processes)
    return evolve(state, processes=processes)


def next_request_id(state: GroupState) -> int:
    """Return the lowest ID above those of all requests so far."""
    return 1 + max((request.id for _, request, _ in state.observer.history), default=0)


@frozen(eq=False)
class ModelState:
    """The state of a plain model, and the first violation on the way to it."""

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

    def enabled(self, state: ModelState) -> Iterator[str]:
        """Yield the possible steps, in the model's order."""
        return iter(self._successors(state))

    def apply(self, state: ModelState, text: str) -> tuple[ModelState, str, str]:
        """Return the state after a step, the step as a trace spells it, and its description."""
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
    return GroupMachine(loaded, subject.recorded)
