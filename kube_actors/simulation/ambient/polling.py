"""``select``, ``poll`` and trio's waits, for simulated sockets."""

import select
import selectors
import socket
from functools import partial
from typing import Any

import trio

from kube_actors.machine.network import READABLE, WRITABLE
from kube_actors.simulation.ambient.interception import (
    Function,
    Interceptions,
    frames,
    module_of,
    outside,
)
from kube_actors.simulation.ambient.sockets import SimulatedSocket
from kube_actors.simulation.ambient.state import FIRST_DESCRIPTOR, Run


def descriptor_of(file: Any) -> int:
    """Return the number of a socket that is given as an object or as its number."""
    return file if isinstance(file, int) else int(file.fileno())


def socket_of(run: Run, file: Any) -> SimulatedSocket:
    """Return the simulated socket of a descriptor. Raises Nondeterminism for a real one."""
    descriptor = descriptor_of(file)
    if 0 <= descriptor < FIRST_DESCRIPTOR:
        run.refuse("it waits for a real file descriptor", "only TCP and UDP are simulated")
    if descriptor not in run.sockets:
        raise ValueError(f"invalid file descriptor: {descriptor}")
    sock: SimulatedSocket = run.sockets[descriptor]
    return sock


def _wait(run: Run, ready: Function, timeout_s: float | None) -> None:
    if timeout_s != 0 and not ready() and not run.scheduler.current:
        run.refuse_blocking()
    run.scheduler.wait(ready, timeout_s)


def _select(
    run: Run, real: Function, reads: Any, writes: Any, errors: Any, timeout_s: Any = None
) -> Any:
    """Simulate ``select.select``. The third list, of exceptional conditions, is always empty."""
    reads, writes = [*reads], [*writes]
    if (files := reads + writes) and all(run.children.owns(descriptor_of(f)) for f in files):
        with outside():
            return real(reads, writes, errors, timeout_s)
    readers = [(file, socket_of(run, file)) for file in reads]
    writers = [(file, socket_of(run, file)) for file in writes]

    def ready() -> tuple[list[Any], ...]:
        readable = [file for file, sock in readers if sock.is_ready(READABLE)]
        writable = [file for file, sock in writers if sock.is_ready(WRITABLE)]
        return readable, writable, []

    _wait(run, lambda: any(ready()), timeout_s)
    return ready()


class _Poll:
    def __init__(self, run: Run, real: Function) -> None:
        self._run = run
        self._real = real
        self._pipes: dict[int, int] = {}
        self._registered: dict[int, tuple[SimulatedSocket, int]] = {}

    def register(self, file: Any, events: int = READABLE | WRITABLE) -> None:
        if self._run.children.owns(descriptor := descriptor_of(file)):
            self._pipes[descriptor] = events
        else:
            self._registered[descriptor] = socket_of(self._run, file), events

    modify = register

    def unregister(self, file: Any) -> None:
        if self._pipes.pop(descriptor_of(file), None) is None:
            del self._registered[descriptor_of(file)]

    def poll(self, timeout_ms: float | None = None) -> list[tuple[int, int]]:
        if self._pipes:
            return self._poll_pipes(timeout_ms)
        timeout_s = None if timeout_ms is None or timeout_ms < 0 else timeout_ms / 1000
        _wait(self._run, self._ready, timeout_s)
        return self._ready()

    def _poll_pipes(self, timeout_ms: float | None) -> list[tuple[int, int]]:
        if self._registered:
            self._run.refuse("it waits for a pipe and a socket at once", "wait for each by itself")
        poller = self._real()
        for descriptor, events in self._pipes.items():
            poller.register(descriptor, events)
        return list(poller.poll(timeout_ms))

    def _ready(self) -> list[tuple[int, int]]:
        """Return (descriptor, event mask) for each socket that is ready for a registered event."""
        ready = []
        for descriptor, (sock, events) in self._registered.items():
            ready_events = 0
            for event in (READABLE, WRITABLE):
                if events & event and sock.is_ready(event):
                    ready_events |= event
            if ready_events:
                ready.append((descriptor, ready_events))
        return ready


def _new_selector(_: Run, __: Function, selector: Any) -> None:
    selector.__class__ = selectors.SelectSelector
    selector.__init__()


async def _trio_wait(events: int, run: Run, real: Function, manager: Any, file: Any) -> None:
    """Simulate trio's ``wait_readable`` or ``wait_writable``, as ``events`` selects.

    Only trio's own wake-up socket uses the real wait.
    """
    if any(module_of(frame) == "trio._core._wakeup_socketpair" for frame in frames()):
        await real(manager, file)
        return
    if run.children.owns(descriptor := descriptor_of(file)):
        await _trio_wait_for_child(run, descriptor, events)
        return
    sock = socket_of(run, file)
    if events in sock.watchers:
        raise trio.BusyResourceError("another task is already waiting for this socket")
    await trio.lowlevel.checkpoint()
    while not sock.is_ready(events):
        changed = trio.Event()
        sock.watchers[events] = changed.set
        try:
            await changed.wait()
        finally:
            is_closing = sock.watchers.pop(events, None) is None
        if is_closing:
            raise trio.ClosedResourceError("another task closed this socket")


async def _trio_wait_for_child(run: Run, descriptor: int, events: int) -> None:
    ready = trio.Event()
    run.children.watch(descriptor, events, ready.set)
    run.children.awaited[ready] = lambda: True
    try:
        await ready.wait()
    finally:
        run.children.unwatch(descriptor, events)
        del run.children.awaited[ready]


def _trio_closing(run: Run, real: Function, manager: Any, file: Any) -> None:
    if (sock := run.sockets.get(descriptor_of(file))) is None:
        real(manager, file)
    while sock and sock.watchers:
        _, wake = sock.watchers.popitem()
        wake()


def _trio_call(
    _: Run, real: Function, sock: Any, wait: Any, method: Any, *args: Any, **kwargs: Any
) -> Any:
    """Look a method of the socket up again: trio took it from the class when it was imported."""
    return real(sock, wait, getattr(socket.socket, method.__name__), *args, **kwargs)


def install(patches: Interceptions) -> None:
    """Intercept the waits for sockets, other than asyncio's."""
    patches.intercept(select, "select", _select)
    patches.intercept(select, "poll", _Poll)
    if selectors.DefaultSelector.__name__ != "SelectSelector":
        patches.intercept(selectors.DefaultSelector, "__init__", _new_selector)
    patches.intercept(trio._socket._SocketType, "_nonblocking_helper", _trio_call, ())
    manager = vars(trio._core._run)["TheIOManager"]
    patches.intercept(manager, "wait_readable", partial(_trio_wait, READABLE), ())
    patches.intercept(manager, "wait_writable", partial(_trio_wait, WRITABLE), ())
    patches.intercept(manager, "notify_closing", _trio_closing, ())
