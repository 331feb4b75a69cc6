"""The template process: it installs the shim, preloads libraries and forks one guest per request.

Guests report the libraries that they import, and the template imports those before its next fork.
The host names those with which an operator begins, so that not even its first start imports them.
The guest's own code is never preloaded, so every start runs it from the top.
"""

from __future__ import annotations

import _socket
import faulthandler
import gc
import importlib
import os
import platform
import signal
import sys
import tempfile
from contextlib import suppress
from importlib.util import find_spec
from typing import Any

from . import container, descriptors, entropy, hashes, interception, processes, signals, sockets
from .isolation import leave_network
from .kernel import kernel, receive
from .libraries import adapt
from .origins import IMPORT_VARIABLES, LIBRARIES, STDLIB, importing_library, is_library

_TEST_MODULES = ("unittest", "doctest")
"""Programs look for these in ``sys.modules`` to learn whether they are under test."""
_real_fork = os.fork


def serve(descriptor: int, search_path: str, has_namespaces: bool) -> None:
    """Fork a guest for each channel that arrives on the socket ``descriptor``, until it closes."""
    control = _socket.socket(fileno=descriptor)
    os.set_inheritable(descriptor, False)
    gc.disable()
    leave_network(has_namespaces)
    for module in (hashes, interception, entropy, descriptors, sockets, processes, signals):
        module.install()
    # These import ssl, asyncio and logging, which must find the replacements above.
    for name in ("sqlite", "tls", "mounts", "event_loop"):
        importlib.import_module("." + name, __package__).install()
    from . import launch, mounts

    with tempfile.TemporaryFile("a+b", buffering=0) as imported:
        sys.path.insert(0, search_path)
        offset = 0
        guests: set[int] = set()
        while rights := _next_request(control, guests):
            channel = int.from_bytes(rights[0][2][:4], sys.byteorder)
            names = os.pread(imported.fileno(), 1 << 24, offset).rpartition(b"\n")[0]
            offset += len(names)
            _preload([*names.decode().split(), *filter(_is_new_library, receive(channel))])
            if (guest := _real_fork()) == 0:
                control.close()
                spec = _become_guest(channel)
                _report_imports(imported.fileno())
                mounts.mount(spec["files"])
                launch.run(spec)
            guests.add(guest)
            os.close(channel)
    # The host is gone, and a guest that is stuck would not notice.
    for guest in guests:
        with suppress(OSError):
            os.killpg(guest, signal.SIGKILL)
    os._exit(0)  # The exit handlers of preloaded libraries belong to the guests.


def _next_request(control: _socket.socket, guests: set[int]) -> list[tuple[int, int, bytes]]:
    """Wait for a channel, and reap the guests that end meanwhile."""

    def reap(*_: object) -> None:
        with suppress(ChildProcessError):
            while ended := os.waitpid(-1, os.WNOHANG)[0]:
                guests.discard(ended)

    previous = signal.signal(signal.SIGCHLD, reap)
    try:
        reap()
        return control.recvmsg(1, _socket.CMSG_LEN(4))[1]
    finally:
        signal.signal(signal.SIGCHLD, previous or signal.SIG_DFL)


def _is_new_library(name: str) -> bool:
    spec = None if name in sys.modules else find_spec(name.partition(".")[0])
    return bool(spec and spec.origin and is_library(spec.origin)) and "__main__" not in name


def _preload(names: list[str]) -> None:
    for name in names:
        with suppress(Exception):
            importlib.import_module(name)
    if names:
        gc.collect()
    gc.freeze()


def _become_guest(channel: int) -> dict[str, Any]:
    os.setsid()
    os.set_inheritable(channel, False)
    os.write(channel, (4).to_bytes(4, "big") + os.getpid().to_bytes(4, "big"))
    spec: dict[str, Any] = receive(channel)
    output = os.open(spec["output"], os.O_WRONLY | os.O_APPEND)
    for standard in (1, 2):
        os.dup2(output, standard)
    os.close(output)
    if not spec["is_operator"]:
        container.enter(channel, spec["is_init"])
        adapt(spec["seed"])
    # A guest that never blocks gets this signal, prints its stacks and dies.
    faulthandler.register(signal.SIGPROF, 2, chain=True)
    os.environ.update(spec["env"])
    vars(platform)["_uname_cache"] = None
    entropy.seed(spec["seed"])
    kernel.start(channel, spec)
    return spec


def _report_imports(descriptor: int) -> None:
    known, environment = set(sys.modules), dict(os.environ)
    count = len(sys.modules)
    noisy = set() if kernel.is_operator else _watch_logging()

    def report() -> None:
        nonlocal count
        if len(sys.modules) == count:
            return
        count = len(sys.modules)
        new = [name for name in list(sys.modules) if name not in known]
        known.update(new)
        new = [name for name in new if name.partition(".")[0] not in noisy]
        # A library may read, when it is imported, a variable that the guest has set before.
        changed = {name for name, _ in environment.items() ^ os.environ.items()}
        if not any(name.startswith(IMPORT_VARIABLES) for name in changed):
            os.write(descriptor, "".join(n + "\n" for n in new if _preloadable(n)).encode())

    kernel.before_turn.append(report)


def _watch_logging() -> set[str]:
    """Collect the libraries that log, or set up logging, while they are imported.

    Preloading them would change a pod's log, and so make it depend on the pods before it.
    """
    import logging

    noisy: set[str] = set()

    def watched(real: Any) -> Any:
        def function(*arguments: Any, **options: Any) -> Any:
            if not any(isinstance(value, logging.NullHandler) for value in arguments):
                noisy.add(importing_library().rpartition("-packages/")[2].partition("/")[0])
            return real(*arguments, **options)

        return function

    logger = logging.Logger
    for owner, name in ((logger, "addHandler"), (logger, "handle"), (logging, "basicConfig")):
        setattr(owner, name, watched(getattr(owner, name)))
    return noisy


def _preloadable(name: str) -> bool:
    path = str(getattr(sys.modules[name], "__dict__", {}).get("__file__"))
    standard = path.startswith(STDLIB) and "-packages" not in path
    listed = name.partition(".")[0] in LIBRARIES and is_library(path)
    special = name.endswith("__main__") or name.startswith(_TEST_MODULES)
    return (standard or listed) and not special
