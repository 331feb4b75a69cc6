"""The interface for socket readiness callbacks, and a queue of deferred callbacks.

On both asyncio and trio, callbacks run one after another and are never nested.
"""

import socket
from collections import deque
from collections.abc import Callable
from typing import Protocol

Callback = Callable[[], None]


class Events(Protocol):
    """Event loop interface for connections; an exception in a callback ends its task group."""

    def time(self) -> float:
        """Read the event loop's clock, in seconds; only differences mean anything."""

    def soon(self, callback: Callback) -> None:
        """Run ``callback`` once, after the code that is running now has returned."""

    def watch(self, sock: socket.socket, readable: Callback) -> None:
        """Run ``readable`` whenever there is something to read, until ``unwatch``."""

    def when_writable(self, sock: socket.socket, writable: Callback) -> None:
        """Call ``writable`` once, as soon as the socket can be written to."""

    def unwatch(self, sock: socket.socket) -> None:
        """Remove a socket's read and write callbacks. Call this before closing the socket."""


class CallbackQueue:
    """A queue of callbacks that run together in the next event loop iteration.

    Urgent ones, such as those that send a reply, can be put at the front.
    """

    def __init__(self, events: Events) -> None:
        self._events = events
        self._callbacks: deque[Callback] = deque()

    def add(self, callback: Callback, *, first: bool = False) -> None:
        """Queue a callback at the back, or at the front if ``first``."""
        if not self._callbacks:
            self._events.soon(self.run)
        if first:
            self._callbacks.appendleft(callback)
        else:
            self._callbacks.append(callback)

    def run(self) -> None:
        """Run the queued callbacks now."""
        # Callbacks that are added meanwhile run in the next loop iteration.
        for _ in range(len(self._callbacks)):
            callback = self._callbacks.popleft()
            callback()
        if self._callbacks:
            self._events.soon(self.run)
