"""Decodes a thread's blocking system call: when it times out, and what it then returns.

Skipping time only moves the clock ahead, so the kernel's own timeout never fires too early. No
argument has to be changed: the tracer only ends waits early.
"""

import ctypes
import errno
import os
import socket
import stat
import termios
from collections.abc import Callable, Collection
from typing import Final, NamedTuple

from kube_actors.host.time_skipping.file_locks import LockRequest, lock_request
from kube_actors.host.time_skipping.processes import NEVER, SECOND, Process
from kube_actors.host.time_skipping.syscalls import Syscall, syscall_name
from kube_actors.host.time_skipping.vdso import ELAPSED_CLOCKS, WALL_CLOCKS

Arguments = tuple[int, ...]
WORKS: Final = "works"
"""The ``hold`` of a thread that runs, or waits for a disk or a lock of the kernel."""
_REALTIME, _MONOTONIC = 0, 1
_READS: Final = frozenset(
    (
        *(Syscall.READ, Syscall.READV, Syscall.PREADV2),
        *(Syscall.RECVFROM, Syscall.RECVMSG, Syscall.RECVMMSG),
        *(Syscall.ACCEPT, Syscall.ACCEPT4),
    )
)
_WRITES: Final = frozenset(
    (
        *(Syscall.WRITE, Syscall.WRITEV, Syscall.PWRITEV2, Syscall.SENDFILE),
        *(Syscall.SENDTO, Syscall.SENDMSG, Syscall.SENDMMSG, Syscall.CONNECT),
    )
)
OPENS: Final = (Syscall.OPEN, Syscall.OPENAT, Syscall.OPENAT2)
_UNTIMED: Final = frozenset(
    (
        *OPENS,  # of a FIFO
        *(Syscall.PAUSE, Syscall.RT_SIGSUSPEND, Syscall.WAIT4, Syscall.WAITID),
        *(Syscall.SEMOP, Syscall.MSGSND, Syscall.MSGRCV),
        *(Syscall.SPLICE, Syscall.TEE),
    )
)
_PTY_MASTER: Final = (5, 2)
"""Its device number. A master reports the settings of its slave, but does not obey them."""
_MSG_WAITFORONE: Final = 0x10000
_FUTEX_WAIT, _FUTEX_LOCK_PI, _FUTEX_WAIT_BITSET = 0, 6, 9
_FUTEX_WAIT_REQUEUE_PI, _FUTEX_LOCK_PI2 = 11, 13


class Wait(NamedTuple):
    """A thread's blocking system call: when it times out, and what it then returns.

    Attributes:
        due_ns: When the wait times out.
        length_ns: The total length of the wait.
        result: What the call then returns; None if the call restarts with the time in ``left_at``.
        is_absolute: Whether the program named a point in time, and not a duration.
        left_at: The address at which the kernel reports the time that is left, or 0.
        unit_ns: The nanoseconds in one unit of the sub-second field at ``left_at``: 1 for a
            ``timespec``, 1000 for a ``timeval``.
        hold: If not empty, why the clock must not jump during the wait.
        lock: The file lock that the thread waits for, if any.
    """

    due_ns: int = NEVER
    length_ns: int = 0
    result: int | None = 0
    is_absolute: bool = False
    left_at: int = 0
    unit_ns: int = 1
    hold: str = ""
    lock: LockRequest | None = None


ENDLESS: Final = Wait()
WORKING: Final = Wait(hold=WORKS)


def not_understood(process: Process, call: int, detail: str = "") -> Wait:
    """Return the ``Wait`` for a blocking call that the tracer cannot decode.

    Such a wait prevents clock jumps, so the kernel times the call out in real time.
    """
    name = syscall_name(call)
    return Wait(hold=f"{process.name} waits in {name}{detail}, which is not understood")


def _milliseconds(process: Process, value: int) -> Wait:
    length_ns = ctypes.c_int(value).value * 10**6
    return Wait(process.after(length_ns), length_ns) if length_ns >= 0 else ENDLESS


def _duration(process: Process, address: int, result: int = 0, left_at: int = 0) -> Wait:
    if not address:
        return ENDLESS
    length_ns = process.read_time(address)
    return Wait(process.after(length_ns), length_ns, result, left_at=left_at)


