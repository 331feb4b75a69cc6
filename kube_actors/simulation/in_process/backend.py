"""Connects the sockets of a run's own code to its scheduler and its simulated hosts.

They have no real descriptors, and are numbered from ``FIRST_DESCRIPTOR``.
"""

import errno
import select
import socket
from collections.abc import Callable
from typing import Any, NoReturn

from kube_actors.simulation.determinism import Nondeterminism
from kube_actors.simulation.in_process.interception import Function, outside
from kube_actors.simulation.in_process.state import FIRST_DESCRIPTOR, Run
from kube_actors.simulation.network import (
    CURRENT_PROGRAM,
    Host,
    OutsideAddress,
    OutsideName,
    is_loopback,
)
from kube_actors.simulation.processes import call_socket, open_socket, socket_state
from kube_actors.simulation.processes.shim.net import INVALID, Backend, OpenSocket, os_error


class UnreachableAddress(OutsideAddress, Nondeterminism):
    """A run dialled an address outside the simulation."""


class UnknownName(OutsideName, Nondeterminism):
    """A run looked up a name outside the simulation."""


def _host(run: Run, name: str) -> Host:
    """Return the simulated host from which the caller reaches ``name``; a pod uses its own."""
    if program := CURRENT_PROGRAM.get():
        return program.host
    if not run.hosts or not name or is_loopback(name):
        return run.loopback
    return run.scheduler.in_loop_thread(run.hosts[-1])


def refuse_real_descriptor(run: Run) -> NoReturn:
    """Reject a wait that only the real machine could end."""
    run.refuse("it waits for a real file descriptor", "only sockets are simulated")


class _Backend(Backend):
    def __init__(self, run: Run) -> None:
        self._run, self.sockets = run, run.sockets

    def now(self) -> float:
        return self._run.scheduler.now()

    def wait(self, ready: Callable[[], object], timeout_s: float | None) -> bool:
        if timeout_s != 0 and not self._run.scheduler.current and not ready():
            self._run.refuse_blocking()
        return self._run.scheduler.wait(ready, timeout_s)

    def note(self, what: str, consequence: str) -> None:
        self._run.note(f"it uses {what}", f"that is not simulated, and {consequence}")

    def resolve(self, name: str) -> list[str]:
        try:
            return self._run.scheduler.in_loop_thread(_host(self._run, name).resolve, name)
        except OutsideName as error:
            if name == socket.gethostname():
                return ["127.0.0.1"]
            raise UnknownName(*error.args) from None

    def own_names(self) -> dict[str, str]:
        program = CURRENT_PROGRAM.get()
        return {program.host.ip: program.host.name} if program else {}

    def new_descriptor(self, sock: OpenSocket, copy_of: int | None = None) -> int:
        return next(self._run.descriptors)

    def close_descriptor(self, descriptor: int) -> None:
        """Do nothing: numbers are not used again."""

    def poll_real(self, masks: dict[int, int]) -> list[tuple[int, int]]:
        return [(closed, INVALID) for closed in masks if closed >= FIRST_DESCRIPTOR]

    def poll(self, masks: dict[int, int], timeout_s: float | None) -> list[tuple[int, int]]:
        """Wait for sockets on virtual time, or for the pipes of children in real time."""
        real = [descriptor for descriptor in masks if descriptor < FIRST_DESCRIPTOR]
        if not real:
            return super().poll(masks, timeout_s)
        if not all(map(self._run.children.owns, real)):
            refuse_real_descriptor(self._run)
        if len(real) < len(masks):
            self._run.refuse("it waits for a pipe and a socket at once", "wait for each by itself")
        with outside():
            poller = select.poll()
            for descriptor, mask in masks.items():
                poller.register(descriptor, mask & 0xFFFF)
            return poller.poll(timeout_s and timeout_s * 1000)


def with_backend(function: Function) -> Function:
    """Turn ``function(backend, real, …)`` into a simulated function, which gets the run."""
    return lambda run, *args, **kwargs: function(_Backend(run), *args, **kwargs)


class _Local(OpenSocket):
    """A socket of a host in this process.

    Attributes:
        watchers: By descriptor and events, what to call when the socket may have changed.
    """

    def __init__(self, run: Run, family: int, kind: int, proto: int) -> None:
        super().__init__(_Backend(run), family, kind, proto)
        self.run = run
        self.blocks = True
        self.watchers: dict[int, dict[int, Callable[[], object]]] = {}
        self._inner: Any = None

    def place(self, ip: str) -> None:
        self._adopt(open_socket(_host(self.run, ip), self.is_unix, self.type))

    def _adopt(self, inner: Any) -> None:
        self._inner, self.is_placed = inner, True
        self.local, self.peer = inner.local, inner.peer
        inner.on_change = self._notify_watchers
        if program := CURRENT_PROGRAM.get():
            program.add_socket(inner)

    def _notify_watchers(self) -> None:
        for watcher in [each for group in self.watchers.values() for each in group.values()]:
            watcher()

    def call(self, name: str, *arguments: Any) -> Any:
        if self._is_gone():
            raise os_error(errno.EBADF)
        try:
            result = self.run.scheduler.in_loop_thread(call_socket, self._inner, name, *arguments)
        except OutsideAddress as error:
            raise UnreachableAddress(*error.args) from None
        if name == "send" and self.run.on_send:
            self.run.on_send(arguments[0][:result])
        elif name == "shutdown":
            self.run.scheduler.in_loop_thread(self._notify_watchers)
        return result

    def post(self, name: str, *arguments: Any) -> None:
        if not self._is_gone():
            self.call(name, *arguments)

    def _sibling(self, inner: Any) -> OpenSocket:
        sibling = _Local(self.run, self.family, self.type, self.proto)
        sibling._adopt(inner)
        return sibling

    def accept(self) -> OpenSocket:
        return self._sibling(self.call("accept"))

    def pair(self) -> OpenSocket:
        self.place("")
        return self._sibling(self.call("pair", self._inner.host))

    def close(self) -> None:
        self.post("close")

    def abandon(self) -> None:
        """Close the socket without touching the event loop, which has ended."""
        self._inner, self.is_placed = None, True

    def _is_gone(self) -> bool:
        return self._inner is None or bool(self._inner.is_closed)

    def state(self) -> int:
        return INVALID if self._is_gone() else socket_state(self._inner)

    def is_blocking(self, descriptor: int) -> bool:
        return self.blocks


def new_socket(run: Run, family: int, kind: int, proto: int) -> int:
    """Create a simulated socket, and return its descriptor."""
    sock = _Local(run, family, kind, proto)
    return sock.backend.attach(next(run.descriptors), sock)
