"""pidfd and memfd system calls through libc; each raises OSError.

``os`` provides these only if Python's build machine supported them, which conda's did not.
"""

import ctypes
import os
import sys
from functools import cache

# Syscall numbers added since Linux 5.1 are the same on all architectures.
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
    """Return a file descriptor that refers to a process; see pidfd_open(2)."""
    return _checked(_libc().syscall(_PIDFD_OPEN, pid, 0))


def pidfd_send_signal(pidfd: int, number: int) -> None:
    """Send a signal to the process behind a pidfd; see pidfd_send_signal(2)."""
    _checked(_libc().syscall(_PIDFD_SEND_SIGNAL, pidfd, number, None, 0))


def memfd_create(name: str) -> int:
    """Create an anonymous in-memory file that is closed on exec; see memfd_create(2)."""
    return _checked(_libc().memfd_create(name.encode(), _MFD_CLOEXEC))