def _point(process: Process, address: int, clock: int, result: int = -errno.ETIMEDOUT) -> Wait:
    if not address or clock not in ELAPSED_CLOCKS:  # CPU time passes only while a thread works.
        return ENDLESS
    length_ns = process.read_time(address) - process.reading(clock, is_wall=clock in WALL_CLOCKS)
    return Wait(process.after(length_ns), length_ns, result, is_absolute=True)


def _selection(process: Process, address: int, unit_ns: int = 1) -> Wait:
    """Decode a ``select``-like call.

    On a timeout the kernel must clear the descriptor sets, so the call restarts with no time left.
    """
    if not address:
        return ENDLESS
    seconds, fraction = memoryview(process.clocks.read(address, 16)).cast("q")
    length_ns = seconds * SECOND + fraction * unit_ns  # select accepts a fraction above a second.
    return Wait(process.after(length_ns), length_ns, None, left_at=address, unit_ns=unit_ns)


def _clock_nanosleep(process: Process, arguments: Arguments) -> Wait:
    clock = ctypes.c_int(arguments[0]).value
    if arguments[1] & 1 or clock not in ELAPSED_CLOCKS:
        return _point(process, arguments[2], clock, 0)
    return _duration(process, arguments[2], left_at=arguments[3])


def _futex(process: Process, arguments: Arguments) -> Wait:
    operation, is_wall = arguments[1] & 0x7F, arguments[1] & 256
    if operation == _FUTEX_WAIT:
        return _duration(process, arguments[3], -errno.ETIMEDOUT)
    if operation in (_FUTEX_LOCK_PI, _FUTEX_WAIT_BITSET, _FUTEX_WAIT_REQUEUE_PI, _FUTEX_LOCK_PI2):
        clock = _REALTIME if is_wall or operation == _FUTEX_LOCK_PI else _MONOTONIC
        return _point(process, arguments[3], clock)
    return WORKING


_TIMED: Final[dict[int, Callable[[Process, Arguments], Wait]]] = {
    Syscall.POLL: lambda p, a: _milliseconds(p, a[2]),
    Syscall.SELECT: lambda p, a: _selection(p, a[4], 1000),
    Syscall.NANOSLEEP: lambda p, a: _duration(p, a[0], left_at=a[1]),
    Syscall.RT_SIGTIMEDWAIT: lambda p, a: _duration(p, a[2], -errno.EAGAIN),
    Syscall.FUTEX: _futex,
    Syscall.SEMTIMEDOP: lambda p, a: _duration(p, a[3], -errno.EAGAIN),
    Syscall.CLOCK_NANOSLEEP: _clock_nanosleep,
    Syscall.EPOLL_WAIT: lambda p, a: _milliseconds(p, a[3]),
    Syscall.MQ_TIMEDSEND: lambda p, a: _point(p, a[4], _REALTIME),
    Syscall.MQ_TIMEDRECEIVE: lambda p, a: _point(p, a[4], _REALTIME),
    Syscall.PSELECT6: lambda p, a: _selection(p, a[4]),
    Syscall.PPOLL: lambda p, a: _selection(p, a[2]),
    Syscall.EPOLL_PWAIT: lambda p, a: _milliseconds(p, a[3]),
    Syscall.EPOLL_PWAIT2: lambda p, a: _duration(p, a[3]),
    Syscall.FUTEX_WAITV: lambda p, a: _point(p, a[3], a[4] & 0xFF),
    Syscall.FUTEX_WAIT: lambda p, a: _point(p, a[4], a[5] & 0xFF),
}


def has_timeout_argument(call: int) -> bool:
    """Check whether a call is a sleep, a poll or similar, and so never waits for a file system."""
    return call in _TIMED


def _socket_timeout(process: Process, call: int, descriptor: int) -> Wait:
    option = socket.SO_RCVTIMEO if call in _READS else socket.SO_SNDTIMEO
    with socket.socket(fileno=process.borrow(descriptor)) as borrowed:
        seconds, fraction = memoryview(borrowed.getsockopt(socket.SOL_SOCKET, option, 16)).cast("q")
        is_connecting = call == Syscall.CONNECT and borrowed.family != socket.AF_UNIX
    if not (length_ns := seconds * SECOND + fraction * 1000):
        return ENDLESS
    result = -errno.EINPROGRESS if is_connecting else -errno.EAGAIN
    return Wait(process.after(length_ns), length_ns, result)


