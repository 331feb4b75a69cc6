"""Maps file descriptors to the sockets that the simulated host keeps for the guest."""

from __future__ import annotations

import itertools
import os
import socket
from select import POLLERR, POLLHUP, POLLNVAL, POLLOUT
from typing import Any

from .clocks import Builtin
from .kernel import kernel

_numbers = itertools.count(1)


class Remote:
    """A socket of the simulated host. It is closed with its last descriptor."""

    def __init__(self) -> None:
        self.number = next(_numbers)
        self.local: Any = None
        self.peer: Any = None
        self.path: Any = None
        self.descriptors = 0
        self.resets_on_close = self.is_connecting = self.is_listening = False
        kernel.socket_states[self.number] = POLLOUT

    def call(self, name: str, *arguments: Any) -> Any:
        """Make a call on the socket, and return its result. Raises OSError."""
        return kernel.call("socket", self.number, name, *arguments)

    def post(self, name: str, *arguments: Any) -> None:
        """Queue a call that has no result."""
        kernel.events.append(("socket", self.number, name, *arguments))

    def has(self, bits: int) -> int:
        """Return those of ``bits`` that are set in the socket's state."""
        return kernel.socket_states.get(self.number, POLLNVAL) & bits

    def poll(self, mask: int) -> int:
        """Return what ``poll`` reports for ``mask``."""
        return self.has(mask | POLLERR | POLLHUP | POLLNVAL)


remotes: dict[int, Remote] = {}


def attach(descriptor: int, remote: Remote) -> None:
    """Make a descriptor stand for a socket."""
    release(descriptor)
    remotes[descriptor] = remote
    remote.descriptors += 1


def release(descriptor: int) -> None:
    """Forget a descriptor that is being closed."""
    if remote := remotes.pop(descriptor, None):
        remote.descriptors -= 1
        if not remote.descriptors:
            kernel.socket_states.pop(remote.number, None)
            remote.post("abort" if remote.resets_on_close else "close")


def install() -> None:
    """Follow the functions that duplicate and close descriptors."""
    real_dup, real_close = os.dup, os.close

    def dup(descriptor: int) -> int:
        copy = real_dup(descriptor)
        if descriptor in remotes:
            attach(copy, remotes[descriptor])
        return copy

    def close(fd: int) -> None:
        release(fd)
        real_close(fd)

    for module in (os, socket):
        vars(module).update(dup=Builtin(dup, "dup"), close=Builtin(close, "close"))
