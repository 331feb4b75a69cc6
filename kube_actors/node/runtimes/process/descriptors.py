"""pidfd and memfd system calls through libc, which raise OSError.

``os`` provides these only if Python's build machine supported them, which conda's did not.
"""

import ctypes
import errno
import os
import select
import struct
import sys
from functools import cache

# Syscall numbers added since Linux 5.1 are the same on all architectures.
_PIDFD_SEND_SIGNAL, _PIDFD_OPEN = 424, 434
_MFD_CLOEXEC = 1
# From linux/pidfd.h. The first version of ``struct pidfd_info`` has a mask first, the status last.
_PIDFD_GET_INFO, _PIDFD_INFO_EXIT = 0xC040FF0B, 8
_PIDFD_INFO = struct.Struct("Q52xi")
_RELEASE_MS_MAX = 1000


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


def pidfd_exit_status(pidfd: int) -> int | None:
    """Return the wait status of a process that was reaped, or None; Linux keeps it since 6.15."""
    released = select.poll()
    released.register(pidfd, select.POLLHUP)
    for _ in range(2):
        info = ctypes.create_string_buffer(_PIDFD_INFO.pack(_PIDFD_INFO_EXIT, 0))
        if _libc().ioctl(pidfd, ctypes.c_ulong(_PIDFD_GET_INFO), info) == 0:
            mask, status = _PIDFD_INFO.unpack_from(info)
            if mask & _PIDFD_INFO_EXIT:
                return int(status)
        elif ctypes.get_errno() != errno.ESRCH:
            break
        # The status is stored when the process is released, just after ``waitpid`` gives it up.
        released.poll(_RELEASE_MS_MAX)
    return None


def memfd_create(name: str) -> int:
    """Create an anonymous in-memory file that is closed on exec; see memfd_create(2)."""
    return _checked(_libc().memfd_create(name.encode(), _MFD_CLOEXEC))
