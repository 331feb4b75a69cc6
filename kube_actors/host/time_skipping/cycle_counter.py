"""Makes the CPU's cycle counter (TSC) jump along with skipped time, without changing any code.

With PR_SET_TSC, the instructions RDTSC and RDTSCP raise SIGSEGV, and the tracer supplies their
results. Threads inherit that setting, and keep it across ``exec``. A program's counter gains the
time that is skipped after its start. Until the first jump after its start, its counter therefore
equals the machine's, and a program that reads the counter often is allowed to do so directly.

If the reading thread blocks or ignores SIGSEGV, the kernel unblocks the signal and resets its
action before the tracer is notified. The tracer therefore records the action, and restores the
action and the signal mask.
"""

import glob
import os
import signal
import struct
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable
from functools import cache
from typing import Final

from kube_actors.host.time_skipping import ptrace
from kube_actors.host.time_skipping.counter_rate import MachineCounter
from kube_actors.host.time_skipping.processes import SECOND, Process, field, read_file
from kube_actors.host.time_skipping.syscalls import Syscall
from kube_actors.host.time_skipping.threads import Thread
from kube_actors.host.time_skipping.waits import WORKS

GET_TSC, SET_TSC, _ALLOWED, _TRAPPED = 25, 26, 1, 2
_RDTSC, _RDTSCP = b"\x0f\x31", b"\x0f\x01\xf9"
_SI_KERNEL: Final = 0x80
_ACTION: Final = struct.Struct("<QQ16x")
"""The kernel's ``struct sigaction``, of which the handler and the flags are read."""
_DEFAULT_ACTION: Final = bytes(_ACTION.size)
_SA_RESETHAND: Final = 0x80000000
_SEGV: Final = 1 << signal.SIGSEGV - 1
_OTHER_FAULTS: Final = sum(1 << each - 1 for each in (signal.SIGILL, signal.SIGBUS, signal.SIGFPE))
_FREE_AFTER: Final = 200
"""After this many emulated reads, a program that has seen no clock jump gets the real counter."""
_RETRIES_MAX: Final = 1000
_OFTEN_NS: Final = 200_000
"""Counter reads closer together than this are reported, as emulating them slows the program."""
_CODE_32_BIT, _PRCTL_32_BIT = 0x23, 172

Caller = Callable[[Thread, int, tuple[int, ...]], int | None]
"""Has a sleeping thread make a system call, and returns the result, or None if it has woken."""


class _Program:
    """The emulated cycle counter of one process, and its action for SIGSEGV.

    Attributes:
        start_ns: The time that had been skipped when the program started.
        is_free: Whether some of its threads may read the CPU's real counter, without a trap.
        trapped: While ``is_free``, the threads whose reads are known to raise SIGSEGV.
        own_traps: The threads that have enabled the trap themselves, with PR_SET_TSC.
        filters: The number of seccomp filters that the program started with.
    """

    def __init__(self, start_ns: int, action: bytes, filters: bytes) -> None:
        self.start_ns, self.action, self.filters = start_ns, action, filters
        self.is_free = True
        self.trapped: set[int] = set()
        self.own_traps: set[int] = set()
        self.reads = self.retries = self.read_ns = 0

    @property
    def handler(self) -> int:
        """The address of the program's SIGSEGV handler, or SIG_DFL or SIG_IGN."""
        return int(_ACTION.unpack(self.action)[0])


