"""The functions of ``os`` and ``fcntl`` that take a simulated socket, or wait for a file lock."""

import importlib
import os
import stat
from contextlib import suppress
from functools import partial
from typing import Any, Final

from kube_actors.simulation.in_process.backend import with_backend
from kube_actors.simulation.in_process.interception import Function, Interceptions
from kube_actors.simulation.in_process.state import Run
from kube_actors.simulation.processes.shim import LOCK_FUNCTIONS, LockRequest, net


def _fcntl(sock: Any, command: int, argument: Any = 0) -> int:
    import fcntl

    if command == fcntl.F_SETFL:
        sock.blocks = not argument & os.O_NONBLOCK
    elif command == fcntl.F_GETFL:
        return os.O_RDWR | (0 if sock.blocks else os.O_NONBLOCK)
    elif command not in (fcntl.F_GETFD, fcntl.F_SETFD):
        sock.backend.refuse(f"the fcntl command {command} on a socket")
    return fcntl.FD_CLOEXEC if command == fcntl.F_GETFD else 0


_FUNCTIONS: Final = net.DESCRIPTOR_FUNCTIONS | {
    # In a guest process, the kernel answers these for the socket's real descriptor.
    "os.get_blocking": net.on_socket(lambda sock, _: sock.blocks),
    "os.set_blocking": net.on_socket(lambda sock, _, on: setattr(sock, "blocks", bool(on))),
    "os.fstat": net.on_socket(lambda _, fd: os.stat_result((stat.S_IFSOCK, fd, *[0] * 8))),
    "os.dup2": net.unsimulated("os.dup2", 2),
    "os.fdopen": net.unsimulated("os.fdopen"),
}


def _lock(name: str, run: Run, real: Function, *args: Any) -> Any:
    """Wait on virtual time if the run itself may hold the lock, and otherwise in real time."""
    request = LockRequest(name, real, *args)
    if name == "fcntl.fcntl" and (sock := run.sockets.get(request.descriptor)):
        return _fcntl(sock, *args[1:])
    waits = request.is_lock and request.has_rival(run.locked) and request.may_wait
    if waits and not run.scheduler.wait(request.attempt, None):
        run.refuse_blocking()
    return request.result()


def install(patches: Interceptions) -> None:
    """Intercept these functions."""
    functions = {name: with_backend(function) for name, function in _FUNCTIONS.items()}
    functions |= {name: partial(_lock, name) for name in LOCK_FUNCTIONS}
    for qualified, function in functions.items():
        owner, _, name = qualified.partition(".")
        with suppress(ImportError):  # Windows has no fcntl.
            patches.intercept(importlib.import_module(owner), name, function, ())
