"""Connects a guest's sockets to its scheduler, and to the host that keeps them.

Every socket has a real descriptor, which is never connected.
"""

from __future__ import annotations

import _socket
import itertools
import os
import posix
import select
import socket
from _thread import get_ident
from collections.abc import Callable
from contextlib import suppress
from errno import ENETDOWN
from typing import Any

from .kernel import kernel, never
from .net import INVALID, PLAINTEXT, Backend, OpenSocket, os_error
from .origins import importing_library, location

SENDS_BURST, SENDS_PER_S = 3000, 20
"""The limit on an operator's writes to the API. Without it, a loop of requests would take hours."""
_LOOKUP_ATTEMPTS, _LOOKUP_TIMEOUT_S = 2, 5.0
_real_poll = select.poll
_numbers = itertools.count(1)

dialled: set[str] = set()
"""The addresses to which the guest has connected."""
resolved: dict[str, list[str]] = {}
"""The latest addresses of each name that was looked up."""


class _Guest(Backend):
    def __init__(self) -> None:
        self.sockets = {}

    def now(self) -> float:
        return kernel.now_s

    def tick(self) -> None:
        kernel.clock()

    def wait(self, ready: Callable[[], object], timeout_s: float | None) -> bool:
        return kernel.wait(ready, timeout_s)

    def note(self, what: str, consequence: str) -> None:
        if not importing_library():  # The note would depend on whether that is preloaded.
            use = f"{kernel.subject} uses {what}{location()}"
            kernel.note(f"{use}, which is not simulated: {consequence}")

    def resolve(self, name: str) -> list[str]:
        for _ in range(_LOOKUP_ATTEMPTS):
            try:
                found = kernel.call("resolve", str(name))
            except OSError as error:
                if getattr(error, "is_outside", False):
                    kernel.note(f"{kernel.subject}'s lookup of {name}{location()} fails")
                raise
            if found is not None:
                resolved[name] = list(found)
                return resolved[name]
            kernel.wait(never, _LOOKUP_TIMEOUT_S)
        raise socket.gaierror(socket.EAI_AGAIN, "Temporary failure in name resolution")

    def own_names(self) -> dict[str, str]:
        return {kernel.ip: kernel.hostname}

    def new_descriptor(self, sock: OpenSocket, copy_of: int | None = None) -> int:
        if copy_of is not None:
            return posix.dup(copy_of)
        return _socket.socket(sock.family, sock.type, sock.proto).detach()

    def close_descriptor(self, descriptor: int) -> None:
        posix.close(descriptor)

    def poll_real(self, masks: dict[int, int]) -> list[tuple[int, int]]:
        poll = _real_poll()
        for descriptor, mask in masks.items():
            poll.register(descriptor, mask & 0xFFFF)
        return poll.poll(0)

    def socket_file(self, path: str, create: bool) -> tuple[Any, ...]:
        if not kernel.is_operator:
            return super().socket_file(path, create)
        # It works in the machine's directories, which are not its image's and keep the files of
        # earlier runs. Its messages must also be the same when it is replayed.
        with suppress(OSError):
            super().socket_file(path, create)
        return (os.path.realpath(path),)


backend = _Guest()


class _RateLimit:
    """A token bucket that is full at ``_full_s``."""

    _full_s = 0.0

    def take(self) -> None:
        self._full_s = max(self._full_s, kernel.now_s) + 1 / SENDS_PER_S
        excess_s = self._full_s - kernel.now_s - SENDS_BURST / SENDS_PER_S
        if excess_s > 0:
            kernel.note(f"the operator sends requests without a pause{location()}, and is slowed")
            kernel.wait(never, excess_s)


_rate_limit = _RateLimit()


class _Remote(OpenSocket):
    """A socket that the host knows by its number."""

    _number = 0

    def place(self, ip: str) -> None:
        if importing_library():  # It may be preloaded, where there is no network.
            raise os_error(ENETDOWN)
        self._number = next(_numbers)
        kernel.socket_states[self._number] = self.has(-1)
        self.is_placed = True
        self.post("open", self.is_unix, int(self.type))

    def call(self, name: str, *arguments: Any) -> Any:
        if name == "send" and kernel.is_operator and self.has(PLAINTEXT):
            _rate_limit.take()
        try:
            result = kernel.call("socket", self._number, name, *arguments)
        except OSError as error:
            if getattr(error, "is_outside", False):
                target = ("{}" if self.is_unix else "{}:{}").format(*arguments[-1])
                kernel.note(f"{kernel.subject}'s connection to {target}{location()} is refused")
            raise
        if name == "connect" and self.is_stream and not self.is_unix:
            dialled.add(arguments[0][0])
        return result

    def post(self, name: str, *arguments: Any) -> None:
        # The peer of a Unix socket sees a change at once, and may be in this process.
        if self.is_unix and name == "close" and kernel.running == get_ident():
            kernel.ask("socket", self._number, name)
        else:
            kernel.events.append(("socket", self._number, name, *arguments))

    def accept(self) -> OpenSocket:
        accepted = _Remote(backend, self.family, self.type, self.proto)
        accepted._number, accepted.is_placed = next(_numbers), True
        accepted.local, accepted.peer = self.call("accept", accepted._number)
        return accepted

    def close(self) -> None:
        kernel.socket_states.pop(self._number, None)
        self.post("close")

    def state(self) -> int:
        return kernel.socket_states.get(self._number, INVALID)

    def is_blocking(self, descriptor: int) -> bool:
        return os.get_blocking(descriptor)


class _Real(_Remote):
    """A socket of the real kernel: signals and subprocesses need the ends of a ``socketpair``."""

    def __init__(self, sock: Any) -> None:
        super().__init__(backend, sock.family, sock.type, sock.proto)
        self._socket, self.is_placed = sock, True
        if sock.gettimeout() is None:
            for name in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO):
                key = socket.SOL_SOCKET, name
                self.options[key] = _socket.socket.getsockopt(sock, *key, 16)

    def call(self, name: str, *arguments: Any) -> Any:
        flags = _socket.MSG_DONTWAIT
        if name in ("recv", "recvfrom"):
            flags |= _socket.MSG_PEEK if arguments[1] else 0
        elif name != "send":
            backend.refuse(f"{name} on a socket pair")
        return getattr(_socket.socket, name)(self._socket, arguments[0], flags)

    def state(self) -> int:
        if (descriptor := self._socket.fileno()) < 0:
            return INVALID
        return dict(backend.poll_real({descriptor: -1})).get(descriptor, 0)


def simulate(sock: Any) -> None:
    """Make the descriptor of a new socket stand for a simulated one."""
    backend.attach(sock.fileno(), _Remote(backend, sock.family, sock.type, sock.proto))


def real_socket(sock: Any) -> OpenSocket:
    """Return a view of a real socket, through which its calls wait on virtual time."""
    return _Real(sock)
