"""Queries about this process: its descriptor limit, its memory use and its platform's features."""

import os
import select
import socket
import sys
from importlib.util import module_from_spec
from typing import Any, cast

from kube_actors.host.modules import optional_module

resource = optional_module("resource")


def descriptors_max() -> int | None:
    """Return how many descriptors the process may have open; None without a known limit."""
    if resource is None:
        return None
    most, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return None if most == resource.RLIM_INFINITY else int(most)


def peak_memory_bytes() -> int:
    """Return this process's peak resident memory in bytes.

    On a platform without ``getrusage``, the result is an estimate of Python's current heap size.
    """
    if resource is None:
        return sys.getallocatedblocks() * 64
    unit = 1 if sys.platform == "darwin" else 1024
    return int(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss) * unit


def is_readable(descriptor: int, timeout_s: float = 0) -> bool:
    """Wait until a descriptor is readable, and return False on a timeout.

    A descriptor is also readable once its peer has closed it, or the process behind it has ended.
    """
    if not hasattr(select, "poll"):
        return bool(select.select([descriptor], [], [], timeout_s)[0])
    poller = select.poll()  # Unlike ``select``, ``poll`` accepts descriptors above 1023.
    poller.register(descriptor, select.POLLIN)
    return bool(poller.poll(timeout_s * 1000))


def blocking_socket_pair(kind: int = socket.SOCK_STREAM) -> tuple[socket.socket, socket.socket]:
    """Create a pair of blocking sockets, whatever ``socket.setdefaulttimeout`` has set."""
    pair = socket.socketpair(type=kind)
    for end in pair:
        end.setblocking(True)
    return pair


def new_epoll() -> "select.epoll":
    """Create an epoll object, even if gevent has removed the class from ``select``."""
    module: Any = select
    if not hasattr(module, "epoll"):
        module = module_from_spec(spec := module.__spec__)
        spec.loader.exec_module(module)
    return cast("select.epoll", module.epoll())


def has_posix_processes() -> bool:
    """Check whether this platform has ``fork`` and process groups, which Windows lacks."""
    return hasattr(os, "fork") and hasattr(os, "killpg")


def runs_processes() -> bool:
    """Check whether this platform can run pods as real processes, which requires Linux."""
    return sys.platform == "linux" and resource is not None and hasattr(select, "EPOLLIN")
