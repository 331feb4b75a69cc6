"""Finds listening sockets that other code in this process owns, such as an application's server."""

import os
import socket
import stat
from contextlib import suppress
from typing import NamedTuple


class Listener(NamedTuple):
    """Identifies a listening socket that other code in this process owns.

    The inode distinguishes it from a later socket that reuses the descriptor's number.
    """

    descriptor: int
    inode: int

    def is_open(self) -> bool:
        """Return whether the socket is still open."""
        try:
            return os.fstat(self.descriptor).st_ino == self.inode
        except OSError:
            return False


def find_listeners(host: str, port: int | None) -> list[Listener]:
    """Find this process's sockets that listen on the given host and port.

    If ``port`` is None, ``host`` is the path of a Unix socket. The result is empty on systems where
    a process cannot list its descriptors, such as Windows.
    """
    try:
        descriptors = sorted(map(int, os.listdir("/dev/fd")))
    except OSError:
        return []
    found = []
    for descriptor in descriptors:
        with suppress(OSError):
            status = os.fstat(descriptor)
            if stat.S_ISSOCK(status.st_mode) and _listens(descriptor, host, port):
                found.append(Listener(descriptor, status.st_ino))
    return found


def _listens(descriptor: int, host: str, port: int | None) -> bool:
    # Without this flag a default timeout would change the blocking mode of the owner's socket.
    kind = socket.SOCK_STREAM | getattr(socket, "SOCK_NONBLOCK", 0)
    borrowed = socket.socket(type=kind, fileno=descriptor)
    try:
        name = borrowed.getsockname()
        if port is None:
            matches = name == host
        else:
            matches = isinstance(name, tuple) and name[:2] in (
                (each, port) for each in (host, "0.0.0.0", "::")
            )
        if not matches:
            return False
        try:
            return bool(borrowed.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN))
        except OSError:
            # macOS does not support that option.
            return not _has_peer(borrowed)
    finally:
        borrowed.detach()


def _has_peer(sock: socket.socket) -> bool:
    try:
        sock.getpeername()
    except OSError:
        return False
    return True
