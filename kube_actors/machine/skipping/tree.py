"""The processes of one command: until when they all wait, and the clocks of its Go programs.

An idle Go program has one thread in ``epoll_pwait``, whose timeout is its next timer. SIGURG, which
the runtime otherwise uses for preemption, makes that thread read the clock and wait anew.
"""

import ctypes
import math
import os
import signal
import struct
import sys
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from functools import cache
from typing import Final

from kube_actors.machine.skipping import procfs, tracer
from kube_actors.machine.skipping.procfs import Call
from kube_actors.machine.skipping.vdso import ELAPSED_CLOCKS, ShiftedClocks

_TGKILL: Final = 234
_MONITOR_SLEEP_MAX: Final = (0, 10_000_000)
"""The longest ``nanosleep`` of Go's monitor thread. A longer one is the program's own."""
_NOTE_AFTER_S: Final = 1.0


def traced(command: Sequence[str]) -> list[str]:
    """Return the command line that runs ``command`` for a ``ProcessTree``."""
    return [sys.executable, "-I", "-S", tracer.__file__, *command]


@cache
def _libc() -> ctypes.CDLL:
    return ctypes.CDLL(None)


class _Busy(Exception):
    """Time cannot be skipped now. The argument is the reason, unless that is ordinary work."""


class _GoProcess:
    def __init__(self, pid: int, now_s: float) -> None:
        self.clocks = ShiftedClocks(pid, ELAPSED_CLOCKS)
        self._pid, self._woken_s = pid, now_s
        self._pollers: list[int] = []
        self._sockets, self._peer = frozenset[str](), ""

    def next_timer_s(self, calls: dict[int, Call]) -> float:
        """Return a time that is not after the next timer: every wait began after the last wake."""
        timeouts_ms = {}
        for thread, call in calls.items():
            if call.name == "epoll":
                timeouts_ms[thread] = ctypes.c_int(call.arguments[3]).value
            elif call.name not in ("futex", "read", "wait") and not self._is_monitor(call):
                raise _Busy("a thread waits in a system call outside Go's scheduler")
        if not timeouts_ms:
            raise _Busy
        self._pollers = [thread for thread, timeout in timeouts_ms.items() if timeout >= 0]
        timeout_ms = min((timeouts_ms[thread] for thread in self._pollers), default=math.inf)
        return self._woken_s + timeout_ms / 1000

    def _is_monitor(self, call: Call) -> bool:
        if call.name != "nanosleep":
            return False
        duration = self.clocks.read(call.arguments[0], 16).ljust(16, b"\0")
        return struct.unpack("<qq", duration) <= _MONITOR_SLEEP_MAX

    def outside_peer(self, known_ports: Collection[int]) -> str:
        if (sockets := procfs.socket_inodes(self._pid)) != self._sockets:
            self._peer = procfs.outside_peer(self._pid, sockets, known_ports)
            self._sockets = sockets
        return self._peer

    def wake(self, now_s: float | None) -> None:
        self._woken_s = self._woken_s if now_s is None else now_s
        for thread in self._pollers:
            _libc().syscall(*map(ctypes.c_long, (_TGKILL, self._pid, thread, signal.SIGURG)))


