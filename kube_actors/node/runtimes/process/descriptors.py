"""pidfd and memfd system calls through libc; each raises OSError.

``os`` has these only if the machine that built Python knew them, and conda's did not.
"""

import ctypes
import os
import sys
from functools import cache

# The same on every processor, as all numbers since Linux 5.1.
_PIDFD_SEND_SIGNAL, _PIDFD_OPEN = 424, 434
_MFD_CLOEXEC = 1


@cache
def _libc() -> ctypes.PyDLL:
    if sys.platform != "linux":
        raise OSError("real pods need Linux")
    return ctypes.PyDLL(None, use_errno=True)


def _checked(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def pidfd_open(pid: int) -> int:
    """As pidfd_open(2)."""
    return _checked(_libc().syscall(_PIDFD_OPEN, pid, 0))


def pidfd_send_signal(pidfd: int, number: int) -> None:
    """As pidfd_send_signal(2)."""
    _checked(_libc().syscall(_PIDFD_SEND_SIGNAL, pidfd, number, None, 0))


def memfd_create(name: str) -> int:
    """As memfd_create(2); no program inherits it."""
    return _checked(_libc().memfd_create(name.encode(), _MFD_CLOEXEC))
