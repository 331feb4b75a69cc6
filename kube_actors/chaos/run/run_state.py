"""The state that the parts of one run share."""

from collections.abc import Awaitable, Callable

import anyio
from attrs import evolve

from kube_actors.chaos.record import Phase, Problem, RefusedStart, Stop
from kube_actors.chaos.run.installation import Installation
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import Rollback, Upgrade


class RunState:
    """What the workloads, the observers and the recovery of one run share.

    Attributes:
        log: The run's faults so far, and the errors of the cluster's components.
        stop: What ended the run early, if anything did.
        refused_starts: The pods with a damaged disk for which the recovery does not wait, by name.
        on_change: Called from the run's time 0 on, with the plurals of the changed objects.
        on_fault: Called from the run's time 0 on, when a fault begins or ends.
    """

    def __init__(self, installation: Installation) -> None:
        self.installation, self.plan = installation, installation.plan
        self.log = installation.host.cluster_log
        self.phase: Phase = "start"
        self.stop: Stop | None = None
        self.refused_starts: dict[str, RefusedStart] = {}
        self.on_change: list[Callable[[set[str]], None]] = []
        self.on_fault: list[Callable[[FaultHandle], None]] = []
        self._scopes: list[anyio.CancelScope] = []

    @property
    def now_s(self) -> float:
        """The seconds since the run's time 0."""
        return self.installation.host.now_s

    @property
    def lacks_majority(self) -> bool:
        """True if a replica group lost its majority because pods cannot start on damaged disks."""
        refused = tuple(self.refused_starts.values())
        return (
            bool(refused)
            and evolve(self.installation.record, refused_starts=refused).lacks_majority
        )

    def start_task(self, work: Callable[[], Awaitable[None]]) -> None:
        """Start a task that is cancelled when this run ends, even if the cluster is then reused."""

        async def run(scope: anyio.CancelScope) -> None:
            with scope:
                await work()

        self._scopes.append(anyio.CancelScope())
        self.installation.host.tasks.start_soon(run, self._scopes[-1])

    def cancel_tasks(self) -> None:
        """Cancel every task of ``start_task``, the latest first."""
        for scope in reversed(self._scopes):
            scope.cancel()

    def stop_for(self, problem: Problem, obj: str, waited_s: float | None = None) -> None:
        """End the run and its cluster because ``obj`` has ``problem``. The first problem counts."""
        installation = self.installation
        if self.stop is None:
            handles = (each.handle for each in self.log.injections.values())
            own = (
                str(each.fault) for each in handles if isinstance(each.fault, Upgrade | Rollback)
            )
            context = installation.mirror.revision, (*own, *installation.cluster.faults.suspects())
            self.stop = Stop(problem, obj, self.phase, self.now_s, waited_s, *context)
        installation.host.stop()
