"""Reads from /proc what a process waits for. Each function raises OSError if it is gone."""

import os
import time
from collections.abc import Collection
from pathlib import Path
from typing import Final, NamedTuple

_NAMES: Final = {
    0: "read",
    35: "nanosleep",
    61: "wait",
    130: "wait",
    247: "wait",
    202: "futex",
    232: "epoll",
    281: "epoll",
}
"""By the numbers of x86-64. Shells wait for their children in rt_sigsuspend too."""
_ESTABLISHED, _CONNECTING, _LISTENING, _UNIX_CONNECTED = "01", "02", "0A", "03"


class Call(NamedTuple):
    """The system call in which a thread sleeps; ``name`` is "running" if it does not."""

    name: str
    arguments: tuple[int, ...] = ()


def _read(path: str) -> bytes:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return os.read(descriptor, 4096)
    finally:
        os.close(descriptor)


def threads(pid: int) -> list[int]:
    """Return the IDs of a process's threads."""
    return [int(name) for name in os.listdir(f"/proc/{pid}/task")]


def call_of(pid: int, thread: int) -> Call:
    """Return what a thread is doing."""
    words = _read(f"/proc/{pid}/task/{thread}/syscall").split()
    if len(words) < 7:
        return Call("running")
    return Call(_NAMES.get(int(words[0]), "other"), tuple(int(word, 16) for word in words[1:5]))


def children(pid: int) -> list[int]:
    """Return the PIDs of a process's children."""
    lists = (_read(f"/proc/{pid}/task/{thread}/children") for thread in threads(pid))
    return [int(child) for text in lists for child in text.split()]


def name_and_state(pid: int) -> tuple[str, str]:
    """Return the name of a process's program, and its state letter, such as T for stopped."""
    head, _, tail = _read(f"/proc/{pid}/stat").decode(errors="replace").rpartition(") ")
    return head.partition("(")[2], tail[:1]


def cpu_ns(pid: int) -> int:
    """Return the CPU time of a process. It has grown whenever one of its threads has run."""
    return time.clock_gettime_ns(~pid << 3 | 2)


def socket_inodes(pid: int) -> frozenset[str]:
    """Return the inode numbers of a process's sockets."""
    targets = (os.readlink(f"/proc/{pid}/fd/{name}") for name in os.listdir(f"/proc/{pid}/fd"))
    return frozenset(target[8:-1] for target in targets if target.startswith("socket:["))


def outside_peer(pid: int, inodes: Collection[str], known_ports: Collection[int]) -> str:
    """Describe a connection that a process made, other than to itself or to a known port."""

    def rows(table: str, inode_column: int) -> list[list[str]]:
        path = Path(f"/proc/{pid}/net/{table}")
        lines = path.read_text("latin-1").splitlines()[1:] if path.exists() else []
        return [row for row in map(str.split, lines) if "".join(row[inode_column:][:1]) in inodes]

    sockets = [
        (int(row[1][-4:], 16), int(row[2][-4:], 16), row[3])
        for table in ("tcp", "tcp6", "udp", "udp6")
        for row in rows(table, 9)
    ]
    inside = {*known_ports, *(local for local, _, state in sockets if state == _LISTENING)}
    for local, remote, state in sockets:
        if state in (_ESTABLISHED, _CONNECTING) and not inside & {local, remote}:
            return f"port {remote}"
    return "a Unix socket" if any(row[5] == _UNIX_CONNECTED for row in rows("unix", 6)) else ""
