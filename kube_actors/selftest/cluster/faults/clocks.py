"""Converts the readings of skewed and drifting machine clocks to true time."""

from typing import Final

from kube_actors.cluster import Cluster
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import Effect

RESOLUTION_S: Final = 2e-6
"""The resolution of ``MicroTime``, plus rounding."""


class ClockHistory:
    """Records every change that a clock fault makes to a machine's clock."""

    def __init__(self) -> None:
        # For each change: the true time, the clock's reading, and its rate from then on.
        self._changes: dict[str, list[tuple[float, float, float]]] = {}

    def follow(self, cluster: Cluster) -> None:
        """Start recording the clock faults of a running cluster."""
        self._cluster = cluster
        cluster.faults.listeners.append(self._record)

    def true_s(self, holder: str, read_s: float) -> float:
        """Return the latest true time at which a lease holder (``master-1``) read ``read_s``."""
        changes = self._changes.get(holder.replace("-", "/", 1))
        if changes is None:
            return read_s
        until_s = self._cluster.system.clock.now()
        for since_s, wall_s, rate in reversed(changes):
            true_s = since_s + (read_s - wall_s) / rate
            if since_s - RESOLUTION_S <= true_s <= until_s + RESOLUTION_S:
                return true_s
            until_s = since_s
        return read_s

    def _record(self, handle: FaultHandle) -> None:
        """Note the reading and rate of each target's clock when a clock fault begins or ends."""
        faults = self._cluster.faults
        now_s = self._cluster.system.clock.now()
        if handle.fault.spec.group != "clock":
            return
        for machine in handle.targets:
            active = (other.effect for other in faults.active if machine in other.remaining)
            rate = Effect.total(active).clock_rate
            change = (now_s, faults.clocks.at(machine).now(), rate)
            self._changes.setdefault(machine, []).append(change)
