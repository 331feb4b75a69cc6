"""The guest's link to the simulation: it asks the host for time when all its threads are blocked.

Each message is a length and a marshalled value. The guest sends ``(wake_s, events)``: the time of
its next timer, and what it has done. When there is work again, the host replies with the changed
states of sockets and ``(now_s, epoch_s, signals, file_faults)``. If ``wake_s`` is None the last
event is a call, and the host replies at once, with the states and ``(result, error)``.
"""

from __future__ import annotations

import _thread
import errno
import gc
import marshal
import math
import os
import random
import signal
import socket
import time
from collections.abc import Callable
from typing import Any, NoReturn

from .origins import importing_library, location
from .scheduling import ScheduledThread, Scheduler
from .scheduling import never as never

STEPS_MAX = 2000
"""Clock reads and waits at one instant, after which a thread is taken to be busy-waiting."""
PAUSE_MIN_S, PAUSE_MAX_S = 0.001, 0.25
TICK_S = 1e-6
COLLECT_TURNS = 256
SUBPROCESS_POLLS = 5000
HEAL_POLL_S = 0.5

real_sleep = time.sleep
_raise_signal, _setitimer = signal.raise_signal, signal.setitimer
_read, _write = os.read, os.write
real_exit = os._exit


class Kernel(Scheduler):
    """Drives the scheduler of a guest with the time, signals and faults that the host sends."""

    uptime_s = 4096.0
    """Programs take a monotonic time of 0 to be long ago."""

    def __init__(self) -> None:
        super().__init__(random.Random(0))
        self.threads.append(self.main)
        self.scheduler = self
        self.now_s = self._read_s = self.epoch_s = self.cpu_s = 0.0
        self.channel = -1
        self.events: list[tuple[Any, ...]] = []
        self.socket_states: dict[int, int] = {}
        self.hostname, self.ip, self.subject = "localhost", "127.0.0.1", "the program"
        self.is_operator = self._is_init = False
        self.exposes_machine = False
        """True in a container without a mount namespace: its subprocesses would be unconfined."""
        self.signals: list[int] = []
        self.signals_handled = 0
        self.file_faults: list[int] = []
        self.on_file_faults: Callable[[], None] = lambda: None
        self.awaited_signals: set[int] = set()
        self.held_signals: set[int] = set()
        self.alarm_s, self.alarm_interval_s = math.inf, 0.0
        self.before_turn: list[Callable[[], None]] = []
        self.subprocesses: list[Any] = []
        self._owed: dict[int, list[tuple[int, float]]] = {}
        self._steps = self._turns = self._subprocess_polls = 0
        self._pause_s = PAUSE_MIN_S
        self._notes: set[str] = set()

    def start(self, channel: int, spec: dict[str, Any]) -> None:
        """Initialize the clock, seed and channel in a guest process that was just forked."""
        self.channel, self.running, self._steps = channel, _thread.get_ident(), 0
        self._begin_turn(spec["first_turn"])
        self.hostname, self.ip, self.cpu_s = spec["hostname"], spec["ip"], spec["cpu_s"]
        self.is_operator, self._is_init = spec["is_operator"], spec["is_init"]
        self.subject = "the operator" if self.is_operator else self.subject
        self.random.seed(spec["seed"])
        _setitimer(signal.ITIMER_PROF, self.cpu_s * 3)  # Imports take longer than a turn.
        self._report_thread()

    def _begin_turn(self, turn: Any) -> None:
        before = self.file_faults
        self.now_s, self.epoch_s, self.signals, self.file_faults = turn
        if self.file_faults != before:
            self.on_file_faults()

    def owe(self, delays_s: list[tuple[int, float]]) -> None:
        """Note injected delays, each with its fault's id, that the current thread must wait for."""
        self._owed.setdefault(self.running, []).extend(delays_s)

    def pay_delays(self) -> None:
        """Wait for the delays that the current thread owes, or until their faults are healed."""
        if self.running == _thread.get_ident():
            for fault, delay_s in self._owed.pop(self.running, ()):
                end_s = max(self._read_s, self.now_s) + delay_s
                while fault in self.file_faults and self.now_s < end_s:
                    self.block(never, min(end_s, self.now_s + HEAL_POLL_S))

    def now(self) -> float:
        """Return the time at which the host began this turn."""
        return self.now_s

    def clock(self) -> float:
        """Return the virtual time. Repeated calls let it advance, so busy-waiting loops end."""
        if self.channel >= 0 and not importing_library():  # That may have been preloaded.
            self._step()
            # Programs divide by the time that their code took, or use it as an identifier.
            self._read_s = max(self._read_s + (0.0 if self.is_operator else TICK_S), self.now_s)
        return max(self._read_s, self.now_s)

    def wall_time(self) -> float:
        """Return the Unix time."""
        return self.epoch_s + self.clock()

    def sleep(self, seconds: float) -> None:
        """Run other threads for that long."""
        self.wait(never, seconds and max(seconds, TICK_S))

    def wait(self, ready: Callable[[], object], timeout_s: float | None = None) -> bool:
        """Run other threads until ``ready()`` is true or the timeout passes; return ``ready()``."""
        if self.running != _thread.get_ident():
            # A thread that C code started is not scheduled, and must not take another's turn.
            while not ready() and timeout_s is None:
                real_sleep(0.001)
            return bool(ready())
        self._step()
        start_s = max(self._read_s, self.now_s) if timeout_s else self.now_s
        deadline_s = math.inf if timeout_s is None else start_s + timeout_s
        self.block(ready, deadline_s)
        return self.wait_until(ready, deadline_s)

    def call(self, *event: Any) -> Any:
        """Ask the host for something that others can observe. Raises OSError."""
        if self._owed:
            self.pay_delays()
        return self.ask(*event)

    def ask(self, *event: Any) -> Any:
        """Ask the host, and return its answer; no time passes. Raises OSError."""
        if self.channel < 0:
            raise OSError(errno.ENETDOWN, "a preloaded module has no network")
        events, self.events = [*self.events, event], []
        send(self.channel, (None, events))
        result, failure = self._receive()
        if failure is None:
            return result
        raise _exception(*failure)

    def handle_signals(self) -> None:
        """Run the handlers of the pending signals, if this is the main thread."""
        while self.signals and self.active is self.main:
            number = self.signals.pop(0)
            if number in self.awaited_signals:
                self.held_signals.add(number)
            elif not self._is_init or signal.getsignal(number) not in (signal.SIG_DFL, None):
                self.signals_handled += 1
                _raise_signal(number)

    def adopt(self, thread: Any, _: ScheduledThread) -> Callable[[], None]:
        """Return the body of a new thread."""
        bootstrap = thread._bootstrap_inner

        def body() -> None:
            self._report_thread()
            try:
                bootstrap()
            finally:
                self.pay_delays()

        return body

    def unscheduled(self, function: Callable[..., Any], *args: Any) -> Any:
        """Call a function as it is: the guest has no threads from before the simulation."""
        return function(*args)

    def refuse_blocking(self) -> NoReturn:
        """End the test because of a deadlock."""
        self.reject("it waits for a thread that is not simulated,")

    def note(self, text: str) -> None:
        """Tell the user, once, how the guest's world differs from a real one."""
        if text not in self._notes:
            self._notes.add(text)
            self.events.append(("note", text))

    def reject(self, what: str, advice: str = "") -> NoReturn:
        """End the test because the guest does something that cannot be simulated."""
        self.finish("unsupported", what + location(or_library=True) + (advice and "; " + advice))

    def finish(self, *event: Any) -> NoReturn:
        """Send a last event and exit."""
        if event[0] == "exit":
            self.pay_delays()
        self.events.append(event)
        self._send(math.inf)
        real_exit(0)

    def _report_thread(self) -> None:
        # An operator's messages must be the same when it is replayed in another process.
        if self.channel >= 0 and not self.is_operator:
            self.call("thread", self.running)

    def _step(self) -> None:
        if self._owed:
            self.pay_delays()
        self._steps += 1
        if self._steps > STEPS_MAX and self.channel >= 0 and self.running == _thread.get_ident():
            if self._pause_s >= PAUSE_MAX_S:
                self.note(f"{self.subject} busy-waits{location()}")
            turn = self._turns
            self.block(lambda: self._turns != turn, self.now_s + self._pause_s)

    def block(self, condition: Callable[[], object], deadline_s: float) -> None:
        """Wait for the thread's next turn, and then do the housekeeping that is due."""
        super().block(condition, deadline_s)
        if self._turns % COLLECT_TURNS == COLLECT_TURNS - 1:
            # Finalizers run code, so garbage is collected at points that the seed decides.
            self._turns += 1
            gc.collect()
        if self.signals:
            self.handle_signals()

    def runnable(self) -> list[ScheduledThread]:
        """Return the threads that can continue; a signal interrupts the main one."""
        if self.signals:
            return [self.main]
        if not self.subprocesses:
            return super().runnable()
        # Polled first: a subprocess that ends later has yet to make its pipes readable.
        self.subprocesses = [each for each in self.subprocesses if each.poll() is None]
        runnable = super().runnable()
        self._subprocess_polls = 0 if runnable else self._subprocess_polls + 1
        return runnable

    def idle(self, until_s: float) -> None:
        """Wait a moment for subprocesses that are at work, or else for the host."""
        if self.subprocesses and self._subprocess_polls < SUBPROCESS_POLLS:
            real_sleep(0.002)
            return
        self.subprocesses, self._subprocess_polls = [], 0
        if self.channel < 0:
            raise RuntimeError("a preloaded module blocks while it is imported")
        spinning = self._steps > STEPS_MAX
        self._pause_s = min(self._pause_s * 2, PAUSE_MAX_S) if spinning else PAUSE_MIN_S
        self._send(min(self.alarm_s, until_s))
        self._begin_turn(self._receive())
        _setitimer(signal.ITIMER_PROF, self.cpu_s)
        self._steps, self._turns = 0, self._turns + 1
        if self.alarm_s <= self.now_s:
            self.alarm_s = self.now_s + (self.alarm_interval_s or math.inf)
            self.signals.append(signal.SIGALRM)

    def _send(self, wake_s: float) -> None:
        for hook in self.before_turn:
            hook()
        events, self.events = self.events, []
        send(self.channel, (wake_s, events))

    def _receive(self) -> Any:
        states, answer = receive(self.channel)
        self.socket_states.update(states)
        return answer


def _exception(code: int, text: str, is_lookup: bool, is_outside: bool) -> OSError:
    error = (socket.gaierror if is_lookup else OSError)(code, text)
    vars(error)["is_outside"] = is_outside
    return error


def send(channel: int, message: Any) -> None:
    """Send a message to the host, or exit if the host is gone."""
    body = marshal.dumps(message, 4)
    data = len(body).to_bytes(4, "big") + body
    try:
        while data:
            data = data[_write(channel, data) :]
    except OSError:
        real_exit(1)


def receive(channel: int) -> Any:
    """Return the host's next message, or exit if the host is gone."""
    data = bytearray()
    while len(data) < 4 or len(data) < 4 + int.from_bytes(data[:4], "big"):
        try:
            chunk = _read(channel, 1 << 16)
        except OSError:
            chunk = b""
        if not chunk:
            real_exit(1)
        data += chunk
    return marshal.loads(data[4:])


kernel = Kernel()