def _has_read_timer(process: Process, descriptor: int) -> bool:
    """Check whether a descriptor is a terminal on which ``VTIME`` ends a read."""
    borrowed = process.borrow(descriptor)
    try:
        *_, local_modes, _, _, characters = termios.tcgetattr(borrowed)
        device = os.fstat(borrowed).st_rdev
    except termios.error:
        return False
    finally:
        os.close(borrowed)
    is_master = (os.major(device), os.minor(device)) == _PTY_MASTER
    return not (is_master or local_modes & termios.ICANON) and characters[termios.VTIME] != 0


def _has_timeout(process: Process, call: int, descriptor: int) -> bool:
    """Check whether the kernel would time out a read or a write of a descriptor."""
    descriptor &= 0xFFFFFFFF
    target = os.readlink(f"/proc/{process.pid}/fd/{descriptor}")
    if target.startswith("socket:"):
        return _socket_timeout(process, call, descriptor).due_ns != NEVER
    return call in _READS and target.startswith("/dev/") and _has_read_timer(process, descriptor)


def _has_unknown_deadline(process: Process, call: int, arguments: Arguments) -> bool:
    """Check for a call such as ``splice``, whose timeout applies to only some of its steps."""
    if call == Syscall.SPLICE:
        ends = ((Syscall.READ, arguments[0]), (Syscall.WRITE, arguments[2]))
        return any(_has_timeout(process, *end) for end in ends)
    if call == Syscall.SENDFILE:
        return _has_timeout(process, Syscall.READ, arguments[1])
    if call == Syscall.RECVMMSG:  # The kernel checks both timeouts anew at each datagram.
        awaits_several = arguments[2] & 0xFFFFFFFF > 1 and not arguments[3] & _MSG_WAITFORONE
        return bool(arguments[4]) or (awaits_several and _has_timeout(process, call, arguments[0]))
    return False


def _transfer(process: Process, call: int, descriptor: int, foreign: Collection[str]) -> Wait:
    path = f"/proc/{process.pid}/fd/{descriptor}"
    target = os.readlink(path)
    if target in foreign and call in _WRITES:
        return Wait(hold=f"{process.name} waits for a program outside to read its output")
    if target.startswith("socket:"):
        return _socket_timeout(process, call, descriptor)
    if target.startswith(("pipe:", "anon_inode:")):
        return ENDLESS
    mode = os.stat(path).st_mode
    if stat.S_ISCHR(mode) and (target in foreign or target == "/dev/tty"):
        return Wait(hold=f"{process.name} waits for the terminal")
    if stat.S_ISCHR(mode) and call in _READS and _has_read_timer(process, descriptor):
        return not_understood(process, call, " with a terminal's timeout")
    return ENDLESS if stat.S_ISFIFO(mode) or stat.S_ISCHR(mode) else WORKING


def survives_interruption(call: int, arguments: Arguments) -> bool:
    """Check that a ptrace stop cannot make a call return with only part of its data transferred."""
    if call == Syscall.RECVFROM:
        return not arguments[3] & socket.MSG_WAITALL
    return call not in _WRITES and call not in (Syscall.RECVMSG, Syscall.RECVMMSG)


def restarted_call(sleeps_in: bytes, arguments: Arguments) -> int:
    """Infer which call a ``restart_syscall`` continues, from the thread's ``wchan``."""
    if b"nanosleep" in sleeps_in:
        return Syscall.CLOCK_NANOSLEEP if arguments[0] in ELAPSED_CLOCKS else Syscall.NANOSLEEP
    if b"poll" in sleeps_in:
        return Syscall.POLL
    return Syscall.FUTEX if b"futex" in sleeps_in else Syscall.RESTART_SYSCALL


def decode(process: Process, call: int, arguments: Arguments, foreign: Collection[str]) -> Wait:
    """Decode a blocking system call that has just begun, to find its deadline.

    ``foreign`` names the pipes, sockets and terminals that lead outside the traced processes.
    Raises OSError or ValueError if the call has already ended.
    """
    if call in _TIMED:
        return _TIMED[call](process, arguments)
    if _has_unknown_deadline(process, call, arguments):
        return not_understood(process, call, " with a timeout")
    if call in (Syscall.FLOCK, Syscall.FCNTL):
        return Wait(lock=lock_request(process, call, arguments))
    if call in _READS or call in _WRITES:
        return _transfer(process, call, arguments[0] & 0xFFFFFFFF, foreign)
    if call < 0:  # a page fault
        return WORKING
    return ENDLESS if call in _UNTIMED else not_understood(process, call)
