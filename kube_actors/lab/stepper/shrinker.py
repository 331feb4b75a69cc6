"""Shrinks a trace that leads to a violation, by delta debugging.

Removing a step changes the positions, and often the contents, of later messages. So the shrinker
identifies a delivered message by the step that sent it, and a synced write by the step that began
it. A step whose cause is gone is skipped, which removes a request together with all that follows
from it.
"""

import re
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import count
from typing import Any, Final

from attrs import evolve, frozen

from kube_actors._base.invariants import Violation
from kube_actors.checkers import coarse_sizes, remove_chunks
from kube_actors.consensus import LabError
from kube_actors.lab.stepper.guard import guarded
from kube_actors.lab.stepper.machines import GroupMachine, Message, ModelMachine, load_machine
from kube_actors.lab.stepper.recorded_timing import RecordedTiming
from kube_actors.lab.stepper.steps import REQUESTS, Step, parse_step
from kube_actors.lab.stepper.trace import Trace
from kube_actors.lab.untimed import RaftTimers, Subject, mentions_clock

_ROUTINE: Final = (*REQUESTS, "timeout", "wait", "deliver", "duplicate", "sync")
_PAIRS_UP_TO: Final = 40
_TAG_LINK: Final = 1
_TAG_KIND: Final = 2
"""Positions in a message's tag, which is (action, link, kind, ordinal)."""


@frozen
class _Action:
    """A step of a trace, in a form that stays valid when the shrinker removes other steps.

    Attributes:
        id: Identifies the action across all candidate traces.
        step: The step; a plain model's step has its text as the action.
        cause: Identifies the earlier step that sent this step's message or began its write. With
            None, the step is replayed as it is written.
    """

    id: Hashable
    step: Step
    cause: Any = None


@frozen
class _Checkpoint:
    """The state after one replayed step, with tags for its messages and unfinished writes.

    A tag identifies the step that sent the message or began the write.
    """

    state: Any
    action: _Action
    messages: tuple[Any, ...]
    writes: Mapping[int, tuple[Any, ...]]


class _BudgetSpentError(Exception):
    """Raised when the shrinker runs out of steps or time; the best trace so far is kept."""


def shrink_trace(trace: Trace, steps_max: int, expired: Callable[[], bool]) -> Trace:
    """Return a shrunk trace with the same violation, or ``trace`` itself if it has no violation."""
    machine = load_machine(trace.subject)
    shrinker = _Shrinker(trace.subject, machine, steps_max, expired)
    with guarded(machine), suppress(_BudgetSpentError):
        shrinker.run(trace.steps)
    return shrinker.result() or trace


