"""The ptrace requests that the tracer makes, on x86-64. Each raises OSError if it fails."""

import ctypes
import os
import signal
import struct
from collections.abc import Callable, Sequence
from operator import itemgetter
from typing import Final

CONT, SINGLESTEP, GETREGS, _SETREGS, SYSCALL = 7, 9, 12, 13, 24
SETOPTIONS, _GETEVENTMSG, SEIZE, INTERRUPT, LISTEN = 0x4200, 0x4201, 0x4206, 0x4207, 0x4208
_GETSIGINFO, _SETSIGINFO, _GETSIGMASK, _SETSIGMASK = 0x4202, 0x4203, 0x420A, 0x420B
FOLLOW: Final = 0b10011111
"""The options that mark system call stops, and report fork, vfork, clone, exec and seccomp."""
KILL_ON_EXIT: Final = 1 << 20
BIRTH_EVENTS, EXEC_EVENT, SECCOMP_EVENT, STOP_EVENT = (1, 2, 3), 4, 7, 128
SYSCALL_STOP: Final = signal.SIGTRAP | 0x80
ALL_CHILDREN: Final = 0x40000000
RBX, RAX, RCX, RDX, ORIG_RAX, RIP, CS, RSP = 5, 10, 11, 12, 15, 16, 17, 19
SYSCALL_SIZE: Final = 2
_LOOK_S: Final = 0.05
BELOW_RED_ZONE: Final = 1024
"""How far below its stack pointer the tracer may write in a process that has just been born."""
_ARGUMENTS: Final = (14, 13, 12, 7, 9, 8)
_UNSIGNED: Final = struct.Struct("27Q")
_pick_arguments: Final[Callable[[Sequence[int]], tuple[int, ...]]] = itemgetter(*_ARGUMENTS, RSP)

libc: Final = ctypes.CDLL(None, use_errno=True)
_ptrace: Final = libc.ptrace
_ptrace.argtypes, _ptrace.restype = [ctypes.c_long] * 4, ctypes.c_long
_Words: Final = ctypes.c_long * 27


class ThreadEnded(Exception):
    """A thread ended while the tracer waited for it. The arguments are its ID and wait status."""


def checked(result: int) -> int:
    """Return the result of a function of ``libc``, or raise its OSError."""
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def request(number: int, thread: int, data: int = 0, address: int = 0) -> None:
    """Make one ptrace request."""
    checked(_ptrace(number, thread, address, data))


def resume(number: int, thread: int, delivered: int) -> None:
    """Resume a stopped thread, delivering a signal unless it is 0. A killed thread is ignored."""
    _ptrace(number, thread, 0, delivered)


def event_message(thread: int) -> int:
    """Return the PTRACE_GETEVENTMSG value of a stopped thread, such as a new child's ID."""
    message = ctypes.c_long()
    request(_GETEVENTMSG, thread, ctypes.addressof(message))
    return message.value


class Registers:
    """The registers of a stopped thread."""

    def __init__(self, thread: int) -> None:
        self._thread, self.words = thread, _Words()
        request(GETREGS, thread, ctypes.addressof(self.words))

    @property
    def arguments(self) -> tuple[int, ...]:
        """The six arguments of the system call and the stack pointer, as /proc shows them."""
        return _pick_arguments(_UNSIGNED.unpack(self.words))

    def argument(self, index: int) -> int:
        """Return a single argument of the system call, which is faster than ``arguments``."""
        return int(self.words[_ARGUMENTS[index]]) & (1 << 64) - 1

    def set_arguments(self, *values: int) -> None:
        """Replace the first arguments of the system call."""
        for index, value in zip(_ARGUMENTS, values, strict=False):
            self.words[index] = value
        self.store()

    def finish(self, result: int) -> None:
        """Make the system call return ``result`` without running or restarting it."""
        self.words[RAX], self.words[ORIG_RAX] = result, -1
        self.store()

    def store(self) -> None:
        """Write these registers back to the stopped thread."""
        request(_SETREGS, self._thread, ctypes.addressof(self.words))


class SignalInfo(ctypes.Structure):
    """The ``siginfo_t`` of the signal at which a thread has stopped, with the fields of a timer."""

    _fields_ = (
        *((name, ctypes.c_int) for name in ("number", "errno", "code", "_", "timer", "overrun")),
        ("rest", ctypes.c_char * 104),
    )

    def __init__(self, thread: int) -> None:
        self._thread = thread
        request(_GETSIGINFO, thread, ctypes.addressof(self))

    def store(self) -> None:
        """Write this ``siginfo_t`` back to the thread, so that the signal is delivered with it."""
        request(_SETSIGINFO, self._thread, ctypes.addressof(self))


def signal_mask(thread: int) -> int:
    """Return the signals that a stopped thread blocks, with signal 1 as the lowest bit."""
    mask = ctypes.c_uint64()
    request(_GETSIGMASK, thread, ctypes.addressof(mask), 8)
    return mask.value


def set_signal_mask(thread: int, signals: int) -> None:
    """Replace the signals that a stopped thread blocks."""
    mask = ctypes.c_uint64(signals)
    request(_SETSIGMASK, thread, ctypes.addressof(mask), 8)


def inject(thread: int, syscall_at: int, number: int, *arguments: int) -> int:
    """Inject a system call into a thread that has stopped outside any call; return the result."""
    saved, registers = Registers(thread), Registers(thread)
    mask = signal_mask(thread)
    set_signal_mask(thread, -1)
    registers.words[RIP], registers.words[RAX], registers.words[ORIG_RAX] = syscall_at, number, -1
    registers.set_arguments(*arguments)
    run_to_boundary(thread)
    result: int = run_to_boundary(thread).words[RAX]
    saved.store()
    set_signal_mask(thread, mask)
    return result


def wait_for(thread: int) -> int:
    """Return the next wait status of a thread. SIGCHLD must be blocked.

    The kernel reports the exit of a main thread only after the other threads have been reaped. So
    for a main thread that has been killed, this raises ProcessLookupError.
    """
    try:
        while not (found := os.waitpid(thread, ALL_CHILDREN | os.WNOHANG))[0]:
            if not signal.sigtimedwait([signal.SIGCHLD], _LOOK_S):
                with open(f"/proc/{thread}/status", "rb") as status:
                    if b"\nState:\tZ" in status.read():
                        raise ProcessLookupError("the thread has been killed")
    finally:
        # The SIGCHLDs that were consumed here may have been about other threads.
        signal.raise_signal(signal.SIGCHLD)
    return found[1]


def run_to_boundary(thread: int, on_fault: Callable[[], None] | None = None) -> Registers:
    """Let a stopped thread run to the entry or the exit of a system call. Raises ThreadEnded.

    ``on_fault`` is called at a SIGSEGV, and must move the thread past the instruction.
    """
    was_stopped = False
    while True:
        request(SYSCALL, thread)
        status = wait_for(thread)
        if not os.WIFSTOPPED(status):
            raise ThreadEnded(thread, status)
        if os.WSTOPSIG(status) == SYSCALL_STOP:
            if was_stopped:
                os.kill(thread, signal.SIGSTOP)
            return Registers(thread)
        if on_fault and os.WSTOPSIG(status) == signal.SIGSEGV:
            on_fault()
        was_stopped |= os.WSTOPSIG(status) == signal.SIGSTOP
