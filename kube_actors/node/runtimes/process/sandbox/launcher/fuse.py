"""Mounts FUSE volumes and flushes their pages, which only the mount's user namespace may do."""

import _socket
import os
import struct

from kube_actors.node.runtimes.process.sandbox.launcher.kernel import (
    MS_NODEV,
    MS_NOSUID,
    close_descriptors,
    fork_sibling,
    libc,
    mount,
)


def mount_fuse(source: str, place: str, connection: int) -> None:
    """Mount a volume, and send its device and our user namespace to the volume's server."""
    with open("/dev/fuse", "r+b", buffering=0) as device, open("/proc/self/ns/user") as namespace:
        options = f"fd={device.fileno()},user_id={os.geteuid()},group_id={os.getegid()}"
        options += ",rootmode=40000,allow_other,default_permissions"
        mount(source, place, "fuse", MS_NOSUID | MS_NODEV, options)
        rights = struct.pack("2i", device.fileno(), namespace.fileno())
        to_server = _socket.socket(fileno=connection)
        try:
            to_server.sendmsg([b"!"], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, rights)])
        finally:
            to_server.detach()


def flush(place: str) -> None:
    """Have the kernel send a volume's server the pages that programs have changed by ``mmap``."""
    root = os.open(place, os.O_RDONLY | os.O_DIRECTORY)
    libc.syncfs(root)
    os.close(root)


def drop_cached_pages(paths: list[str]) -> int:
    """Fork a process that opens these files, which drops their cached pages. Return its ID.

    The launcher itself must not wait for an operation that a fault delays.
    """
    if child := fork_sibling():
        return child
    try:
        close_descriptors(0)
        for path in paths:
            try:
                os.close(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK))
            except OSError:
                continue
    finally:
        os._exit(0)
