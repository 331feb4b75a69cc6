"""The seccomp filter that stops a process at the few system calls that the tracer must see.

All other calls run at full speed. A filter is inherited and cannot be removed, so only descendants
get the filter, never the process that started the tracer.
"""

import errno
import os
import signal
import struct
from functools import cache
from typing import Final

from kube_actors.host.time_skipping import ptrace
from kube_actors.host.time_skipping.cycle_counter import GET_TSC, SET_TSC
from kube_actors.host.time_skipping.file_times import STATS
from kube_actors.host.time_skipping.kernel_times import IPC_STATS, STAMP_REQUESTS
from kube_actors.host.time_skipping.syscalls import Syscall
from kube_actors.host.time_skipping.vdso import ELAPSED_CLOCKS, STUB_MARK, ShiftedClocks

RECEIVES: Final = (Syscall.RECVMSG, Syscall.RECVMMSG)
_CLOCK_REPORTS: Final = (Syscall.TIMES, Syscall.SYSINFO, Syscall.ADJTIMEX, Syscall.CLOCK_ADJTIME)
REPORTS: Final = frozenset((*_CLOCK_REPORTS, *IPC_STATS, Syscall.IOCTL))
"""The calls that do not wait, and whose results ``kernel_times`` corrects."""
SYNCS: Final = (Syscall.SYNC, Syscall.SYNCFS)
"""The calls of which the kernel does not tell the server of a FUSE file system."""
CLONE_UNTRACED: Final = 0x800000
_ALWAYS: Final = (
    *(*RECEIVES, *_CLOCK_REPORTS, Syscall.RT_SIGTIMEDWAIT, Syscall.PTRACE),
    *(Syscall.GETITIMER, Syscall.ALARM, Syscall.SETITIMER, Syscall.GETTIMEOFDAY, Syscall.TIME),
    *(Syscall.CONNECT, Syscall.UTIMENSAT, *STATS, *SYNCS),
    *(Syscall.TIMER_SETTIME, Syscall.TIMER_GETTIME, Syscall.TIMER_DELETE, Syscall.TIMER_GETOVERRUN),
    *(Syscall.TIMERFD_SETTIME, Syscall.TIMERFD_GETTIME),
)
_BY_ARGUMENT: Final[dict[int, tuple[int, tuple[int, ...]]]] = {
    Syscall.IOCTL: (1, tuple(STAMP_REQUESTS)),
    Syscall.RT_SIGACTION: (0, (signal.SIGSEGV,)),
    Syscall.PRCTL: (0, (GET_TSC, SET_TSC)),
    Syscall.WAIT4: (2, (ptrace.ALL_CHILDREN,)),
    **{call: (index, commands) for call, (index, commands, _) in IPC_STATS.items()},
}
"""The index of an argument, and those of its values with which the call is reported."""
_IN_MILLISECONDS: Final[dict[int, int]] = {
    Syscall.POLL: 2,
    Syscall.EPOLL_WAIT: 3,
    Syscall.EPOLL_PWAIT: 3,
}
"""For each system call with a timeout in milliseconds, the index of that argument."""
_BY_ADDRESS: Final[dict[int, int]] = {
    Syscall.SELECT: 4,
    Syscall.PSELECT6: 4,
    Syscall.PPOLL: 2,
    Syscall.EPOLL_PWAIT2: 3,
}
"""For each system call that takes its timeout by address, the index of that argument."""
POLLS: Final = frozenset((*_IN_MILLISECONDS, *_BY_ADDRESS))
"""The waits that can wake and sleep again inside the kernel, which looks like a new call."""
_POLL_MIN_MS: Final = 250
"""The shortest poll timeout that is traced; tracing shorter ones would slow busy event loops."""
_LOAD, _IF_EQUAL, _IF_AT_LEAST, _IF_ANY_BIT, _RETURN = 0x20, 0x15, 0x35, 0x45, 0x06
_NUMBER, _ARCHITECTURE, _FIRST_ARGUMENT, _FIFTH_ARGUMENT = 0, 4, 16, 48
_X86_64, _ALLOW, _TRACE = 0xC000003E, 0x7FFF0000, 0x7FF00000
_NO_NEW_PRIVS, _SET_FILTER, _KEEP_SPECULATION = 38, 1, 4
_Line = tuple[int, str, str, int]
"""An operation, where to go on if it is true and if it is false, and its operand."""