class ProcessTree:
    """A child that was started through ``traced``, with all its descendants.

    Args:
        pid: The child.
        served_ports: Returns those of our event loop; None if the tree can reach nothing else.
        note: Gets each reason that has kept the tree in real time for a while, once.
    """

    def __init__(
        self,
        pid: int,
        served_ports: Callable[[], Collection[int] | None],
        note: Callable[[str], None],
    ) -> None:
        self._root, self._served_ports, self._note = pid, served_ports, note
        self._programs: dict[int, _GoProcess] = {}
        self._children: dict[int, tuple[int, list[int]]] = {}
        self._offset_s = 0.0
        self._blocked_s: dict[str, float] = {}

    def idle_until(self, now_s: float) -> float | None:
        """Return the time until which all processes wait; None if time must not be skipped."""
        try:
            due_s = self._scan(now_s)
        except _Busy as busy:
            reason = str(busy)
            if reason and now_s > self._blocked_s.setdefault(reason, now_s) + _NOTE_AFTER_S:
                self._blocked_s[reason] = math.inf
                self._note(reason)
            return None
        except OSError:
            return None  # A thread or process has just ended.
        self._blocked_s = {text: at_s for text, at_s in self._blocked_s.items() if at_s > now_s}
        return due_s

    def is_running(self) -> bool:
        """Check whether any thread uses a CPU or waits for one."""
        try:
            for pid in self._members():
                if procfs.name_and_state(pid)[1] != "Z":
                    _calls(pid)
        except PermissionError:
            return False
        except (_Busy, OSError):
            return True
        return False

    def shift(self, offset_s: float) -> None:
        """Put the clocks of all present and future Go programs this far ahead."""
        self._offset_s = offset_s
        for program in self._programs.values():
            program.clocks.shift(offset_s)

    def wake(self, idle_at_s: float | None = None) -> None:
        """Make the programs read their clocks. Give the time if ``idle_until`` just succeeded."""
        for program in self._programs.values():
            program.wake(idle_at_s)

    def close(self) -> None:
        """Release the processes' memory."""
        while self._programs:
            self._programs.popitem()[1].clocks.close()

    def _members(self) -> dict[int, int]:
        """Return the CPU time of each process. One that has not run has the same children."""
        known, self._children = self._children, {}
        pending = [self._root]
        for pid in pending:
            used_ns = procfs.cpu_ns(pid)
            is_known = pid in known and known[pid][0] == used_ns
            self._children[pid] = known[pid] if is_known else (used_ns, procfs.children(pid))
            pending += self._children[pid][1]
        return {pid: used_ns for pid, (used_ns, _) in self._children.items()}

    def _scan(self, now_s: float) -> float:
        used_ns = self._members()
        for pid, program in list(self._programs.items()):
            if not program.clocks.is_current():
                self._programs.pop(pid).clocks.close()
        others = {pid: procfs.name_and_state(pid) for pid in used_ns if pid not in self._programs}
        for pid, (_, state) in others.items():
            if state == "T" and tracer.is_go_program(f"/proc/{pid}/exe"):
                self._adopt(pid, now_s)
                raise _Busy
        due_s = [program.next_timer_s(_calls(pid)) for pid, program in self._programs.items()]
        for pid, (name, state) in others.items():
            if state != "Z" and not _is_wrapper(pid, name):
                reason = f"{name} runs on the machine's clock"
                raise _Busy(reason if due_s else "the command runs no Go program")
        ports = self._served_ports()
        for program in self._programs.values():
            if ports is not None and (peer := program.outside_peer(ports)):
                raise _Busy(f"it is connected to {peer}, outside the cluster")
        # Threads are read one by one, so one of them may have woken another that was already read.
        if not due_s or any(procfs.cpu_ns(pid) != before for pid, before in used_ns.items()):
            raise _Busy
        return min(due_s)

    def _adopt(self, pid: int, now_s: float) -> None:
        with suppress(OSError):
            self._programs[pid] = _GoProcess(pid, now_s)
            self._programs[pid].clocks.shift(self._offset_s)
        os.kill(pid, signal.SIGCONT)


def _calls(pid: int) -> dict[int, Call]:
    calls = {}
    for thread in procfs.threads(pid):
        calls[thread] = procfs.call_of(pid, thread)
        if calls[thread].name == "running":
            raise _Busy
    return calls


def _is_wrapper(pid: int, name: str) -> bool:
    """Check whether a process only waits for a child, like a shell, or for input, like tee."""
    try:
        calls = list(_calls(pid).values())
    except PermissionError:
        return False
    if name == "go" or len(calls) > 1:
        return name == "go" and any(call.name == "wait" for call in calls)
    return all(
        call.name == "wait"
        or (call.name == "read" and "pipe:" in os.readlink(f"/proc/{pid}/fd/{call.arguments[0]}"))
        for call in calls
    )
