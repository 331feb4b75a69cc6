"""Alarms, interval timers, POSIX timers and timerfds.

The kernel's timers would ignore the jumps by which idle time is skipped, so the tracer tracks and
fires timers itself. Timers of CPU time, and calls with wrong arguments, are left to the kernel.
"""

import ctypes
import fcntl
import os
import select
import signal
import struct
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from itertools import count
from typing import Final

from kube_actors.host.time_skipping import ptrace
from kube_actors.host.time_skipping.processes import (
    NEVER,
    SECOND,
    Process,
    field,
    packed,
    read_file,
    unpacked,
)
from kube_actors.host.time_skipping.syscalls import Syscall
from kube_actors.host.time_skipping.vdso import ELAPSED_CLOCKS, WALL_CLOCKS
from kube_actors.host.time_skipping.waits import Arguments

_SI_TIMER: Final = -2
_OVERRUNS_MAX: Final = (1 << 31) - 1
_TIMER_INFO: Final = struct.Struct("<8xi4xi")
"""The code and the timer in a ``siginfo_t``, which the overruns follow."""
_POSIX_CALLS: Final = (
    *(Syscall.TIMER_SETTIME, Syscall.TIMER_GETTIME),
    *(Syscall.TIMER_GETOVERRUN, Syscall.TIMER_DELETE),
)
_SET_TICKS: Final = 0x40085400
_TIMERFD: Final = "anon_inode:[timerfd]"
_PARKED: Final = packed(100 * 365 * 86400 * SECOND)
_Setting: Final = ctypes.c_long * 4


class _Timer:
    def __init__(self, process: Process, fire: Callable[[int], object]) -> None:
        self.process, self.fire = process, fire
        self.due_ns, self.interval_ns = NEVER, 0

    def setting(self, unit_ns: int = 1) -> bytes:
        left_ns = 0 if self.due_ns == NEVER else max(unit_ns, self.process.until(self.due_ns))
        return packed(self.interval_ns, unit_ns) + packed(left_ns, unit_ns)


class _Signal:
    """The signal of a POSIX timer. It is queued only once; further expirations are overruns.

    Attributes:
        overruns: The overrun count of the queued signal, or None if no signal is queued.
        delivered_overruns: The overrun count of the last signal that the program received.
    """

    def __init__(self, pid: int, timer: int, description: bytes) -> None:
        number, value = field(description, b"signal").split(b"/")
        kind, _, target = field(description, b"notify").partition(b"/")
        self._pid, self._timer, self._is_silent = pid, timer, kind == b"none"
        self._number, self._value = int(number), int(value, 16)
        self._thread = int(target[4:]) if target.startswith(b"tid") else 0
        self.overruns: int | None = None
        self.delivered_overruns = 0

    def send(self, times: int) -> None:
        """Report ``times`` expirations of a timer: queue its signal, or count them as overruns."""
        if self._is_silent:
            return
        self.notice_delivery()
        if self.overruns is not None:
            self.overruns = min(self.overruns + times, _OVERRUNS_MAX)
            return
        self.overruns = min(times - 1, _OVERRUNS_MAX)
        fields = (self._number, 0, _SI_TIMER, self._timer, self.overruns, self._value)
        call: tuple[int, ...] = (Syscall.RT_SIGQUEUEINFO, self._pid)
        if self._thread:
            call = (Syscall.RT_TGSIGQUEUEINFO, self._pid, self._thread)
        info = struct.pack("<iii4xiiQ96x", *fields)
        ptrace.checked(ptrace.libc.syscall(*call, self._number, info))

    def deliver(self) -> int:
        """Record that the program has received the timer's signal; return its overrun count."""
        if self.overruns is not None:
            self.delivered_overruns, self.overruns = self.overruns, None
        return self.delivered_overruns

    def notice_delivery(self) -> None:
        """Detect that the program got the timer's signal without a ptrace stop.

        That happens if the program reads the signal from a signalfd, for example.
        """
        if self.overruns is not None:
            status = read_file(f"/proc/{self._thread or self._pid}/status")
            pending = int(field(status, b"SigPnd" if self._thread else b"ShdPnd"), 16)
            if not pending >> (self._number - 1) & 1:
                self.deliver()


_Key = tuple[int, int]
"""A process and one of its POSIX timers or -1 for its alarm; or 0 and the mark of a timerfd."""


