"""Measures for how long an isolated node's lease makes the other nodes' writes wait.

A protocol's timers need not show that time: a server may poll every few milliseconds for the end of
a lease of many seconds.
"""

from typing import Any, Final

from attrs import evolve

from kube_actors.consensus import Effects, Protocol
from kube_actors.faults import ClientRequest, Entry, Fault, Partition, RunSetup, Schedule
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.simulator import Simulation
from kube_actors.lab.randomized.sizes import INSTANT_S, PROBE_SEED
from kube_actors.simulation.protocol import Watcher

_STEPS_MAX: Final = 10_000
_TIMEOUTS_MAX: Final = 10_000
_READS: Final = 10
_RETRY_GROWTH: Final = 0.2
"""The pause before the next write, as a share of the time that the writes have waited so far."""


def probe_leases(
    protocol: Protocol, setup: Setup, load: RunSetup, timeout_s: float
) -> "list[LeaseProbe]":
    """Isolate each of three nodes in a run of its own, and return those runs."""
    end_s = min(_TIMEOUTS_MAX * timeout_s, 1e6)
    overrides = evolve(load, duration_s=end_s, timeout_s=end_s, think_s=end_s)
    setup = evolve(setup, check=False, clients=1, rate_per_s=0)
    return [
        LeaseProbe(Simulation(protocol, PROBE_SEED, setup, overrides), overrides, node, timeout_s)
        for node in setup.ids[:3]
    ]


class LeaseProbe(Watcher):
    """A run that writes, lets a node read and so take a lease, isolates it, and writes again.

    Attributes:
        wait_s: The time from the isolation to the next acknowledged write; 0 if none came.
        violation: The exception that ended the run, if any.
        schedule: The faults and requests that repeat the run.
    """

    def __init__(
        self, simulation: Simulation, overrides: RunSetup, node: int, timeout_s: float
    ) -> None:
        self._simulation = simulation
        self._node = node
        self._timeout_s = timeout_s
        self._cut_s = 0.0
        self._is_reading = False
        self.wait_s = 0.0
        simulation.after(timeout_s, self._keep_writing, 0.0)
        self._entries: list[Entry] = []
        self.violation = simulation.run(Schedule(), self).violation
        settings = evolve(overrides, clients=1, duration_s=min(simulation.now_s + timeout_s, 1e6))
        self.schedule = Schedule([Entry(0, settings), *self._entries])

    def on_handled(self, node: int, handler: Any, cause: object, out: Effects) -> None:
        """Go on to the next phase when a write of the current phase is acknowledged."""
        simulation = self._simulation
        if simulation.steps >= _STEPS_MAX:
            simulation.end_s = simulation.now_s
        operations = filter(None, (simulation.clients.pending(each) for each, _ in out.replies))
        writes = [each for each in operations if each.request.function == "write"]
        if self._is_reading or not any(each.invoked_s >= self._cut_s for each in writes):
            return
        if not self._cut_s:
            self._is_reading = True
            for number in range(1, _READS + 1):  # Only a popular key may get a lease.
                after_s = number * self._timeout_s / 2
                simulation.after(after_s, self._send, self._node, "read")
            simulation.after((_READS + 1) * self._timeout_s / 2, self._isolate)
        elif node != self._node and not self.wait_s:
            self.wait_s = simulation.now_s - self._cut_s
            simulation.end_s = simulation.now_s

    def _send(self, node: int, function: str) -> None:
        self._record(ClientRequest(f"node/{node}", function))
        self._simulation.clients.send_extra(node, function, 0)

    def _record(self, fault: Fault) -> None:
        self._entries.append(Entry(self._simulation.now_s + INSTANT_S, fault))

    def _isolate(self) -> None:
        self._is_reading = False
        self._cut_s = self._simulation.now_s
        self._simulation.injector.schedule(Entry(self._cut_s, Partition(f"node/{self._node}")))
        self._record(Partition(f"node/{self._node}"))
        self._simulation.after(0, self._keep_writing, self._cut_s)

    def _keep_writing(self, since_s: float) -> None:
        """Write at each node that is not isolated, with growing pauses, until the phase ends."""
        simulation = self._simulation
        if self._is_reading or since_s != self._cut_s:
            return
        for node in simulation.setup.ids:
            if not (self._cut_s and node == self._node):
                self._send(node, "write")
        pause_s = _RETRY_GROWTH * max(simulation.now_s - since_s, self._timeout_s)
        simulation.after(pause_s, self._keep_writing, since_s)