class _Shrinker:
    def __init__(
        self,
        subject: Subject,
        machine: GroupMachine | ModelMachine,
        steps_max: int,
        expired: Callable[[], bool],
    ) -> None:
        self._subject = subject
        self._machine = machine
        self._steps_left = steps_max
        self._expired = expired
        self._best: list[_Checkpoint] = []
        self._best_tags: set[Any] = set()
        self._ids = count()
        self._timing: RecordedTiming | None = None

    def result(self) -> Trace | None:
        is_model = isinstance(self._machine, ModelMachine)
        steps = tuple(
            action.step.action if is_model else str(action.step) for action in self._actions()
        )
        return Trace(self._subject, steps) if self._best else None

    def run(self, texts: Sequence[str]) -> None:
        """Replay the steps, then remove ever smaller chunks until a whole pass removes nothing.

        The shortest failing path is kept in ``_best``, which stays empty if the steps do not fail.
        """
        is_model = isinstance(self._machine, ModelMachine)
        steps = [Step(text, ()) if is_model else parse_step(text) for text in texts]
        actions = [_Action(next(self._ids), step) for step in steps]
        if not self._attempt(self._machine, [], actions):
            return
        if self._subject.recorded and isinstance(self._machine, GroupMachine):
            driver = self._machine.driver
            if driver.read_clock or mentions_clock(driver.node_class):
                steps_taken = zip(self._actions(), self._best, strict=False)
                run = [(action.id, action.step, before.state) for action, before in steps_taken]
                self._timing = RecordedTiming(run)
        size = None
        while size != len(self._best):
            size = len(self._best)
            self._remove_chunks(REQUESTS, finest=4)
            self._remove_chunks(("drop", "partition", "heal"), finest=1)
            self._simplify_subject()
            for finest in (4, 16, size):
                for kinds in (REQUESTS, ("timeout", "wait"), _ROUTINE):
                    self._remove_chunks(kinds, finest)
            self._remove_chunks((), size)
            is_stuck = size == len(self._best)
            if is_stuck and size <= _PAIRS_UP_TO:
                self._remove_pairs()

    def _actions(self) -> list[_Action]:
        return [checkpoint.action for checkpoint in self._best[1:]]

    def _remove_chunks(self, kinds: Sequence[str], finest: int) -> None:
        """Try to remove steps of the given kinds from the trace, in ever smaller chunks.

        The chunks halve in size, down to the fraction ``1 / finest`` of the steps of those kinds.
        If ``kinds`` is empty, steps of any kind may be removed.
        """

        def ids() -> list[Hashable]:
            return [
                action.id for action in self._actions() if not kinds or action.step.action in kinds
            ]

        remove_chunks(ids, lambda chunk: self._remove(set(chunk)), coarse_sizes(ids, finest))

    def _remove_pairs(self) -> None:
        """Try to shorten the trace by removing one step, or two steps that are close together.

        A delivery whose message no longer exists may take another message of the same kind.
        """
        ids = [action.id for action in self._actions()]
        for index, first in enumerate(ids):
            for second in ids[index : index + 4]:
                self._best_tags = set()
                self._remove({first, second})

    def _remove(self, ids: set[Hashable]) -> None:
        actions = self._actions()
        first = next((index for index, action in enumerate(actions) if action.id in ids), None)
        if first is not None:
            remaining = [action for action in actions[first:] if action.id not in ids]
            self._attempt(self._machine, self._best[: first + 1], remaining)

    def _simplify_subject(self) -> None:
        """Try to reproduce the violation without clock values or ticks, and with instant writes."""
        if isinstance(self._machine, ModelMachine):
            return
        if self._subject.recorded and not self._timing:
            self._try_subject(evolve(self._subject, recorded=False), list(self._untimed()))
        if self._subject.slow_disks:
            self._try_subject(evolve(self._subject, slow_disks=False), list(self._without_syncs()))

    def _try_subject(self, subject: Subject, actions: Sequence[_Action]) -> None:
        try:
            machine = load_machine(subject)
            if self._attempt(machine, [], actions):
                self._subject = subject
                self._machine = machine
        except LabError:  # Such as Raft's lease reads, which need the ticks.
            return

    def _untimed(self) -> Iterator[_Action]:
        """Yield the steps of a recorded simulation, converted for replay without clocks.

        Each node's first start is dropped, and Raft's ticks become timeouts.
        """
        started = set()
        for before, after in zip(self._best, self._best[1:], strict=False):
            step = evolve(after.action.step, clock=None, draws=None)
            node: Any = step.node
            if step.action == "restart" and node not in started:
                started.add(node)
                continue
            if step.arguments[1:] == ("tick",):
                old, new = (end.state.processes[node - 1].node for end in (before, after))
                if isinstance(new, RaftTimers):
                    has_output = (before.messages, before.writes) != (after.messages, after.writes)
                    if not has_output and old.status().role == new.status().role:
                        continue
                    if old.status().role != "leader":
                        timer = "election"
                    elif new.status().role == "leader":
                        timer = "heartbeat"
                    else:
                        timer = "check-quorum"
                    step = Step("timeout", (node, timer))
            yield evolve(after.action, step=step)

    def _without_syncs(self) -> Iterator[_Action]:
        """Yield the trace's steps without the disk syncs, as if writes finished at once.

        The messages that a sync sent are attributed to the step that began the write.
        """
        writers: dict[Hashable, Hashable] = {}
        for action in self._actions():
            cause = action.cause
            if cause:
                origin, *details = cause
                cause = (writers.get(origin, origin), *details)
            if action.step.action == "sync":
                writers[action.id] = cause[0]
            else:
                yield evolve(action, cause=cause)

    def _attempt(
        self,
        machine: GroupMachine | ModelMachine,
        path: list[_Checkpoint],
        actions: Sequence[_Action],
    ) -> bool:
        """Replay ``actions`` after ``path``, and keep the result if it is the shortest so far.

        The result must end in the original violation, and have no more steps than the best path.
        """
        path = path or [_checkpoint(None, _Action(None, Step("", ())), machine.initial())]
        for action in actions:
            if path[-1].state.violation:
                break
            self._apply_action(machine, path, action)
        violation = path[-1].state.violation
        best = self._best or path
        if not violation or len(path) > len(best):
            return False
        if _signature(violation) != _signature(best[-1].state.violation):
            return False
        self._best = path
        self._best_tags = {tag for checkpoint in path for tag in checkpoint.messages}
        for checkpoint in path:
            self._best_tags.update(*checkpoint.writes.values())
        return True

    def _apply_action(
        self, machine: GroupMachine | ModelMachine, path: list[_Checkpoint], action: _Action
    ) -> None:
        """Append the state after an action to ``path``; skip an action that is now impossible."""
        is_model = isinstance(machine, ModelMachine)
        bound_actions = [action] if is_model else self._bind(path[-1], action)
        for bound in bound_actions:
            self._steps_left -= 1
            if self._steps_left < 0 or self._expired():
                raise _BudgetSpentError
            if self._timing and not self._timing.allows(bound.id, bound.step, path[-1].state):
                return
            # The recorded random draws may no longer fit, so the step is also tried without them.
            for step in dict.fromkeys([bound.step, evolve(bound.step, draws=None)]):
                try:
                    if isinstance(machine, ModelMachine):
                        state: Any = machine.apply(path[-1].state, step.action)[0]
                    else:
                        state = machine.successor(path[-1].state, step)
                except LabError:
                    continue
                if _breaks_rules(state) and self._best and not _breaks_rules(self._best[-1].state):
                    break
                path.append(_checkpoint(path[-1], _Action(bound.id, step, bound.cause), state))
                break

    def _bind(self, checkpoint: _Checkpoint, action: _Action) -> list[_Action]:
        """Find the message that a step delivers, or the write that it syncs, in the current state.

        If shrinking has removed that message or write, a similar message or write that no other
        step uses is taken. Returns the actions to apply: none if there is no match, and several if
        earlier writes must be synced first.
        """
        step, cause = action.step, action.cause
        arguments: Any = step.arguments
        if step.action == "sync":
            tags = checkpoint.writes.get(arguments[0], ())
            if cause in tags:
                earlier = tags[: tags.index(cause)]
                return [*(_Action(next(self._ids), step, tag) for tag in earlier), action]
            if tags and tags[0] not in self._best_tags:
                return [evolve(action, cause=tags[0])]
            return []
        if step.action not in ("deliver", "drop", "duplicate"):
            return [action]
        source, target, position = arguments
        link = [tag for tag in checkpoint.messages if tag[_TAG_LINK] == (source, target)]
        if cause is None:
            cause = next(iter(link[position - 1 :]), None)
        elif cause not in link:
            same_kind = [tag for tag in link if tag[_TAG_KIND] == cause[_TAG_KIND]]
            cause = next((tag for tag in same_kind if tag not in self._best_tags), None)
        if cause is None:
            return []
        step = evolve(step, arguments=(source, target, link.index(cause) + 1))
        return [_Action(action.id, step, cause)]


