"""Repeats a run to check that a protocol is deterministic, and that its nodes share no state."""

from collections.abc import Hashable
from typing import Any, Final

from kube_actors.consensus import Effects, LabError, Protocol, locate
from kube_actors.faults import Schedule
from kube_actors.lab.guards import SharedState
from kube_actors.lab.randomized.overrides import overrides_of
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.simulator import Simulation
from kube_actors.lab.untimed import clone, freeze, stable_repr
from kube_actors.simulation.protocol import Packet, Watcher

_TEXT_MAX: Final = 160


def check_determinism(
    protocol: Protocol,
    seed: int,
    schedule: Schedule,
    setup: Setup,
    shared: SharedState | None = None,
) -> None:
    """Run a seed twice. Raises LabError if a handler's effects differ, or nodes share state.

    ``shared`` is a snapshot of the protocol's global and class variables. It must date from before
    the protocol's first run: otherwise this run's writes could go unnoticed, by storing the same
    values as an earlier run did.
    """

    def run(audit: _Audit) -> list[str]:
        Simulation(protocol, seed, setup, overrides_of(schedule)).run(schedule, audit)
        return audit.effects

    start = SharedState(protocol.node)
    shared = shared or start
    first = _Audit(seed, None)
    effects = run(first)
    changed_message = first.describe_changed_message()
    with start.isolated(from_start=True):
        run(_Audit(seed, effects))
    if changed_message:  # That is harmless if, say, the sender has handed the object over.
        with start.isolated(from_start=True):
            try:
                run(_CopyingAudit(seed, effects))
            except LabError:
                raise LabError(changed_message) from None
    with shared.isolated() as problem:
        if problem:
            try:
                run(_Audit(seed, effects, shared))
            except LabError:
                raise LabError(problem) from None


def _contents(message: object) -> Hashable:
    try:
        return freeze(message)
    except LabError:
        return stable_repr(message)


def _describe_change(sender: object, text: str) -> str:
    return (
        f"{locate(sender)} sent {text[:_TEXT_MAX]}, which was changed afterwards: "
        "nodes must not share objects, so send a copy or an immutable value"
    )


class _Audit(Watcher):
    """Compares the handlers' effects with an earlier run's, and detects mutated messages."""

    def __init__(
        self, seed: int, expected: list[str] | None, reset: SharedState | None = None
    ) -> None:
        self._shared = reset
        self._seed = seed
        self._expected = iter(expected or ())
        self._sent: dict[Packet, tuple[str, object]] = {}
        self._keeps_messages = expected is None
        self._messages: list[tuple[object, Hashable, str, object]] = []
        """Each sent message, with its contents and its text at that time, and its sender."""
        self._handler: object = None
        self.effects: list[str] = []

    def on_sent(self, packet: Packet) -> None:
        if packet.original is None:
            message, text = packet.message, stable_repr(packet.message)
            self._sent[packet] = (text, self._handler)
            if self._keeps_messages:
                self._messages.append((message, _contents(message), text, self._handler))

    def describe_changed_message(self) -> str:
        """Describe the first message that has changed since it was sent; "" if none has."""
        for message, contents, text, sender in self._messages:
            if contents != _contents(message):
                return _describe_change(sender, text)
        return ""

    def on_handled(self, node: int, handler: Any, cause: object, out: Effects) -> None:
        """Raise LabError if a sent message was mutated, or a handler's effects are not repeatable.

        The effects are compared with those of the earlier run of the same seed.
        """
        if isinstance(cause, Packet) and cause in self._sent:
            text, sender = self._sent.pop(cause)
            if text != stable_repr(cause.message):
                raise LabError(_describe_change(sender, text))
        self._handler = handler
        if self._shared:
            self._shared.reset()
        text = stable_repr((out.sends, out.timers, out.writes, out.replies, out.rejections))
        self.effects.append(text)
        if (expected := next(self._expected, text)) != text:
            pairs = enumerate(zip(text, expected, strict=False))
            offset = next((index for index, (new, old) in pairs if new != old), 0)
            near = slice(max(offset - 40, 0), offset + 40)
            raise LabError(
                f"{locate(handler)} is not deterministic: in two runs of seed {self._seed}, step "
                f"{len(self.effects)} gave …{expected[near]}… and then …{text[near]}…; use only "
                "out.random and out.now_s, and keep no state outside the node"
            )


class _CopyingAudit(_Audit):
    """A determinism check in which each receiver gets a copy of its message, as over a network."""

    def on_sent(self, packet: Packet) -> None:
        packet.message = clone(packet.message, {})
