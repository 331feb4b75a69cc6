"""Cuts off the network from C libraries and subprocesses, which bypass the shim's sockets.

Linux only. A network namespace is not allowed everywhere and leaves Unix sockets reachable, so a
seccomp filter, which needs no privilege, refuses connections too.
"""

from __future__ import annotations

import errno
import os
import struct
from contextlib import suppress
from typing import Any

_CLONE_NEWUSER, _CLONE_NEWNET = 0x10000000, 0x40000000
_PR_SET_SECCOMP, _PR_SET_NO_NEW_PRIVS, _MODE_FILTER = 22, 38, 2
_LOAD, _IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_ALLOW, _FAIL, _TRAP = 0x7FFF0000, 0x00050000, 0x00030000
_IPV4_LENGTH, _IPV6_LENGTH = 16, 28
_NUMBER, _ARCHITECTURE, _THIRD_ARGUMENT, _ADDRESS_LENGTH = 0, 4, 32, 56
"""Offsets in ``struct seccomp_data``; the last is the sixth argument, as ``sendto`` has it."""
_MACHINES = {"x86_64": (0xC000003E, 42, 44, 49), "aarch64": (0xC00000B7, 203, 206, 200)}
"""The audit architecture, and the numbers of ``connect``, ``sendto`` and ``bind``."""


def leave_network(has_namespaces: bool) -> None:
    """Isolate this process and its future children, as far as the system allows."""
    for step in (_enter_namespace, _filter_calls) if has_namespaces else (_filter_calls,):
        with suppress(ImportError, AttributeError, KeyError, OSError):
            import ctypes

            step(ctypes, ctypes.CDLL(None))


def _enter_namespace(_: Any, libc: Any) -> None:
    user, group = os.geteuid(), os.getegid()
    if libc.unshare(_CLONE_NEWNET) and not libc.unshare(_CLONE_NEWUSER | _CLONE_NEWNET):
        maps = {"uid_map": f"{user} {user} 1", "gid_map": f"{group} {group} 1"}
        for name, text in {"setgroups": "deny", **maps}.items():
            with open("/proc/self/" + name, "wb") as file:
                file.write(text.encode())


def _filter_calls(ctypes: Any, libc: Any) -> None:
    architecture, connect, sendto, _ = _MACHINES[os.uname().machine]
    # Each is an operation, the instructions to skip if true and if false, and an operand.
    program = [
        (_LOAD, 0, 0, _ARCHITECTURE),
        (_IF_EQUAL, 0, 6, architecture),
        (_LOAD, 0, 0, _NUMBER),
        (_IF_EQUAL, 3, 0, connect),
        (_IF_EQUAL, 0, 3, sendto),
        (_LOAD, 0, 0, _ADDRESS_LENGTH),
        (_IF_EQUAL, 1, 0, 0),
        (_RETURN, 0, 0, _FAIL | errno.ECONNREFUSED),
        (_RETURN, 0, 0, _ALLOW),
    ]
    _add_filter(ctypes, libc, program)


def trap_sockets(ctypes: Any, libc: Any) -> None:
    """Raise SIGSYS at a ``connect`` or ``bind`` whose address has the length of an IP address."""
    architecture, connect, _, bind = _MACHINES[os.uname().machine]
    program = [
        (_LOAD, 0, 0, _ARCHITECTURE),
        (_IF_EQUAL, 0, 7, architecture),
        (_LOAD, 0, 0, _NUMBER),
        (_IF_EQUAL, 1, 0, connect),
        (_IF_EQUAL, 0, 4, bind),
        (_LOAD, 0, 0, _THIRD_ARGUMENT),
        (_IF_EQUAL, 1, 0, _IPV4_LENGTH),
        (_IF_EQUAL, 0, 1, _IPV6_LENGTH),
        (_RETURN, 0, 0, _TRAP),
        (_RETURN, 0, 0, _ALLOW),
    ]
    _add_filter(ctypes, libc, program)


def skip_syncs() -> None:
    """Let ``fsync`` and ``fdatasync`` succeed at once: a simulated power cut needs no real disk."""
    with suppress(ImportError, AttributeError, KeyError, OSError):
        import ctypes

        machine = os.uname().machine
        fsync = {"x86_64": 74, "aarch64": 82}[machine]
        program = [
            (_LOAD, 0, 0, _ARCHITECTURE),
            (_IF_EQUAL, 0, 4, _MACHINES[machine][0]),
            (_LOAD, 0, 0, _NUMBER),
            (_IF_EQUAL, 1, 0, fsync),
            (_IF_EQUAL, 0, 1, fsync + 1),
            (_RETURN, 0, 0, _FAIL),  # with the error number 0
            (_RETURN, 0, 0, _ALLOW),
        ]
        _add_filter(ctypes, ctypes.CDLL(None), program)


def _add_filter(ctypes: Any, libc: Any, program: list[tuple[int, int, int, int]]) -> None:
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *each) for each in program))
    header = struct.pack("HP", len(program), ctypes.addressof(code))
    libc.prctl(_PR_SET_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0)))
    libc.prctl(_PR_SET_SECCOMP, ctypes.c_ulong(_MODE_FILTER), header)
