"""Per-machine clocks that follow the active clock faults."""

import math
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager

from kube_actors.actor import Clock
from kube_actors.actor.loop import STEP_MIN_S
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.machines import machine_of
from kube_actors.faults import ClockDrift, ClockSkew


class MachineClock(Clock):
    """A machine's view of ``truth``: offset by skew, and running at the rate of its drift."""

    __slots__ = ("_drifted_s", "_gained_s", "_rate", "_since_s", "_skew_s", "_truth")

    def __init__(self, truth: Clock) -> None:
        super().__init__(0.0)
        self._truth = truth
        self._rate = 1.0
        self._since_s = self._skew_s = self._drifted_s = self._gained_s = 0.0

    def now(self) -> float:
        """Return Unix time in seconds as this machine reads it."""
        now_s = self._truth.now() + self._skew_s
        return now_s if self._rate == 1.0 else now_s + self._drifted_s + self._drift_s()

    def steady(self) -> float:
        """Return the seconds that this machine has counted; drift changes the rate, never steps."""
        steady_s = self._truth.steady() + self._gained_s
        return steady_s if self._rate == 1.0 else steady_s + self._drift_s()

    def certificate_time(self) -> float:
        """Return the true time, by which TLS peers check certificates."""
        return self._truth.certificate_time()

    def on_step(self, listener: Callable[[], None]) -> AbstractContextManager[None]:
        """Call ``listener`` whenever the true clock steps while the block lasts."""
        return self._truth.on_step(listener)

    def set(self, skew_s: float, rate: float) -> float:
        """Change skew and rate, and return the size of the wall clock's step.

        At a rate of 1 the wall clock drops what it has gained by drift.
        """
        drift_s = self._drift_s()
        before_s = self._skew_s + self._drifted_s + drift_s
        self._gained_s += drift_s
        self._drifted_s = 0.0 if rate == 1.0 else self._drifted_s + drift_s
        self._skew_s, self._rate, self._since_s = skew_s, rate, self.monotonic()
        return skew_s + self._drifted_s - before_s

    def _drift_s(self) -> float:
        return (self._rate - 1.0) * (self.monotonic() - self._since_s)


class Clocks:
    """The clocks of a cluster's machines; ``stepped`` is called with a machine's name."""

    def __init__(self, truth: Clock, stepped: Callable[[str], None]) -> None:
        self._truth = truth
        self._stepped = stepped
        self._clocks: dict[str, MachineClock] = {}
        self._faulty: dict[str, list[FaultHandle]] = {}

    def at(self, address: str) -> Clock:
        """Return the clock that an actor reads."""
        machine = machine_of(address)
        return self._of(machine) if machine else self._truth.at(address)

    def _of(self, machine: str) -> MachineClock:
        if machine not in self._clocks:
            kind, _, name = machine.partition("/")
            part = "kubelet" if kind == "node" else "store"
            self._clocks[machine] = MachineClock(self._truth.at(f"{part}/{name}"))
        return self._clocks[machine]

    def apply(self, active: Iterable[FaultHandle]) -> None:
        """Set every clock: skews add up and rates multiply."""
        before, self._faulty = self._faulty, {}
        for handle in active:
            for machine in handle.remaining:
                self._faulty.setdefault(machine, []).append(handle)
        for machine in before | self._faulty:
            faults = [handle.fault for handle in self._faulty.get(machine, ())]
            skew_s = sum(each.offset_s for each in faults if isinstance(each, ClockSkew))
            rate = math.prod(each.rate for each in faults if isinstance(each, ClockDrift))
            if abs(self._of(machine).set(skew_s, rate)) >= STEP_MIN_S:
                self._stepped(machine)