class CycleCounters:
    """Emulates the CPU's cycle counter in every traced process except the tracer's parent.

    Methods raise OSError and ThreadEnded.

    Attributes:
        slowed_ns: Maps each warning about a program that reads the counter often to the time that
            the program has spent doing so.
    """

    def __init__(self, call: Caller) -> None:
        self._call, self._machine = call, MachineCounter()
        self._programs: dict[int, _Program] = {}
        self.slowed_ns: Counter[str] = Counter()

    def born(self, thread: Thread, parent: int) -> None:
        """Start emulating the cycle counter for a new process, at its first ptrace stop."""
        process, pid, registers = thread.process, thread.number, ptrace.Registers(thread.number)
        syscall_at = registers.words[ptrace.RIP] - ptrace.SYSCALL_SIZE
        if inherited := self._programs.get(parent):
            program = _Program(inherited.start_ns, inherited.action, inherited.filters)
        else:
            program = _Program(process.shared.skipped_ns, _DEFAULT_ACTION, _filters(thread))
        self._programs[pid] = program
        # The tracer could not distinguish this process's counter reads from real faults.
        if not process.is_shifted:
            if registers.words[ptrace.CS] != _CODE_32_BIT:
                ptrace.inject(pid, syscall_at, Syscall.PRCTL, SET_TSC, _ALLOWED)
        elif inherited:
            program.is_free = inherited.is_free
            if _was_reset(thread, program):  # The flag CLONE_CLEAR_SIGHAND resets the action.
                program.action = _DEFAULT_ACTION
        else:
            address = registers.words[ptrace.RSP] - ptrace.BELOW_RED_ZONE
            ptrace.inject(pid, syscall_at, Syscall.RT_SIGACTION, signal.SIGSEGV, 0, address, 8)
            program.action = process.clocks.read(address, _ACTION.size)
            program.is_free = not _set_mode(process, pid, _TRAPPED)

    def executed(self, thread: Thread) -> None:
        """Reset the emulated cycle counter of a process that is at its ptrace stop for ``exec``."""
        process = thread.process
        if not (before := self._programs.get(process.pid)):
            return
        action = before.action if before.handler == signal.SIG_IGN else _DEFAULT_ACTION
        program = _Program(process.shared.skipped_ns, action, _filters(thread))
        self._programs[process.pid] = program
        if not process.is_shifted:
            self._free_unreadable(process.pid)
        elif before.is_free:
            ptrace.run_to_boundary(process.pid)
            program.is_free = not _set_mode(process, process.pid, _TRAPPED)
        else:
            program.is_free = False

    def forget(self, process: Process) -> None:
        """Discard the emulated cycle counter of a process that has ended."""
        self._programs.pop(process.pid, None)

    def answer(self, thread: Thread, registers: ptrace.Registers) -> None:
        """Handle a system call that concerns the emulation of the cycle counter.

        A ``sigaction`` for SIGSEGV is recorded, and PR_GET_TSC or PR_SET_TSC is emulated.
        """
        clocks = thread.process.clocks
        if not (program := self._programs.get(thread.process.pid)):
            return
        first, second, *_ = registers.arguments
        if registers.words[ptrace.ORIG_RAX] == Syscall.RT_SIGACTION:
            if second:
                program.action = clocks.read(second, _ACTION.size)
        elif first == GET_TSC:
            mode = _TRAPPED if thread.number in program.own_traps else _ALLOWED
            clocks.write(second, struct.pack("<i", mode))
            registers.finish(0)
        elif second == _TRAPPED:
            program.own_traps.add(thread.number)
        elif second == _ALLOWED:
            program.own_traps.discard(thread.number)
            registers.finish(0)

    def absorbs(self, thread: Thread, threads: Collection[Thread]) -> bool:
        """Handle a SIGSEGV that a read of the cycle counter may have raised.

        Returns False if the signal must be delivered to the program.
        """
        process = thread.process
        if not (process.is_shifted and (program := self._programs.get(process.pid))):
            return False
        registers, code = ptrace.Registers(thread.number), ptrace.SignalInfo(thread.number).code
        if code == _SI_KERNEL and thread.number not in program.own_traps:
            instruction = process.clocks.read_some(registers.words[ptrace.RIP], len(_RDTSCP))
            if instruction.startswith((_RDTSC, _RDTSCP)):
                self._read(thread, program, registers, is_rdtscp=instruction == _RDTSCP)
                _restore_signal(thread, program, is_alone=len(threads) == 1)
                return True
        if program.handler in (signal.SIG_DFL, signal.SIG_IGN):
            return False
        if len(threads) > 1:
            _stop_running(each for each in threads if each is not thread)
            if _was_reset(thread, program):
                # Another thread's counter read may have reset the action. Drop the signal: a real
                # fault recurs until the action is restored.
                program.retries += 1
                return code > 0 and program.retries < _RETRIES_MAX
        if _ACTION.unpack(program.action)[1] & _SA_RESETHAND:
            program.action = _DEFAULT_ACTION
        if len(threads) == 1 or code <= 0:
            return False
        # No other thread may read the counter until this thread has entered its handler.
        ptrace.request(ptrace.SINGLESTEP, thread.number, signal.SIGSEGV)
        if not os.WIFSTOPPED(status := ptrace.wait_for(thread.number)):
            raise ptrace.ThreadEnded(thread.number, status)
        # The kernel sends a second SIGSEGV if the handler has no stack.
        return os.WSTOPSIG(status) != signal.SIGSEGV

    def prepare_jump(self, process: Process, threads: Collection[Thread]) -> str:
        """Before the clock jumps, make a process's reads of the cycle counter trap again.

        Returns why the clock must not jump yet, or "".
        """
        program = self._programs.get(process.pid)
        if not (program and program.is_free and process.is_shifted):
            return ""
        for thread in [each for each in threads if each.number not in program.trapped]:
            if not thread.may_be_interrupted():
                return f"the cycle counter of {process.name} cannot be shifted during this wait"
            is_allowed = _filters(thread) == program.filters
            result = self._call(thread, Syscall.PRCTL, (SET_TSC, _TRAPPED)) if is_allowed else -1
            if result is None:
                return WORKS
            if result:
                return f"the cycle counter of {process.name} cannot be shifted under seccomp"
            program.trapped.add(thread.number)
        program.is_free, program.reads = False, 0
        program.trapped.clear()
        return WORKS  # The threads' states have to be read again.

    def _read(
        self, thread: Thread, program: _Program, registers: ptrace.Registers, *, is_rdtscp: bool
    ) -> None:
        process, now_ns = thread.process, time.monotonic_ns()
        gained_ns = process.shared.skipped_ns - program.start_ns
        if is_rdtscp:
            stat = read_file(f"/proc/{thread.number}/stat").rpartition(b")")[2].split()
            registers.words[ptrace.RCX] = _processor_id(int(stat[36]))
        self._supply(registers, gained_ns, _RDTSCP if is_rdtscp else _RDTSC)
        program.reads += 1
        if program.reads > _FREE_AFTER:
            may_be_free = not gained_ns and _filters(thread) == program.filters
            if may_be_free and _set_mode(process, thread.number, _ALLOWED):
                program.is_free = True
                program.trapped.discard(thread.number)
            elif now_ns - program.read_ns < _OFTEN_NS:
                note = f"{process.name} reads the cycle counter often, which slows it down"
                self.slowed_ns[note] += now_ns - program.read_ns
        program.read_ns = now_ns

    def _supply(self, registers: ptrace.Registers, gained_ns: int, instruction: bytes) -> None:
        count = self._machine.cycles(gained_ns) + self._machine.read()
        registers.words[ptrace.RDX], registers.words[ptrace.RAX] = divmod(count, 1 << 32)
        registers.words[ptrace.RIP] += len(instruction)
        registers.store()

    def _free_unreadable(self, pid: int) -> None:
        """Stop trapping a new program's cycle counter reads, if its memory is inaccessible.

        The tracer runs ``prctl`` in place of the program's first system call, and then repeats that
        call. Until then only the dynamic loader reads the counter, with RDTSC.
        """
        ptrace.run_to_boundary(pid)
        saved = ptrace.run_to_boundary(pid, lambda: self._supply(ptrace.Registers(pid), 0, _RDTSC))
        borrowed = ptrace.Registers(pid)
        if saved.words[ptrace.CS] == _CODE_32_BIT:
            borrowed.words[ptrace.ORIG_RAX] = _PRCTL_32_BIT
            borrowed.words[ptrace.RBX], borrowed.words[ptrace.RCX] = SET_TSC, _ALLOWED
        else:
            borrowed.words[ptrace.ORIG_RAX] = Syscall.PRCTL
        borrowed.set_arguments(SET_TSC, _ALLOWED)
        ptrace.run_to_boundary(pid)
        saved.words[ptrace.RIP] -= ptrace.SYSCALL_SIZE
        saved.finish(saved.words[ptrace.ORIG_RAX])


