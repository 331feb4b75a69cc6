"""Reads the order of the shared log out of a node, and tests whether a protocol has one."""

import heapq
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from itertools import count
from random import Random
from typing import Any, Final, Literal

from kube_actors.consensus.interface import Effects
from kube_actors.consensus.loader import USER_ERRORS, Protocol, describe_error
from kube_actors.consensus.node import LabError, Node, Request
from kube_actors.consensus.shared_log import LOG_KEY, ON_APPEND, values_after
from kube_actors.serialization.values import ValueCodec, field_names

OrderSource = Literal["apply", "status"]
"""A node shows its order by calling ``Request.apply``, or else as the committed ``Status.log``."""

_TRIAL_S: Final = 60.0
_TRIAL_EVENTS: Final = 50_000
_TRIAL_WRITES: Final = 4
_WRITE_EVERY_S: Final = 0.25
_ENCODED_S: Final = 2.0


class LogReader:
    """Runs one node's handlers, and returns the values that each adds to the shared log."""

    def __init__(self, node: Node, source: OrderSource) -> None:
        self._node = node
        self._source = source
        self._position = 0
        self._values: list[Any] = []

    def run(self, handler: Callable[..., None], *arguments: object) -> list[Any]:
        """Call a handler. A position that the node executes again is not returned again."""
        if self._source == "status":
            handler(*arguments)
            status = self._node.status()
            entries = status.entries(self._position, status.committed).values()
            if status.compacted > self._position:
                raise LabError("a node that compacts its log must execute it with Request.apply")
            self._position += len(entries)
            return [request.value for request in _writes_in(tuple(entries))]
        token = ON_APPEND.set(self._on_append)
        try:
            handler(*arguments)
        finally:
            ON_APPEND.reset(token)
        values, self._values = self._values, []
        return values

    def _on_append(self, registers: Mapping[int, Any]) -> None:
        values = values_after(registers, self._position)
        self._position += len(values)
        self._values += values


def _writes_in(entry: object) -> Iterator[Request]:
    """Find the requests in a log entry, which may wrap them in tuples and records."""
    if isinstance(entry, Request):
        if entry.function == "write":
            yield entry
    elif isinstance(entry, tuple | list):
        for part in entry:
            yield from _writes_in(part)
    else:
        for name in field_names(type(entry)) or ():
            yield from _writes_in(getattr(entry, name))


def find_order(protocol: Protocol, nodes: int) -> OrderSource:
    """Run a protocol briefly, without faults, to see that all nodes execute writes in one order.

    Raises:
        LabError: They do not; the message says what happened instead.
    """
    protocol.validate(nodes)
    if "write" not in protocol.node.functions:
        raise LabError("it takes no writes: add write to its functions")
    sources: tuple[OrderSource, ...] = ("apply", "status")
    lengths = [0] * nodes
    for source in sources:
        try:
            logs = _Trial(protocol, nodes, source).run()
        except LabError:
            raise
        except USER_ERRORS as error:
            raise LabError(
                f"it fails on writes whose values are strings: {describe_error(error)}"
            ) from error
        if min(map(len, logs)) >= _TRIAL_WRITES:
            if any(len(set(values)) > 1 for values in zip(*logs, strict=False)):
                raise LabError(
                    "it has no total order: its nodes execute writes in different orders"
                )
            return source
        lengths = max(lengths, [*map(len, logs)], key=sum)
    raise LabError(
        f"it has no total order: in a run without faults, its nodes executed "
        f"{', '.join(map(str, lengths))} writes from a log. Every node must execute each committed "
        "request with Request.apply, or list it in the committed part of Status.log"
    )


class _Trial:
    """A fault-free run in which every node keeps getting writes."""

    def __init__(self, protocol: Protocol, nodes: int, source: OrderSource) -> None:
        ids = tuple(range(1, nodes + 1))
        self._nodes = {id: protocol.node(id, ids, protocol.options) for id in ids}
        self._readers = {id: LogReader(node, source) for id, node in self._nodes.items()}
        self._logs: dict[int, list[Any]] = {id: [] for id in ids}
        self._codec = ValueCodec(protocol.node)
        self._random = Random(0)
        self._now_s = 0.0
        self._numbers = count(1)
        self._events: list[tuple[float, int, partial[None]]] = []
        self._timers: dict[tuple[int, str], object] = {}

    def run(self) -> list[list[Any]]:
        """Return each node's log, once all are long enough or the limits are reached."""
        for id in self._nodes:
            self._handle(id, "on_start", ())
        self._after(_WRITE_EVERY_S, self._write)
        logs = list(self._logs.values())
        for _ in range(_TRIAL_EVENTS):
            if self._now_s > _TRIAL_S or min(map(len, logs)) >= _TRIAL_WRITES:
                break
            self._now_s, _, action = heapq.heappop(self._events)
            action()
        return logs

    def _after(self, delay_s: float, action: Callable[..., None], *arguments: object) -> None:
        due_s = self._now_s + max(delay_s, 0.001)
        heapq.heappush(self._events, (due_s, next(self._numbers), partial(action, *arguments)))

    def _write(self) -> None:
        for id, number in zip(self._nodes, self._numbers, strict=False):
            self._handle(id, "on_request", Request(number, "write", str(number), LOG_KEY))
        self._after(_WRITE_EVERY_S, self._write)

    def _expire(self, id: int, name: str, token: object) -> None:
        if self._timers[id, name] is token:
            self._handle(id, "on_timer", name)

    def _handle(self, id: int, handler: str, *arguments: object) -> None:
        out = Effects(self._random, now_s=self._now_s)
        self._logs[id] += self._readers[id].run(getattr(self._nodes[id], handler), out, *arguments)
        if self._now_s < _ENCODED_S:
            self._check_encodable(handler, [*out.sends, *(record for record, _ in out.writes)])
        for target, message in out.sends:
            if target not in self._nodes:
                raise LabError(f"{handler} sent to {target!r}; the nodes are {(*self._nodes,)}")
            self._after(0, self._handle, target, "on_message", id, message)
        for _, token in out.writes:
            self._after(0, self._handle, id, "on_durable", token)
        for name, after_s in out.timers.items():
            token = self._timers[id, name] = object()
            if after_s is not None:
                self._after(after_s, self._expire, id, name, token)

    def _check_encodable(self, handler: str, values: list[Any]) -> None:
        try:
            self._codec.encode(values)
        except TypeError as error:
            raise LabError(f"{handler} sends or writes what is not msgpack: {error}") from None
