"""Moves a command's process into a user namespace with subordinate IDs, as rootless Podman does.

The whole process enters the namespace, because the ptrace tracer that skips idle time must be in
the pods' namespace, and cannot trace a process outside it. Only a CLI command may change its whole
process like that, so a cluster that is embedded in another program never uses this module.
"""

import atexit
import ctypes
import os
import select
import shutil
import signal
import socket
import struct
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from kube_actors.host import outside
from kube_actors.host.features import SUBORDINATE_IDS
from kube_actors.host.user_ids import has_other_ids, map_subordinate_ids

_CLONE_NEWUSER: Final = 1 << 28
_CLONE_NEWNET: Final = 1 << 30
_SIOCSIFFLAGS, _IFF_UP, _CAPABILITY_VERSION_3 = 0x8914, 1, 0x20080522
_DYING_S: Final = 1.0
"""How long to wait, after a process was killed, for its pods to end before cleaning up."""
_AS_USER: Final = """
import ctypes, os, signal, sys
if not ctypes.CDLL(None).unshare(1 << 28):
    for name, text in zip(("setgroups", "uid_map", "gid_map"), sys.argv[1:4]):
        with open("/proc/self/" + name, "w") as file: file.write(text)
signal.signal(signal.SIGPIPE, signal.SIG_DFL)
os.execv(sys.argv[4], sys.argv[4:])
"""
_real_ids: Final[list[int]] = []


def enter_user_namespace(clean_up: Callable[[], object]) -> str:
    """Become root of a new user namespace with this user's subordinate IDs.

    Returns why that is not possible, or "" on success.

    If this process is killed, ``clean_up`` runs in that namespace, where it can still delete the
    files of those IDs. Raises OSError if the namespace was entered, and cannot be used.
    """
    if has_other_ids():
        return ""
    if obstacle := SUBORDINATE_IDS.obstacle():
        return obstacle
    if len(os.listdir("/proc/self/task")) > 1:
        return "a process with threads cannot enter a user namespace"
    ids, pid = [os.geteuid(), os.getegid()], os.getpid()
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    if not os.fork():
        try:
            _keep_only(theirs.fileno())
            if theirs.recv(1):
                theirs.send(f"+{map_subordinate_ids(pid)}".encode())
                outside.serve(theirs)
        finally:
            os._exit(0)
    theirs.close()
    if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWUSER):
        ours.close()
        return f"unshare: {os.strerror(ctypes.get_errno())}"
    ours.send(b"!")
    if (answer := ours.recv(4096).decode()) != "+":
        raise OSError(f"subordinate IDs cannot be mapped: {answer[1:] or 'the helper has ended'}")
    _real_ids[:] = ids
    outside.use_agent(ours)
    _clean_up_after_kill(clean_up)
    return ""


def enter_private_network() -> None:
    """Move a process without threads into a network with only loopback. Raises OSError."""
    import fcntl

    uid, gid = os.geteuid(), os.getegid()
    libc = ctypes.CDLL(None, use_errno=True)
    is_privileged = libc.unshare(_CLONE_NEWNET) == 0
    if not is_privileged:
        if libc.unshare(_CLONE_NEWNET | _CLONE_NEWUSER):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        maps = {"setgroups": "deny", "uid_map": f"{uid} {uid} 1", "gid_map": f"{gid} {gid} 1"}
        for name, text in maps.items():
            Path("/proc/self", name).write_text(text, "ascii")
    with socket.socket() as control:
        fcntl.ioctl(control, _SIOCSIFFLAGS, struct.pack("16sh22x", b"lo", _IFF_UP))
    if not is_privileged:
        # A tracer loses the new namespace's capabilities at its start, and may not trace more.
        libc.capset(struct.pack("Ii", _CAPABILITY_VERSION_3, 0), bytes(24))


def real_user_id() -> int:
    """Return the user's UID, even after this process has entered a user namespace as root."""
    return _real_ids[0] if _real_ids else os.getuid()


def as_real_user(argv: Sequence[str]) -> list[str]:
    """Wrap a command so that it sees the user's real UID and GID instead of root.

    This is for a command that must stay inside the user namespace that this process has entered.
    """
    if not _real_ids:
        return list(argv)
    maps = (f"{number} 0 1" for number in _real_ids)
    return [sys.executable, "-I", "-S", "-c", _AS_USER, "deny", *maps, *argv]


class NamespaceRoot(NamedTuple):
    """A command prefix that runs a program as root of a user namespace.

    ``uid`` and ``gid`` are the IDs that this root user has on the host.
    """

    words: tuple[str, ...]
    uid: int
    gid: int


def as_namespace_root() -> NamespaceRoot | None:
    """Return a command prefix that runs a program as namespace root, in a new mount namespace.

    The prefix is for ``start_outside``, and needs no set-user-ID helper. If this process is already
    root of a user namespace, that namespace is used with its subordinate IDs; otherwise a new user
    namespace is made, which has no subordinate IDs. Returns None for the machine's root user, and
    if ``unshare`` is not installed.
    """
    uid, gid = _real_ids or (os.geteuid(), os.getegid())
    words: tuple[str, ...] = ("unshare", "--mount", "--map-root-user")
    if not uid:
        uid, gid, words = _outer_id("uid"), _outer_id("gid"), words[:-1]
    return NamespaceRoot(words, uid, gid) if uid and shutil.which("unshare") else None


def _outer_id(kind: str) -> int:
    with suppress(OSError), open(f"/proc/self/{kind}_map") as lines:
        return next((int(outer) for inner, outer, _ in map(str.split, lines) if inner == "0"), 0)
    return 0


def _keep_only(kept: int) -> None:
    """Point every descriptor except ``kept`` at /dev/null.

    Otherwise the reader of an inherited pipe would wait for this process to exit.
    """
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in map(int, os.listdir("/proc/self/fd")):
        if descriptor not in (kept, null):
            # Replace the descriptor instead of closing it: a Python object still owns its number.
            os.dup2(null, descriptor, inheritable=descriptor <= 2)


def _clean_up_after_kill(clean_up: Callable[[], object]) -> None:
    read_end, write_end = os.pipe()
    if not os.fork():
        try:
            signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
            os.setsid()
            _keep_only(read_end)
            if not os.read(read_end, 1):
                select.select([], [], [], _DYING_S)
                clean_up()
        finally:
            os._exit(0)
    os.close(read_end)

    def dismiss(owner: int) -> None:
        if os.getpid() == owner:
            with suppress(OSError):
                os.write(write_end, b"!")

    atexit.register(dismiss, os.getpid())
