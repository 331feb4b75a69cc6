"""One seeded run of a protocol under a schedule: the faults, then the recovery and the checks."""

from abc import abstractmethod
from typing import Final

from kube_actors._base.invariants import InvariantViolation, Violation
from kube_actors.faults import Operations, Schedule
from kube_actors.simulation.protocol.injector import Injector
from kube_actors.simulation.protocol.simulator import Simulator

_BURST_MAX: Final = 200_000
_BURST_S: Final = 0.1


class TimeStalled(Exception):
    """Events cause each other without end, and simulated time does not pass."""


class Runner(Simulator):
    """Runs the lab's protocols and the store's Raft. A subclass adds its workload and its checks.

    Before the run, ``end_s`` is the end of the phase that has faults.
    """

    injector: Injector

    @abstractmethod
    def begin(self, requests: int | None) -> None:
        """Start the nodes and the clients; ``requests`` is the schedule's limit, if it has one."""

    @abstractmethod
    def finish(self) -> Violation | None:
        """Let the group recover from the faults, and check its liveness and its history."""

    def execute(self, schedule: Schedule) -> Violation | None:
        """Run to the end, or to the first violation. Raises TimeStalled."""
        counts = [e.fault.count for e in schedule.entries if isinstance(e.fault, Operations)]
        self.injector.plan(schedule)
        try:
            self.begin(counts[-1] if counts else None)
            self.advance(self.end_s)
            return self.finish()
        except InvariantViolation as error:
            return error.violation
        finally:
            fates = self.network.fates
            self.injector.evidence.affected["messages dropped"] += fates["lost"] + fates["cut"]

    def advance(self, end_s: float) -> None:
        """Run every event that is due by ``end_s``. Raises TimeStalled."""
        self.end_s, since_s = end_s, self.now_s
        while not self.run_events(_BURST_MAX):
            if self.now_s - since_s < _BURST_S:
                raise TimeStalled(
                    f"{_BURST_MAX:,} events in less than {_BURST_S} simulated seconds: do timers "
                    "or messages cause each other without end, or is every latency 0?"
                )
            since_s = self.now_s

    def run_until(self, end_s: float) -> None:
        """Advance to a time, and set the clock to it."""
        self.advance(end_s)
        self.now_s = self.end_s
