"""The simulator's interface to a protocol node. Users subclass ``kube_actors.lab.Node``."""

from collections.abc import Hashable, Sequence
from random import Random
from typing import Any, Protocol

from attrs import Factory, define

from kube_actors._base.frozen import frozen


@frozen
class Status:
    """The role, term and log that a protocol node shows to checkers and reports.

    The first ``committed`` entries of ``log`` are final. A leader must report the ``role``
    "leader". The field ``leader`` is the ID of the node that this one believes to lead: 0 if it
    knows none, and None if the protocol does not say.

    If a snapshot has replaced the start of the log, ``compacted`` is the number of entries that
    came before ``log[0]``. ``committed`` counts those too.
    """

    role: str = ""
    term: int = 0
    log: Sequence[Hashable] = ()
    committed: int = 0
    leader: int | None = None
    compacted: int = 0

    @property
    def last_index(self) -> int:
        """The length of the log, with its compacted entries."""
        return self.compacted + len(self.log)

    def entries(self, start: int, stop: int) -> dict[int, Hashable]:
        """Return the entries that remain in a range of positions, which count from 0."""
        positions = range(max(start, self.compacted), min(stop, self.last_index))
        return {position: self.log[position - self.compacted] for position in positions}


@define
class Effects:
    """Collects the output of one handler, which the driver then carries out.

    ``random`` is the only source of randomness that a protocol may use, and ``now_s``, the node's
    own clock in seconds, the only source of time. Clock faults shift that clock or change its rate.
    """

    random: Random
    sends: list[tuple[int, Any]] = Factory(list)
    timers: dict[str, float | None] = Factory(dict)
    writes: list[tuple[Any, Any]] = Factory(list)
    replies: list[tuple[int, Any]] = Factory(list)
    rejections: list[int] = Factory(list)
    now_s: float = 0.0

    def send(self, target: int, message: object) -> None:
        """Send an immutable message to a node.

        A message to the sender itself arrives exactly once and in order, unless the node crashes.
        """
        self.sends.append((target, message))

    def set_timer(self, name: str, after_s: float | None) -> None:
        """Start or restart a named timer; None cancels it."""
        self.timers[name] = after_s

    def write(self, record: object, token: object = None) -> None:
        """Append an immutable record to the node's disk.

        Once it is durable, ``Node.on_durable`` is called with ``token``, which is any value that
        identifies the write. Writes complete in order.
        """
        self.writes.append((record, token))

    def reply(self, request_id: int, value: object = None) -> None:
        """Tell the client that its request was executed; ``Request.apply`` gives the value."""
        self.replies.append((request_id, value))

    def reject(self, request_id: int) -> None:
        """Tell the client that its request was not executed and never will be."""
        self.rejections.append(request_id)


class Handlers(Protocol):
    """The methods of a node that the simulator calls."""

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        """Start from the durable records."""

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        """Handle a message."""

    def on_timer(self, out: Effects, name: str) -> None:
        """Handle the expiry of a timer."""

    def on_request(self, out: Effects, request: Any) -> None:
        """Handle a client's request."""

    def on_durable(self, out: Effects, token: Any) -> None:
        """Handle a write that has become durable."""

    def on_membership(self, out: Effects, change: str, node: int) -> None:
        """Handle a request to change the members."""
