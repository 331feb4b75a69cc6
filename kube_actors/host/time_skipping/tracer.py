"""The tracer process, which makes the clock jump ahead whenever every traced thread waits.

The root is the process that asked to skip time. The tracer is its child, traces it, and reads its
requests from a socket.
"""

import ctypes
import fcntl
import gc
import json
import os
import resource
import signal
import socket
import time
from collections import Counter
from contextlib import suppress
from operator import attrgetter
from typing import Any, Final

from kube_actors.host.time_skipping import ptrace
from kube_actors.host.time_skipping.file_locks import FileLocks
from kube_actors.host.time_skipping.processes import NEVER, SECOND, SharedClock
from kube_actors.host.time_skipping.threads import Thread, read_threads
from kube_actors.host.time_skipping.tree import Tree
from kube_actors.host.time_skipping.vdso import can_shift_now
from kube_actors.host.time_skipping.waits import WORKS, Wait

_PAUSE_MIN_NS, _PAUSE_MAX_NS = 120_000, 2_000_000
"""While threads work, the pause between looks is a third of the time that they have worked.

Looking more often slows them down where two processors share a core.
"""
_READ_ALL_NS: Final = 8_000_000
"""How often the tracer reads the state of all threads while some are busy.

A thread's timeout may therefore fire this much too late.
"""
_RELAXATION: Final = 5
"""The ``relax`` request makes the tracer's intervals between checks this many times as long."""
_SLACK_SHARE, _SLACK_MAX_NS = 0.25, 50_000_000
"""How much later a thread's timeout may fire, so that one clock jump serves several timeouts."""
_ORPHANS_NS: Final = 3 * SECOND
"""The time in which helpers may clean up after the root has been killed."""
_WAKERS: Final = (signal.SIGCHLD, signal.SIGIO)
_SET_TIMER_SLACK: Final = 29
_RECEIVE_FLAGS: Final = socket.MSG_DONTWAIT | socket.MSG_CMSG_CLOEXEC
_DUE: Final = attrgetter("due_ns")
_HOLD_REQUESTED: Final = "asked"


def _target(exact_ns: int, waits: list[Wait]) -> int:
    """Choose the time for the clock to jump to, so that one jump ends as many waits as possible.

    The result is at most ``exact_ns``. Each thread's wait may end a little late (its slack), and
    the result stays within every such limit.
    """
    target_ns = limit_ns = exact_ns
    for wait in sorted(waits, key=_DUE):
        if wait.due_ns > limit_ns:
            break
        slack_ns = min(max(0, int(wait.length_ns * _SLACK_SHARE)), _SLACK_MAX_NS)
        target_ns, limit_ns = wait.due_ns, min(limit_ns, wait.due_ns + slack_ns)
    return exact_ns if limit_ns == exact_ns else target_ns