class Timers:
    """Emulates the timers of all traced processes, so that clock jumps make the timers fire.

    The function ``processes`` returns the processes that may share a timerfd.
    """

    def __init__(self, processes: Callable[[], Iterable[Process]]) -> None:
        self._processes = processes
        self._timers: dict[_Key, _Timer] = {}
        self._signals: dict[int, dict[int, _Signal]] = {}
        self._marks = count(1)

    def next_due_ns(self) -> int:
        """Return the time at which the next timer is due."""
        return min([timer.due_ns for timer in self._timers.values()], default=NEVER)

    def fire(self, now_ns: int) -> bool:
        """Fire the timers that are due, and return whether any timer fired."""
        due = [item for item in self._timers.items() if item[1].due_ns <= now_ns]
        for key, timer in due:
            period_ns = int(timer.interval_ns / timer.process.adjustment.rate)
            times = (now_ns - timer.due_ns) // period_ns + 1 if period_ns else 1
            timer.due_ns += times * period_ns
            try:
                timer.fire(times)
            except OSError:
                period_ns = 0
            if not period_ns:
                del self._timers[key]
        return bool(due)

    def forget(self, process: Process, *, keep_alarm: bool = False) -> None:
        """Drop the timers of a process that has ended or called ``exec``.

        ``keep_alarm`` is for ``exec``, across which a process keeps its alarm.
        """
        self._signals.pop(process.pid, None)
        for pid, number in list(self._timers):
            if pid == process.pid and not (keep_alarm and number < 0):
                del self._timers[pid, number]

    def rescale(self, process: Process, factor: float) -> None:
        """Multiply the time left on a process's timers by ``factor``, as its clock rate changed."""
        now_ns = process.shared.now()
        for timer in self._timers.values():
            if timer.process is process:
                timer.due_ns = now_ns + int((timer.due_ns - now_ns) * factor)

    def answer(self, process: Process, registers: ptrace.Registers) -> None:
        """Emulate the timer call at which a thread has stopped, or leave the call to the kernel."""
        call, arguments = registers.words[ptrace.ORIG_RAX], registers.arguments
        result = None
        with suppress(OSError, ValueError):
            if call in (Syscall.ALARM, Syscall.SETITIMER, Syscall.GETITIMER):
                result = self._alarm(process, call, arguments)
            elif call in _POSIX_CALLS:
                result = self._posix_timer(process, call, arguments)
            elif call in (Syscall.TIMERFD_SETTIME, Syscall.TIMERFD_GETTIME):
                result = self._timerfd(process, call, arguments)
        if result is not None:
            registers.finish(result)

    def count_overruns(self, process: Process, thread: int) -> None:
        """Fill in the overrun count of a timer signal that is about to be delivered to a thread."""
        if signals := self._signals.get(process.pid):
            info = ptrace.SignalInfo(thread)
            if info.code == _SI_TIMER and info.timer in signals:
                info.overrun = signals[info.timer].deliver()
                info.store()

    def count_awaited_overruns(self, process: Process, info_at: int) -> None:
        """Fill in the overrun count of a signal that ``sigtimedwait`` wrote to ``info_at``."""
        signals = self._signals.get(process.pid, {})
        code, timer = _TIMER_INFO.unpack(process.clocks.read(info_at, _TIMER_INFO.size))
        if code == _SI_TIMER and timer in signals:
            overruns = struct.pack("<i", signals[timer].deliver())
            process.clocks.write(info_at + _TIMER_INFO.size, overruns)

    def _report(self, process: Process, key: _Key, address: int, unit_ns: int = 1) -> None:
        if address:
            timer = self._timers.get(key)
            process.clocks.write(address, timer.setting(unit_ns) if timer else bytes(32))

    def _set(self, key: _Key, timer: _Timer) -> None:
        if timer.due_ns == NEVER:
            self._timers.pop(key, None)
        else:
            self._timers[key] = timer

    def _alarm(self, process: Process, call: int, arguments: Arguments) -> int | None:
        key, first = (process.pid, -1), arguments[0] & 0xFFFFFFFF
        timer = _Timer(process, lambda times: os.kill(process.pid, signal.SIGALRM))
        if call == Syscall.ALARM:
            old = self._timers.get(key)
            timer.due_ns = process.after(first * SECOND) if first else NEVER
            self._set(key, timer)
            return max(1, round(process.until(old.due_ns) / SECOND)) if old else 0
        if first != signal.ITIMER_REAL:
            return None
        if call == Syscall.GETITIMER:
            self._report(process, key, arguments[1], 1000)
            return 0
        if arguments[1]:
            _arm(timer, arguments[1], None, 1000)
        self._report(process, key, arguments[2], 1000)
        self._set(key, timer)
        return 0

    def _posix_timer(self, process: Process, call: int, arguments: Arguments) -> int | None:
        key = (process.pid, arguments[0] & 0x7FFFFFFF)
        signals = self._signals.setdefault(process.pid, {})
        if call == Syscall.TIMER_GETOVERRUN:
            if key[1] not in signals:
                return None
            signals[key[1]].notice_delivery()
            return signals[key[1]].delivered_overruns
        if call == Syscall.TIMER_DELETE:
            signals.pop(key[1], None)
            self._timers.pop(key, None)
            return None
        with open(f"/proc/{process.pid}/timers", "rb") as file:
            text = file.read().partition(b"ID: %d\n" % key[1])[2]
        if (clock := int(field(text, b"ClockID"))) not in ELAPSED_CLOCKS:
            return None
        if call == Syscall.TIMER_GETTIME:
            self._report(process, key, arguments[1])
            return 0
        timer = _Timer(process, signals.setdefault(key[1], _Signal(*key, text)).send)
        _arm(timer, arguments[2], clock if arguments[1] & 1 else None)
        self._report(process, key, arguments[3])
        self._set(key, timer)
        return 0

    def _timerfd(self, process: Process, call: int, arguments: Arguments) -> int | None:
        """Emulate ``timerfd_settime`` or ``timerfd_gettime``.

        The kernel's timer is set to the far future. Its interval holds a mark: a number that
        identifies the emulated timer.
        """
        descriptor = arguments[0] & 0xFFFFFFFF
        borrowed = process.borrow(descriptor)
        try:
            if call == Syscall.TIMERFD_GETTIME:
                self._report(process, (0, _mark_of(borrowed)), arguments[1])
                return 0
            mark, is_absolute = next(self._marks), arguments[1] & 1
            timer = _Timer(process, partial(self._tick, process, descriptor, mark))
            _arm(timer, arguments[2], _detail(borrowed, b"clockid") if is_absolute else None)
            if arguments[3]:
                self._report(process, (0, _mark_of(borrowed)), arguments[3])
            self._timers.pop((0, _park(borrowed, mark)), None)
        finally:
            os.close(borrowed)
        self._set((0, mark), timer)
        return 0

    def _tick(self, owner: Process, descriptor: int, mark: int, times: int) -> None:
        """Add expirations to a timerfd, in whichever process has it. Raises OSError if closed."""
        if _add_ticks(owner, descriptor, mark, times):
            return
        for process in self._processes():
            with suppress(OSError):
                for number, target in process.descriptors().items():
                    if target == _TIMERFD and _add_ticks(process, number, mark, times):
                        return
        raise FileNotFoundError("the timer is closed")


