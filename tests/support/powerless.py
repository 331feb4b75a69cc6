"""Imitates a machine whose user namespaces have no capabilities, such as Ubuntu 24.04.

There AppArmor lets ``unshare`` succeed, and then denies what a namespace is entered for. A seccomp
filter refuses the same calls. It cannot refuse the write to ``uid_map``.
"""

import ctypes
import errno
import os
import struct
import sys

_LOAD, _IF_EQUAL, _RETURN = 0x20, 0x15, 0x06
_NUMBER, _SECOND_ARGUMENT = 0, 24
_ALLOW, _FAIL = 0x7FFF0000, 0x00050000
_SIOCSIFFLAGS = 0x8914
_CALLS = {"x86_64": (16, 165, 155, 161, 170), "aarch64": (29, 40, 41, 51, 161)}
"""ioctl, mount, pivot_root, chroot and sethostname."""
_NEW_MOUNT_CALLS = (428, 429, 430, 442)


def powerless(*, as_user: bool = False) -> list[str]:
    """Return the words before a command that run it on such a machine, perhaps without root."""
    user = ["unshare", "--map-user=1000", "--map-group=1000"] if as_user else []
    return [*user, sys.executable, "-I", "-S", __file__]


def _deny() -> None:
    ioctl, *denied = (*_CALLS[os.uname().machine], *_NEW_MOUNT_CALLS)
    program = [
        (_LOAD, 0, 0, _NUMBER),
        *((_IF_EQUAL, len(denied) - index + 2, 0, call) for index, call in enumerate(denied)),
        (_IF_EQUAL, 0, 3, ioctl),
        (_LOAD, 0, 0, _SECOND_ARGUMENT),
        (_IF_EQUAL, 0, 1, _SIOCSIFFLAGS),
        (_RETURN, 0, 0, _FAIL | errno.EPERM),
        (_RETURN, 0, 0, _ALLOW),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *each) for each in program))
    header = struct.pack("HP", len(program), ctypes.addressof(code))
    libc = ctypes.CDLL(None)
    assert libc.prctl(38, *map(ctypes.c_ulong, (1, 0, 0, 0))) == 0  # PR_SET_NO_NEW_PRIVS
    assert libc.prctl(22, ctypes.c_ulong(2), header) == 0  # PR_SET_SECCOMP, with a filter


if __name__ == "__main__":
    _deny()
    os.execvp(sys.argv[1], sys.argv[1:])
