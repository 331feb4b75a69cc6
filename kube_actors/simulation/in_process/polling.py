"""``select``, ``poll`` and trio's waits, for simulated sockets."""

import select
import selectors
import socket
from functools import partial
from typing import Any

import trio

from kube_actors.simulation.in_process.backend import refuse_real_descriptor, with_backend
from kube_actors.simulation.in_process.interception import (
    Function,
    Interceptions,
    frames,
    module_of,
)
from kube_actors.simulation.in_process.state import FIRST_DESCRIPTOR, Run
from kube_actors.simulation.network import READABLE, WRITABLE
from kube_actors.simulation.processes.shim import net
from kube_actors.simulation.processes.shim.net import descriptor_of


class SimulatedSocket:
    """A descriptor as an event loop sees it. ``watchers`` are called when its events may change."""

    def __init__(self, run: Run, descriptor: int) -> None:
        self._socket = run.sockets[descriptor]
        self.watchers: dict[int, Function] = self._socket.watchers.setdefault(descriptor, {})

    @property
    def is_open(self) -> bool:
        """True until the socket is closed."""
        return bool(self._socket.descriptors) and not self._socket.has(net.INVALID)

    def is_ready(self, events: int) -> bool:
        """Check whether the socket has one of ``events``, has failed or is closed."""
        return bool(self._socket.poll(events))


def socket_of(run: Run, file: Any) -> SimulatedSocket:
    """Return the simulated socket of a descriptor. Raises Nondeterminism for a real one."""
    descriptor = descriptor_of(file)
    if 0 <= descriptor < FIRST_DESCRIPTOR:
        refuse_real_descriptor(run)
    if descriptor not in run.sockets:
        raise ValueError(f"invalid file descriptor: {descriptor}")
    return SimulatedSocket(run, descriptor)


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
    if descriptor_of(file) not in run.sockets:
        real(manager, file)
        return
    sock = socket_of(run, file)
    while sock.watchers:
        _, wake = sock.watchers.popitem()
        wake()


def _trio_call(
    _: Run, real: Function, sock: Any, wait: Any, method: Any, *args: Any, **kwargs: Any
) -> Any:
    """Look a method of the socket up again: trio took it from the class when it was imported."""
    return real(sock, wait, getattr(socket.socket, method.__name__), *args, **kwargs)


def install(patches: Interceptions) -> None:
    """Intercept the waits for sockets, other than the event loop's."""
    patches.intercept(select, "select", with_backend(net.select))
    patches.intercept(select, "poll", with_backend(net.Poll))
    patches.intercept(select, "epoll", with_backend(net.Epoll))
    if selectors.DefaultSelector.__name__ != "SelectSelector":
        patches.intercept(selectors.DefaultSelector, "__init__", _new_selector)


def install_for_trio(patches: Interceptions) -> None:
    """Intercept trio's waits for sockets."""
    patches.intercept(trio._socket._SocketType, "_nonblocking_helper", _trio_call, ())
    manager = vars(trio._core._run)["TheIOManager"]
    patches.intercept(manager, "wait_readable", partial(_trio_wait, READABLE), ())
    patches.intercept(manager, "wait_writable", partial(_trio_wait, WRITABLE), ())
    patches.intercept(manager, "notify_closing", _trio_closing, ())