def _set_mode(process: Process, thread: int, mode: int) -> bool:
    return not ptrace.inject(thread, process.clocks.syscall_at, Syscall.PRCTL, SET_TSC, mode)


def _filters(thread: Thread) -> bytes:
    """Count a thread's seccomp filters.

    The count shows if the program has added its own filter, which might kill the program when the
    tracer injects a ``prctl`` call.
    """
    status = read_file(f"/proc/{thread.number}/status")
    return status.partition(b"Seccomp_filters:")[2].partition(b"\n")[0]


def _stop_running(threads: Iterable[Thread]) -> None:
    """Interrupt the running threads with ptrace, and wait up to a second for them to stop."""
    running = [thread for thread in threads if _is_runnable(thread)]
    for thread in running:
        ptrace.resume(ptrace.INTERRUPT, thread.number, 0)
    end_ns = time.monotonic_ns() + SECOND
    while any(map(_is_runnable, running)) and time.monotonic_ns() < end_ns:
        time.sleep(0.00002)


def _is_runnable(thread: Thread) -> bool:
    """Check whether a thread is running, or about to.

    ``Thread.is_running`` misses a thread whose wake-up is still on its way to another processor.
    """
    try:
        return field(thread.status(), b"State") == b"R"
    except OSError:  # The thread has ended.
        return False


