"""Waiting for sockets on asyncio: a callback runs straight out of the event loop."""

import asyncio
import socket

import sniffio
from anyio.abc import TaskGroup

from kube_actors.actor.tcp.events.events import Callback


class AsyncioEvents:
    """Runs socket readiness callbacks directly from the asyncio event loop.

    An exception in a callback is re-raised in the task group ``tasks``.
    """

    def __init__(self, tasks: TaskGroup) -> None:
        self._loop = asyncio.get_running_loop()
        self._tasks = tasks
        self.time = self._loop.time

    def soon(self, callback: Callback) -> None:
        """Run ``callback`` in the next event loop iteration."""
        self._loop.call_soon(self._guarded, callback)

    def watch(self, sock: socket.socket, readable: Callback) -> None:
        """Run ``readable`` in every loop iteration in which the socket is readable."""
        self._loop.add_reader(sock.fileno(), self._guarded, readable)

    def when_writable(self, sock: socket.socket, writable: Callback) -> None:
        """Run ``writable`` once; a second registration for the socket replaces the first."""
        descriptor = sock.fileno()

        def once() -> None:
            self._loop.remove_writer(descriptor)
            self._guarded(writable)

        self._loop.add_writer(descriptor, once)

    def _guarded(self, callback: Callback) -> None:
        """End the tasks with what a callback raises, as on trio; the loop would only log it."""
        # Outside of a task anyio cannot tell which loop runs, unless ``anyio.run`` began it.
        sniffio.current_async_library_cvar.set("asyncio")
        try:
            callback()
        except Exception as error:
            self._tasks.start_soon(_raise, error)

    def unwatch(self, sock: socket.socket) -> None:
        """Remove a socket's read and write callbacks; does nothing if the socket is closed."""
        descriptor = sock.fileno()
        if descriptor >= 0:
            self._loop.remove_reader(descriptor)
            self._loop.remove_writer(descriptor)


async def _raise(error: Exception) -> None:
    raise error