def _checkpoint(before: _Checkpoint | None, action: _Action, state: Any) -> _Checkpoint:
    """Return the checkpoint after an action, tagging the messages and writes that it caused.

    A message's tag is (action, link, kind, ordinal), and a write's is (action, ordinal).
    """
    messages: Sequence[Message] = getattr(state, "messages", ())
    earlier = getattr(before.state, "messages", ()) if before else ()
    tag_of = dict(zip(earlier, before.messages if before else (), strict=True))
    tags = [tag_of[message] for message in messages if message in tag_of]
    writes = dict(before.writes) if before else {}
    sent = messages[len(tags) :]
    keys = [((message.source, message.target), message.kind) for message in sent]
    tags += [(action.id, *key, keys[:index].count(key)) for index, key in enumerate(keys)]
    for process in getattr(state, "processes", ()):
        if before is None or process is not before.state.processes[process.id - 1]:
            pending = writes.get(process.id, ())
            if action.step.action == "restart" or process.node is None:
                pending = ()
            elif action.step.action == "sync":
                pending = pending[1:]
            ordinals = range(len(process.writes) - len(pending))
            writes[process.id] = (*pending, *((action.id, ordinal) for ordinal in ordinals))
    return _Checkpoint(state, action, tuple(tags), writes)


def _breaks_rules(state: Any) -> bool:
    return bool(getattr(state, "breaks_rules", False))


def _signature(violation: Violation) -> tuple[str, list[str]]:
    """Return what identifies a violation: the invariant, or an exception's line and type."""
    text = violation.text if violation.invariant == "exception" else ""
    return violation.invariant, re.findall(r":\d+: \w+", text)[:1]