class Tracer:
    """The loop that reads the traced threads' states, advances the clock, and fires timeouts."""

    def __init__(self, root: int, channel: socket.socket) -> None:
        self._channel, self._clock = channel, SharedClock()
        self._tree = Tree(root, self._clock)
        self._file_locks = FileLocks(self._tree.processes.values())
        self._jumps = self._stride_ns = 0
        self._holds: Counter[str] = Counter()
        self._held_ns: Counter[str] = Counter()
        self._working: list[Thread] = []
        self._read_ns, self._due_ns, self._relaxation = 0, NEVER, 1
        self._is_over = self._is_root_waiting = False

    def run(self) -> None:
        """Skip idle time until the process that started the tracer requests a stop or exits."""
        self._await_quiet_root()
        self._tree.root.shift_clocks()
        self._channel.send(b'""')
        moved_ns = before_ns = time.monotonic_ns()
        waker: int | None = signal.SIGIO
        while not self._is_over:
            if waker == signal.SIGIO:
                self._serve()
            has_resumed = waker is not None and self._tree.handle_events()
            hold = WORKS if self._still_works(has_resumed=has_resumed) else self._round()
            now_ns = time.monotonic_ns()
            self._held_ns[hold] += now_ns - before_ns
            before_ns, moved_ns = now_ns, moved_ns if hold else now_ns
            pause_ns = max((now_ns - moved_ns) // 3, _PAUSE_MIN_NS * self._relaxation)
            pause_ns = min(pause_ns, _PAUSE_MAX_NS * self._relaxation)
            woken = signal.sigtimedwait(_WAKERS, pause_ns / SECOND)
            waker = woken.si_signo if woken else None

    def finish(self) -> None:
        """Kill the descendants of the tracer's parent, and return the parent to the real clock."""
        tree, end_ns = self._tree, time.monotonic_ns() + _ORPHANS_NS
        while not self._is_root_waiting and tree.processes and time.monotonic_ns() < end_ns:
            tree.handle_events()
            signal.sigtimedwait(_WAKERS, 0.01)
        tree.kill_descendants()
        if tree.root.pid in tree.processes and self._await_quiet_root():
            tree.root.clocks.remove()
        tree.handle_events()

    def _await_quiet_root(self) -> bool:
        """Wait briefly until all threads of the tracer's parent sleep, to patch its vDSO safely."""
        for _ in range(200):
            self._tree.handle_events()
            with suppress(FileNotFoundError, ProcessLookupError):
                if can_shift_now(self._tree.root.pid):
                    return True
            time.sleep(0.0005)
        return False

    def _still_works(self, *, has_resumed: bool) -> bool:
        """Check cheaply whether a traced thread is still running.

        Also returns False when it is time to reread the states of all threads.
        """
        periods = 1 if self._clock.now() >= self._due_ns else self._relaxation
        if time.monotonic_ns() >= self._read_ns + periods * _READ_ALL_NS:
            return False
        while self._working and not has_resumed:
            if (thread := self._working[-1]).is_running() or thread.read().hold == WORKS:
                return True
            self._working.pop()
        return has_resumed

    def _round(self) -> str:
        """Advance the clock if all threads wait, and wake those whose timeouts are due.

        Returns what prevented a jump of the clock, or "".
        """
        hold = self._read_threads()
        timed = [thread for thread in self._tree.all_threads if thread.wait.due_ns != NEVER]
        if self._relaxation > 1:
            late = (thread.wait.due_ns for thread in timed if thread.oversleeps)
            self._due_ns = min(late, default=NEVER)
        if self._fire(timed):
            return WORKS
        hold = hold or self._other_hold() or self._jump(timed)
        if not hold:
            self._due_ns = 0  # After a jump, the kernel would end every wait too late.
            self._fire(timed)
        return hold

    def _read_threads(self) -> str:
        """Reread the threads of each process that has run; return what prevents a clock jump.

        Returns "" if nothing does.
        """
        self._read_ns, self._working, reason = time.monotonic_ns(), [], ""
        for pid, process in self._tree.processes.items():
            try:
                cpu_ns = time.clock_gettime_ns(process.cpu_clock)
            except OSError:
                return WORKS
            if cpu_ns == process.cpu_ns:
                continue
            process.cpu_ns, process.has_run = cpu_ns, True
            for thread in read_threads(process, self._tree.threads[pid].values(), cpu_ns):
                process.cpu_ns = -1
                if thread.wait.hold == WORKS:
                    self._working.append(thread)
                else:
                    reason = thread.wait.hold
        return reason or (WORKS if self._working else "")

    def _other_hold(self) -> str:
        tree = self._tree
        if self._holds:
            return max(self._holds) or _HOLD_REQUESTED
        if any(t.is_paused for t in tree.threads.get(tree.root.pid, {}).values()):
            return _HOLD_REQUESTED
        locks = [thread.wait.lock for thread in tree.all_threads if thread.wait.lock]
        if hold := self._file_locks.hold(locks):
            return hold if self._all_still_sleep() else WORKS  # The lock may be free by now.
        return tree.descriptors.hold(tree.processes.values(), self._clock.now())

    def _all_still_sleep(self) -> bool:
        """Check that no traced thread has woken since the threads' states were read from /proc.

        Threads are read one by one, so a thread may have woken another meanwhile. That shows as a
        rise in the CPU time of the waking thread's process.
        """
        tree = self._tree
        try:
            for thread in tree.all_threads:
                if not thread.still_sleeps():
                    self._working = [thread]
                    return False
            for process in tree.processes.values():
                if time.clock_gettime_ns(process.cpu_clock) != process.cpu_ns:
                    return False
        except OSError:
            return False
        return not tree.handle_events() and not self._serve()

    def _jump(self, timed: list[Thread]) -> str:
        tree = self._tree
        exact_ns = min(tree.timers.next_due_ns(), tree.descriptors.due_ns)
        if (target_ns := _target(exact_ns, [thread.wait for thread in timed])) == NEVER:
            return _HOLD_REQUESTED  # Only something from outside can wake a thread.
        if hold := tree.prepare_counters():
            return hold
        if not self._all_still_sleep():
            return WORKS
        now_ns = self._clock.now()
        if (step_ns := max(target_ns, min(now_ns + self._stride_ns, exact_ns)) - now_ns) > 0:
            self._clock.skipped_ns += step_ns
            self._jumps += 1
            tree.file_times.jumped(self._clock.skipped_ns)
            for process in tree.processes.values():
                try:
                    process.clocks.skip_to(self._clock.skipped_ns)
                except OSError:
                    continue
        return ""

    def _fire(self, timed: list[Thread]) -> bool:
        now_ns = self._clock.now()
        due = [thread for thread in timed if thread.wait.due_ns <= now_ns]
        for thread in due:
            with suppress(OSError):
                thread.expire()
        self._working += due
        return self._tree.timers.fire(now_ns) or bool(due)

    def _serve(self) -> bool:
        """Carry out the pending requests of the tracer's parent; return whether there were any."""
        had_any = False
        while not self._is_over:
            try:
                message, ancillary, _, _ = self._channel.recvmsg(1 << 16, 64, _RECEIVE_FLAGS)
            except BlockingIOError:
                return had_any
            except OSError:
                message, ancillary = b"", []
            had_any = True
            descriptors = [fd for _, _, data in ancillary for fd in memoryview(data).cast("i")]
            self._carry_out(*json.loads(message or b'["gone"]'), *descriptors)
        return True

    def _carry_out(self, request: str, *arguments: Any) -> None:
        tree = self._tree
        if request == "hold":
            self._holds += Counter({arguments[0]: arguments[1]})
        elif request == "stride":
            self._stride_ns = int(arguments[0] * SECOND)
        elif request == "relax":
            self._relaxation = _RELAXATION
        elif request == "links":
            now_ns = self._clock.now()
            tree.descriptors.links_changed(tree.processes.values(), now_ns, is_cut=arguments[0])
        elif request == "adjust":
            with suppress(OSError):
                self._adjust(*arguments)
        elif request == "delay":
            tree.set_delayed(arguments[0], is_delayed=arguments[1])
        elif request == "serve files":
            tree.file_servers.start(*arguments)
        elif request == "status":
            held = {
                reason: held_ns / SECOND
                for reason, held_ns in (self._held_ns + tree.counters.slowed_ns).most_common(20)
                if reason not in ("", WORKS, _HOLD_REQUESTED)
            }
            status = (self._clock.skipped_ns / SECOND, self._jumps, held)
            self._channel.send(json.dumps(status).encode())
        else:
            self._is_over, self._is_root_waiting = True, request == "stop"

    def _adjust(self, pid: int, offset_s: float, rate: float) -> None:
        process = self._tree.processes.get(pid)
        if process and process.is_shifted:
            factor = process.adjust(offset_s, rate)
            self._tree.timers.rescale(process, factor)
            for thread in self._tree.threads[pid].values():
                thread.rescale(factor)


def main(descriptor: int) -> None:
    """Trace the parent process once it sends "start" on the socket ``descriptor``.

    A failure to attach is reported on the same socket.
    """
    channel = socket.socket(fileno=descriptor)
    channel.set_inheritable(False)
    # If SIGCHLD were ignored, the kernel would not signal ptrace stops.
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_BLOCK, _WAKERS)
    if not channel.recv(16):
        return
    fcntl.fcntl(descriptor, fcntl.F_SETOWN, os.getpid())
    fcntl.fcntl(descriptor, fcntl.F_SETFL, os.O_ASYNC)
    gc.freeze()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    ptrace.libc.prctl(_SET_TIMER_SLACK, ctypes.c_long(1000))
    try:
        tracer = Tracer(os.getppid(), channel)
    except OSError as error:
        channel.send(json.dumps(f"this machine does not allow ptrace ({error.strerror})").encode())
        return
    tracer.run()
    tracer.finish()