def _was_reset(thread: Thread, program: _Program) -> bool:
    if program.handler == signal.SIG_DFL:
        return False
    name = b"SigIgn" if program.handler == signal.SIG_IGN else b"SigCgt"
    return not int(field(thread.status(), name), 16) & _SEGV


def _restore_signal(thread: Thread, program: _Program, *, is_alone: bool) -> None:
    """Restore the action and mask of SIGSEGV, which the kernel may reset at a counter read.

    A read of the cycle counter is intercepted as a SIGSEGV. If the thread had blocked that signal,
    the kernel unblocks it and resets its handler, so a reset handler shows that it was blocked.
    Without a handler, SIGSEGV is assumed to have been blocked if SIGILL, SIGBUS and SIGFPE are.
    """
    mask, clocks = ptrace.signal_mask(thread.number), thread.process.clocks
    was_blocked = mask & _OTHER_FAULTS == _OTHER_FAULTS
    if was_reset := _was_reset(thread, program):
        clocks.write(clocks.scratch_at, program.action)
        arguments = (signal.SIGSEGV, clocks.scratch_at, 0, 8)
        ptrace.inject(thread.number, clocks.syscall_at, Syscall.RT_SIGACTION, *arguments)
        program.retries = 0
    if program.handler not in (signal.SIG_DFL, signal.SIG_IGN):
        was_blocked = was_reset and (is_alone or was_blocked)
    if was_blocked:
        ptrace.set_signal_mask(thread.number, mask | _SEGV)


@cache
def _processor_id(processor: int) -> int:
    """Return the value that RDTSCP reports on Linux: the NUMA node and the processor."""
    nodes = glob.glob("node[0-9]*", root_dir=f"/sys/devices/system/cpu/cpu{processor}")
    return (int(nodes[0].removeprefix("node")) if nodes else 0) << 12 | processor