def _testing(call: int, index: int, tests: list[_Line]) -> list[_Line]:
    """Return BPF instructions that apply ``tests`` to the argument ``index`` of a system call.

    Only the low 32 bits of the argument are tested.
    """
    load = (_LOAD, "", "", _FIRST_ARGUMENT + 8 * index)
    return [(_IF_EQUAL, "", f"skip {1 + len(tests)}", call), load, *tests]


def _poll_lines(call: int) -> list[_Line]:
    """Return BPF instructions that stop a process at a poll-like call, depending on its timeout.

    A timeout in milliseconds must be finite and at least ``_POLL_MIN_MS``. A timeout that is passed
    by address must not be NULL.
    """
    if call in _BY_ADDRESS:
        return _testing(call, _BY_ADDRESS[call], [(_IF_EQUAL, "allow", "trace", 0)])
    tests = [(_IF_AT_LEAST, "allow", "", 1 << 31), (_IF_AT_LEAST, "trace", "allow", _POLL_MIN_MS)]
    return _testing(call, _IN_MILLISECONDS[call], tests)


def _argument_lines(call: int) -> list[_Line]:
    index, values = _BY_ARGUMENT[call]
    tests = [(_IF_EQUAL, "trace", "", value) for value in values]
    return _testing(call, index, [*tests, (_RETURN, "", "", _ALLOW)])


@cache
def _program() -> bytes:
    lines = [
        (_LOAD, "", "", _ARCHITECTURE),
        (_IF_EQUAL, "", "allow", _X86_64),
        (_LOAD, "", "", _NUMBER),
        *((_IF_EQUAL, "trace", "", call) for call in _ALWAYS),
        *(line for call in sorted(POLLS) for line in _poll_lines(call)),
        *(line for call in _BY_ARGUMENT for line in _argument_lines(call)),
        *_testing(Syscall.CLONE, 0, [(_IF_ANY_BIT, "trace", "allow", CLONE_UNTRACED)]),
        (_IF_EQUAL, "", "allow", Syscall.CLOCK_GETTIME),
        (_LOAD, "", "", _FIFTH_ARGUMENT),
        (_IF_EQUAL, "allow", "", STUB_MARK),
        (_LOAD, "", "", _FIRST_ARGUMENT),
        *((_IF_EQUAL, "trace", "", clock) for clock in ELAPSED_CLOCKS),
        (_RETURN, "", "", _ALLOW),
        (_RETURN, "", "", _TRACE),
    ]
    code, skips = b"", {f"skip {count}": count for count in range(8)}
    for after, (operation, if_true, if_false, value) in enumerate(reversed(lines)):
        distance = {"": 0, **skips, "allow": after - 2, "trace": after - 1}
        code = struct.pack("<HBBI", operation, distance[if_true], distance[if_false], value) + code
    return code


def install_filter(pid: int, clocks: ShiftedClocks) -> None:
    """Install the tracer's seccomp filter in a new process, at its first ptrace stop.

    Raises OSError and ThreadEnded.
    """
    program = _program()
    address = ptrace.Registers(pid).words[ptrace.RSP] - ptrace.BELOW_RED_ZONE
    clocks.write(address, struct.pack("<H6xQ", len(program) // 8, address + 16) + program)
    call = (pid, clocks.syscall_at, Syscall.SECCOMP, _SET_FILTER, _KEEP_SPECULATION, address)
    result = ptrace.inject(*call)
    # Without CAP_SYS_ADMIN, a filter needs no_new_privs, which disables setuid programs.
    if result == -errno.EACCES:
        ptrace.inject(pid, clocks.syscall_at, Syscall.PRCTL, _NO_NEW_PRIVS, 1, 0, 0, 0)
        result = ptrace.inject(*call)
    if result:
        raise OSError(-result, f"seccomp: {os.strerror(-result)}")
