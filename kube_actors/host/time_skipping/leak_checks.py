"""Lets LeakSanitizer, which is part of AddressSanitizer, inspect the threads of its program.

LeakSanitizer starts a helper process that shares the program's memory. The helper stops each thread
with ptrace and reads its registers. A thread can have only one tracer, so our tracer emulates the
helper's requests. The tracer does so only among processes that share their memory, which gives the
helper no new rights.
"""

import ctypes
import signal
import struct
from collections.abc import Collection
from typing import Final

from kube_actors.host.time_skipping import ptrace
from kube_actors.host.time_skipping.processes import Process
from kube_actors.host.time_skipping.syscalls import Syscall
from kube_actors.host.time_skipping.threads import Thread

_ATTACH, _DETACH, _GETREGSET = 16, 17, 0x4204
_VECTOR: Final = struct.Struct("<QQ")
_REGISTERS_MAX: Final = 1 << 16
_STOPPED: Final = struct.pack("<i", signal.SIGSTOP << 8 | 0x7F)


class LeakChecks:
    """Tracks the threads that LeakSanitizer's helpers have attached to. Methods raise OSError.

    Attributes:
        helpers: For each such thread, the process ID of its helper.
        stopped: The attached threads that have stopped, and must not be resumed.
    """

    def __init__(self, threads: Collection[Thread]) -> None:
        self._threads = threads
        self.helpers: dict[int, int] = {}
        self.stopped: set[int] = set()

    def answer(self, helper: Process, registers: ptrace.Registers) -> None:
        """Emulate a ``ptrace`` or ``wait4`` call of LeakSanitizer, or leave it to the kernel."""
        first, second, third, fourth, *_ = registers.arguments
        is_wait = registers.words[ptrace.ORIG_RAX] == Syscall.WAIT4
        if not (number := self._find(helper, (first if is_wait else second) & 0xFFFFFFFF)):
            return
        if not is_wait and first == _ATTACH:
            ptrace.request(ptrace.INTERRUPT, number)
            self.helpers[number] = helper.pid
            registers.finish(0)
        elif self.helpers.get(number) != helper.pid:
            return
        elif number not in self.stopped:  # The helper repeats its call until the thread stops.
            ptrace.request(ptrace.INTERRUPT, number)
            registers.words[ptrace.RIP] -= ptrace.SYSCALL_SIZE
            registers.finish(registers.words[ptrace.ORIG_RAX])
        elif is_wait:
            helper.clocks.write(second, _STOPPED)
            registers.finish(first)
        elif first == ptrace.GETREGS:
            helper.clocks.write(fourth, bytes(ptrace.Registers(number).words))
            registers.finish(0)
        elif first == _GETREGSET:
            registers.finish(_copy_registers(number, third, helper, fourth))
        elif first == _DETACH:
            self._detach(number)
            registers.finish(0)

    def forget(self, number: int) -> None:
        """Forget a thread that has ended.

        If it was LeakSanitizer's helper, the threads that it stopped are resumed.
        """
        for attached, helper in list(self.helpers.items()):
            if number in (attached, helper):
                self._detach(attached)

    def _detach(self, number: int) -> None:
        del self.helpers[number]
        if number in self.stopped:
            self.stopped.remove(number)
            ptrace.resume(ptrace.CONT, number, 0)

    def _find(self, helper: Process, inner_id: int) -> int:
        """Translate a thread ID from the PID namespace of LeakSanitizer's helper to the tracer's.

        Returns 0 if the thread is not found.
        """
        for thread in self._threads if helper.shares_memory else ():
            if thread.process is not helper and helper.has_memory_of(thread.number):
                ids = thread.status().partition(b"\nNSpid:")[2].partition(b"\n")[0].split()
                if ids and int(ids[-1]) == inner_id:
                    return thread.number
        return 0


def _copy_registers(thread: int, kind: int, helper: Process, vector_at: int) -> int:
    """Read a thread's registers with PTRACE_GETREGSET on behalf of LeakSanitizer's helper.

    The registers are copied into the helper's memory. Returns 0, or a negative errno.
    """
    address, size = _VECTOR.unpack(helper.clocks.read(vector_at, _VECTOR.size))
    buffer = ctypes.create_string_buffer(min(size, _REGISTERS_MAX))
    vector = (ctypes.c_uint64 * 2)(ctypes.addressof(buffer), len(buffer))
    try:
        ptrace.request(_GETREGSET, thread, ctypes.addressof(vector), kind)
    except OSError as error:
        return -(error.errno or 0)
    helper.clocks.write(address, buffer.raw[: vector[1]])
    helper.clocks.write(vector_at, _VECTOR.pack(address, vector[1]))
    return 0
