"""The interface between a run and each of its workloads."""

from collections.abc import Collection

from kube_actors.chaos.record import Record
from kube_actors.chaos.run.health import Unhealthy
from kube_actors.faults import Entry, Schedule


class Workload:
    """Uses the application during one run. A subclass overrides the hooks that it needs.

    The run calls the hooks in the order below. Up to ``after_fault``, it calls its workloads from
    first to last, and afterwards from last to first. So a workload may build on an earlier one.
    """

    async def begin(self, schedule: Schedule) -> None:
        """At the run's time 0, start the background tasks. The faults wait for this method."""

    async def before_fault(self, entry: Entry) -> None:
        """Prepare for a fault, which waits for this method, as do all later faults."""

    def after_fault(self, entry: Entry) -> None:
        """React to a fault that has just been injected."""

    def failure(self, lost: Collection[str]) -> Unhealthy | None:
        """During the recovery, return what still fails. The ``lost`` pods will never come back."""
        return None

    async def verify(self) -> Unhealthy | None:
        """During the recovery, make a costlier check. This is called only if nothing else fails."""
        return None

    async def finish(self) -> None:
        """Make the final checks on the recovered application. May raise RunStopped."""

    def add_to(self, record: Record) -> Record:
        """Return ``record`` with this workload's observations. The run may have ended early."""
        return record