def _arm(timer: _Timer, address: int, clock: int | None, unit_ns: int = 1) -> None:
    """Set a timer from the ``itimerspec`` or ``itimerval`` at ``address``.

    The value is a point in time on ``clock``, or a duration if ``clock`` is None.
    """
    process = timer.process
    setting = process.clocks.read(address, 32)
    timer.interval_ns = unpacked(setting[:16], unit_ns)
    if value_ns := unpacked(setting[16:], unit_ns):
        if clock is not None:
            value_ns -= process.reading(clock, is_wall=clock in WALL_CLOCKS)
        timer.due_ns = process.after(value_ns)


def _mark_of(timerfd: int) -> int:
    setting = _Setting()
    ptrace.checked(ptrace.libc.timerfd_gettime(timerfd, setting))
    return int(setting[0] * SECOND + setting[1])


def _park(timerfd: int, mark: int) -> int:
    """Keep the kernel from firing an emulated timerfd, by setting it to the far future.

    Its interval stores ``mark``, the ID of the emulated timer. Returns the ID stored there before.
    """
    old = _Setting()
    ptrace.checked(ptrace.libc.timerfd_settime(timerfd, 0, packed(mark) + _PARKED, old))
    return int(old[0] * SECOND + old[1])


def _detail(timerfd: int, name: bytes) -> int:
    return int(field(read_file(f"/proc/self/fdinfo/{timerfd}"), name))


def _add_ticks(process: Process, descriptor: int, mark: int, times: int) -> bool:
    try:
        borrowed = process.borrow(descriptor)
    except OSError:
        return False
    try:
        if is_found := _mark_of(borrowed) == mark:
            unread = select.poll()
            unread.register(borrowed, select.POLLIN)
            times += _detail(borrowed, b"ticks") if unread.poll(0) else 0
            fcntl.ioctl(borrowed, _SET_TICKS, struct.pack("<Q", times))
    except OSError:  # The descriptor is no longer a timerfd.
        return False
    finally:
        os.close(borrowed)
    return is_found
