"""Runs one node inside an actor: its handlers, its timers and its group-committed writes."""

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

import anyio

from kube_actors.actor import Actor
from kube_actors.actor.loop import Timer, running_library
from kube_actors.consensus.environment import is_local, update_timers
from kube_actors.consensus.interface import Effects
from kube_actors.consensus.loader import describe_error
from kube_actors.consensus.node import Node
from kube_actors.consensus.rules import check_effects
from kube_actors.raft import Entry


class NodeDriver(ABC):
    """Carries out a node's effects. A subclass connects it to a network, a disk and clients.

    Call ``handle`` for each input, and keep ``run_events`` and ``run_writes`` running as tasks.
    """

    def __init__(self, actor: Actor, node: Node) -> None:
        self.actor = actor
        self.node = node
        self._timers: dict[str, Timer] = {}
        self._events: deque[Callable[[], None]] = deque()
        self._unsynced: list[tuple[Entry, Any]] = []
        self._has_events = running_library().parking()
        self._has_writes = running_library().parking()

    @abstractmethod
    def send(self, target: int, message: object) -> None:
        """Send a message to another node."""

    @abstractmethod
    def encode_record(self, record: object) -> Entry:
        """Encode a record that the node has just written."""

    @abstractmethod
    async def save(self, entries: Sequence[Entry]) -> None:
        """Append encoded records to the disk, and return once they are durable."""

    @abstractmethod
    def reply(self, request_id: int, value: Any) -> None:
        """Tell a client the result of its request."""

    @abstractmethod
    def reject(self, request_id: int) -> None:
        """Tell a client that its request will not be executed."""

    def call(self, handler: Callable[..., None], out: Effects, *arguments: object) -> None:
        """Call one of the node's handlers."""
        handler(out, *arguments)

    def flush(self) -> None:  # noqa: B027
        """Follow up on a round of timers or completed writes."""

    def handle(self, handler: Callable[..., None], *arguments: object) -> None:
        """Run a handler, and carry out its effects. No other handler runs meanwhile."""
        node = self.node
        out = Effects(self.actor.random, now_s=self.actor.clock.now())
        try:
            self.call(handler, out, *arguments)
        except SystemExit as error:  # It crashes this node, and not the program around it.
            raise RuntimeError(describe_error(error)) from error
        check_effects(handler, out, node.nodes)
        for target, message in out.sends:
            if is_local(node.id, target):
                self._queue(partial(self.handle, node.on_message, target, message))
            else:
                self.send(target, message)
        for name in out.timers:
            if replaced := self._timers.get(name):
                replaced.cancel()
        update_timers(self._timers, out.timers, self._start_timer)
        for record, token in out.writes:
            self._unsynced.append((self.encode_record(record), token))
            self._has_writes.wake()
        for request_id, value in out.replies:
            self.reply(request_id, value)
        for request_id in out.rejections:
            self.reject(request_id)

    async def run_events(self) -> None:
        """Deliver the expired timers, and the messages that the node sent to itself."""
        try:
            while True:
                await (anyio.lowlevel.checkpoint() if self._events else self._has_events.wait())
                for _ in range(len(self._events)):
                    self._events.popleft()()
                self.flush()
        finally:
            for timer in self._timers.values():
                timer.cancel()

    async def run_writes(self) -> None:
        """Save the queued records in batches, and call ``on_durable`` for each in order."""
        while True:
            while not self._unsynced:
                await self._has_writes.wait()
            batch, self._unsynced = self._unsynced, []
            await self.save([entry for entry, _ in batch])
            for _, token in batch:
                self.handle(self.node.on_durable, token)
            self.flush()

    def _start_timer(self, name: str, after_s: float) -> Timer:
        expire = partial(self._queue, partial(self._expire, name))
        return self.actor.runtime.timers.after(after_s / self.actor.clock.rate, expire)

    def _queue(self, event: Callable[[], None]) -> None:
        self._events.append(event)
        self._has_events.wake()

    def _expire(self, name: str) -> None:
        """Call ``on_timer``, unless the node has set or cancelled the timer since it was due."""
        if name in self._timers and not self._timers[name].live:
            del self._timers[name]
            self.handle(self.node.on_timer, name)
