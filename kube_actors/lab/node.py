"""The sans-IO interface between a protocol and the drivers that run it."""

from collections.abc import Callable, Hashable, Mapping, Sequence
from random import Random
from typing import Any, ClassVar

from attrs import Factory, define, frozen


class LabError(ValueError):
    """A protocol, an option or a setup cannot be used; the message says why."""


@frozen
class Request:
    """A client's ``read`` or ``write`` of one register. ``id`` is unique within a run."""

    id: int
    function: str
    value: int | None = None


@frozen
class Status:
    """A node's role, term and log, of which the first ``committed`` entries are final."""

    role: str = ""
    term: int = 0
    log: Sequence[Hashable] = ()
    committed: int = 0


@define
class Effects:
    """Collects the output of one handler, which the driver then carries out.

    ``random`` is the only source of randomness that a protocol may use.
    """

    random: Random
    sends: list[tuple[int, Any]] = Factory(list)
    timers: dict[str, float | None] = Factory(dict)
    writes: list[tuple[Any, Any]] = Factory(list)
    replies: list[tuple[int, Any]] = Factory(list)

    def send(self, target: int, message: object) -> None:
        """Send an immutable message to a node, which may be the sender."""
        self.sends.append((target, message))

    def set_timer(self, name: str, after_s: float | None) -> None:
        """Start or restart a named timer; None cancels it."""
        self.timers[name] = after_s

    def write(self, record: object, token: object = None) -> None:
        """Append an immutable record to the disk; ``on_durable`` gets the token, in order."""
        self.writes.append((record, token))

    def reply(self, request_id: int, value: object = None) -> None:
        """Tell the client that its request succeeded; ``value`` is the result of a read."""
        self.replies.append((request_id, value))


class Node:
    """Base class of protocols. Attributes are volatile; only written records survive a crash.

    Attributes:
        defaults: The protocol's options with their default values.
        invariants: Functions of the running nodes that describe a violation, or return None.
    """

    defaults: ClassVar[Mapping[str, bool | int | float | str]] = {}
    invariants: ClassVar[Sequence[Callable[[Sequence[Any]], str | None]]] = ()

    def __init__(self, id: int, nodes: tuple[int, ...], options: Mapping[str, Any]) -> None:
        self.id = id
        self.nodes = nodes
        self.options = options

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        """Start, or restart after a crash, with the durable records in the order written."""

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        """Handle a message from a node."""

    def on_timer(self, out: Effects, name: str) -> None:
        """Handle the expiry of a timer."""

    def on_request(self, out: Effects, request: Request) -> None:
        """Handle a client's request. Without a reply, its outcome counts as unknown."""

    def on_durable(self, out: Effects, token: Any) -> None:
        """Handle the completion of a write."""

    def status(self) -> Status:
        """Describe the node for checkers, reports and the selector ``leader``."""
        return Status()
