"""Per-machine clocks that follow the active clock faults."""

from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager

from kube_actors.actor import Clock
from kube_actors.actor.loop import STEP_MIN_S
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.machines import machine_of
from kube_actors.faults import ClockDrift, Effect


class MachineClock(Clock):
    """The clock of one master or node, to which injected clock skew and drift are applied.

    ``truth`` is the underlying correct clock.
    """

    __slots__ = ("_drifted_s", "_gained_s", "_kept_s", "_rate", "_since_s", "_skew_s", "_truth")

    def __init__(self, truth: Clock) -> None:
        super().__init__(0.0)
        self._truth = truth
        self._rate = 1.0
        self._since_s = self._skew_s = self._drifted_s = self._gained_s = self._kept_s = 0.0

    def now(self) -> float:
        """Return Unix time in seconds as this machine reads it."""
        now_s = self._truth.now() + self._skew_s
        return now_s if self._rate == 1.0 else now_s + self._drifted_s + self._drift_s()

    def offset_s(self) -> float:
        """Return by how many seconds the wall clock is ahead of the truth."""
        return self._skew_s + self._drifted_s + self._drift_s()

    @property
    def rate(self) -> float:
        """Its seconds per true second."""
        return self._rate

    def steady(self) -> float:
        """Return this machine's monotonic time in seconds, which drift affects and skew does
        not.
        """
        steady_s = self._truth.steady() + self._gained_s
        return steady_s if self._rate == 1.0 else steady_s + self._drift_s()

    def certificate_time(self) -> float:
        """Return the true time, by which TLS peers check certificates."""
        return self._truth.certificate_time()

    def on_step(self, listener: Callable[[], None]) -> AbstractContextManager[None]:
        """Return a context manager that calls ``listener`` whenever the underlying clock jumps."""
        return self._truth.on_step(listener)

    def set(self, skew_s: float, rate: float, *, keep_offset: bool = False) -> float:
        """Set the clock's offset and speed, and return by how many seconds its wall time jumped.

        Setting the rate back to 1 also removes the error that drift has added to the wall time,
        unless ``keep_offset`` is true.
        """
        drift_s = self._drift_s()
        before_s = self._skew_s + self._drifted_s + drift_s
        self._gained_s += drift_s
        if keep_offset and rate == 1.0:
            self._kept_s += self._drifted_s + drift_s
        skew_s += self._kept_s
        self._drifted_s = 0.0 if rate == 1.0 else self._drifted_s + drift_s
        self._skew_s, self._rate, self._since_s = skew_s, rate, self.monotonic()
        return skew_s + self._drifted_s - before_s

    def _drift_s(self) -> float:
        return (self._rate - 1.0) * (self.monotonic() - self._since_s)


class Clocks:
    """The clocks of all masters and nodes, on which clock faults are injected.

    The callback ``stepped`` receives the name of a machine whose wall clock has jumped.
    """

    def __init__(self, truth: Clock, stepped: Callable[[str], None]) -> None:
        self._truth = truth
        self._stepped = stepped
        self._clocks: dict[str, MachineClock] = {}
        self._faulty: dict[str, list[FaultHandle]] = {}

    def at(self, address: str) -> Clock:
        """Return the clock of the machine on which the actor at ``address`` runs."""
        machine = machine_of(address)
        return self._of(machine) if machine else self._truth.at(address)

    def offset_s(self, pod: str) -> float:
        """Return by how many seconds a pod's wall clock is ahead of its node's."""
        return self._clocks[pod].offset_s() if pod in self._clocks else 0.0

    def rate(self, name: str) -> float:
        """Return the speed that drift has given the clock of a machine or pod."""
        return self._clocks[name].rate if name in self._clocks else 1.0

    def has_kept_offset(self) -> bool:
        """Check whether any wall clock is wrong, as it stays after a drift with ``keep_offset``."""
        return any(clock.offset_s() for clock in self._clocks.values())

    def _of(self, machine: str) -> MachineClock:
        if machine not in self._clocks:
            kind, _, name = machine.partition("/")
            part = {"node": "kubelet", "master": "store"}.get(kind, kind)
            self._clocks[machine] = MachineClock(self._truth.at(f"{part}/{name}"))
        return self._clocks[machine]

    def apply(self, active: Iterable[FaultHandle]) -> None:
        """Update each machine's clock to reflect the active clock faults.

        If a machine has several faults, their offsets are added and their rates multiplied.
        """
        before, self._faulty = self._faulty, {}
        for handle in active:
            for machine in handle.remaining:
                self._faulty.setdefault(machine, []).append(handle)
        for machine in before | self._faulty:
            total = Effect.total(handle.effect for handle in self._faulty.get(machine, ()))
            earlier = (handle.fault for handle in before.get(machine, ()))
            keep = any(isinstance(each, ClockDrift) and each.keep_offset for each in earlier)
            step_s = self._of(machine).set(total.clock_offset_s, total.clock_rate, keep_offset=keep)
            if abs(step_s) >= STEP_MIN_S and not machine.startswith("pod/"):
                self._stepped(machine)
