"""The requests of ptrace that the tracer makes, on x86-64. Each raises OSError if it fails."""

import ctypes
import os
import signal
import struct
from collections.abc import Callable, Sequence
from operator import itemgetter
from typing import Final

CONT, _GETREGS, _SETREGS, SYSCALL = 7, 12, 13, 24
SETOPTIONS, _GETEVENTMSG, SEIZE, INTERRUPT, LISTEN = 0x4200, 0x4201, 0x4206, 0x4207, 0x4208
_GETSIGMASK, _SETSIGMASK = 0x420A, 0x420B
FOLLOW: Final = 0b10011111
"""The options that mark system call stops, and report fork, vfork, clone, exec and seccomp."""
KILL_ON_EXIT: Final = 1 << 20
BIRTH_EVENTS, EXEC_EVENT, SECCOMP_EVENT, STOP_EVENT = (1, 2, 3), 4, 7, 128
SYSCALL_STOP: Final = signal.SIGTRAP | 0x80
ALL_CHILDREN: Final = 0x40000000
RAX, ORIG_RAX, _RIP, RSP = 10, 15, 16, 19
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
    """Make one request."""
    checked(_ptrace(number, thread, address, data))


def resume(number: int, thread: int, delivered: int) -> None:
    """Make a request that lets a thread go on, with a signal or 0, unless it has been killed."""
    _ptrace(number, thread, 0, delivered)


def event_message(thread: int) -> int:
    """Return the detail of the event at which a thread has stopped, such as a child's ID."""
    message = ctypes.c_long()
    request(_GETEVENTMSG, thread, ctypes.addressof(message))
    return message.value


class Registers:
    """The registers of a stopped thread."""

    def __init__(self, thread: int) -> None:
        self._thread, self.words = thread, _Words()
        request(_GETREGS, thread, ctypes.addressof(self.words))

    @property
    def arguments(self) -> tuple[int, ...]:
        """The six arguments of the system call and the stack pointer, as /proc shows them."""
        return _pick_arguments(_UNSIGNED.unpack(self.words))

    def set_arguments(self, *values: int) -> None:
        """Replace the first arguments of the system call."""
        for index, value in zip(_ARGUMENTS, values, strict=False):
            self.words[index] = value
        self.store()

    def finish(self, result: int) -> None:
        """Make the system call return ``result``, and neither run nor restart."""
        self.words[RAX], self.words[ORIG_RAX] = result, -1
        self.store()

    def store(self) -> None:
        """Give the thread these registers."""
        request(_SETREGS, self._thread, ctypes.addressof(self.words))


def inject(thread: int, syscall_at: int, number: int, *arguments: int) -> int:
    """Have a thread that has stopped outside a system call make one, and return the result."""
    saved, registers = Registers(thread), Registers(thread)
    mask, blocked = ctypes.c_long(), ctypes.c_long(-1)
    request(_GETSIGMASK, thread, ctypes.addressof(mask), 8)
    request(_SETSIGMASK, thread, ctypes.addressof(blocked), 8)
    registers.words[_RIP], registers.words[RAX], registers.words[ORIG_RAX] = syscall_at, number, -1
    registers.set_arguments(*arguments)
    _run_to_boundary(thread)
    result: int = _run_to_boundary(thread).words[RAX]
    saved.store()
    request(_SETSIGMASK, thread, ctypes.addressof(mask), 8)
    return result


def _run_to_boundary(thread: int) -> Registers:
    """Let a stopped thread run to the entry or the exit of its system call. Raises ThreadEnded."""
    was_stopped = False
    while True:
        request(SYSCALL, thread)
        status = os.waitpid(thread, ALL_CHILDREN)[1]
        if not os.WIFSTOPPED(status):
            raise ThreadEnded(thread, status)
        if os.WSTOPSIG(status) == SYSCALL_STOP:
            if was_stopped:
                os.kill(thread, signal.SIGSTOP)
            return Registers(thread)
        was_stopped |= os.WSTOPSIG(status) == signal.SIGSTOP
