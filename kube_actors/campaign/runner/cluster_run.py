"""One run of a cluster under faults: boot, set-up, faults, recovery and shutdown."""

import logging
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager, nullcontext
from typing import Any, ClassVar, NoReturn

import anyio
from anyio.abc import TaskGroup

from kube_actors.actor.loop import check_helpers, unwrap_single
from kube_actors.campaign.logs import captured_logs
from kube_actors.campaign.runner.cluster_log import ClusterLog, Injection
from kube_actors.campaign.runner.fork_server import ForkServer
from kube_actors.cluster import Cluster, run
from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import Entry, Evidence, Schedule, UnknownTarget, UnsupportedFault
from kube_actors.host import HelperDied, raising_helper_death


class ClusterRun[R](ABC):
    """One run of a cluster under faults, which returns an outcome of type ``R``.

    A subclass defines the phases. Call ``execute`` once.

    Attributes:
        cluster: The running cluster.
        tasks: For background tasks, which are cancelled after the last phase.
        cluster_log: The faults and errors so far. ``has_more_faults`` may replace it, to begin
            another run.
        input_errors: The exception types that mean invalid input. If a forked run raises one, it is
            passed on to the caller, since repeating the run without a fork would raise it too.
    """

    cluster: Cluster
    tasks: TaskGroup
    input_errors: ClassVar[tuple[type[Exception], ...]] = ()

    def __init__(self, seed: int, *, real_time: bool = False, backend: str = "asyncio") -> None:
        self.seed = seed
        self.real_time = real_time
        self.backend = backend
        self.cluster_log = ClusterLog()
        self._began_s = 0.0
        self._server: ForkServer | None = None

    # Methods that a subclass defines.

    @abstractmethod
    def make_cluster(self) -> Cluster:
        """Return the cluster, not yet started. This is called inside the event loop."""

    @abstractmethod
    async def set_up(self) -> None:
        """Install the application under test, before any fault. Subclasses implement this phase."""

    @abstractmethod
    async def disturb(self) -> None:
        """Inject the faults while the application runs. Subclasses implement this phase."""

    @abstractmethod
    async def recover(self) -> None:
        """After the faults, wait for the application to recover, and check its final state."""

    @abstractmethod
    def outcome(self) -> R:
        """Return the run's result, even if ``stop`` ended the run early.

        This is called before the cluster shuts down.
        """

    async def has_more_faults(self) -> bool:
        """After the recovery, return True to continue with further faults and another recovery."""
        return False

    def drive(self, main: Callable[[], Awaitable[None]]) -> None:
        """Run ``main`` in a new event loop; by default as ``kube_actors.run`` does."""
        seed = None if self.real_time else self.seed
        run(main, virtual_time=not self.real_time, seed=seed, backend=self.backend)

    def observing(self) -> AbstractContextManager[None]:
        """Return a context manager in which a subclass can observe the cluster.

        It is entered for the fault phase (``disturb``) and the recovery phase (``recover``).
        """
        return nullcontext()

    def logged(self, record: logging.LogRecord) -> None:
        """Handle a record of the ``kube_actors`` logger; by default, save errors in ``errors``."""
        if record.levelno >= logging.ERROR:
            self.cluster_log.add_error(record.getMessage())

    @property
    def is_forkable(self) -> bool:
        """True if the run's event loop can continue in a forked process."""
        return not self.real_time and self.backend == "asyncio"

    def suspend(self) -> bool:
        """Before a fork, stop what cannot be copied, such as child processes. False on failure."""
        return True

    def resume(self) -> bool:
        """In a forked process, restart what ``suspend`` stopped. Returns False on failure."""
        return True

    # Methods that a subclass calls.

    @property
    def now_s(self) -> float:
        """The seconds since the set-up ended; during the set-up, the seconds since it began."""
        return anyio.current_time() - self._began_s

    @property
    def injections(self) -> dict[int, Injection]:
        """Every fault of the run, keyed by the id of its fault handle."""
        return self.cluster_log.injections

    @property
    def skipped(self) -> list[str]:
        """The entries that ``play`` could not inject, with the reasons."""
        return self.cluster_log.skipped

    @property
    def errors(self) -> list[str]:
        """The first distinct errors that the cluster's components logged."""
        return self.cluster_log.errors

    def execute(self) -> R:
        """Execute the run. An exception from a phase is raised without an ExceptionGroup.

        Raises HelperDied if a helper process died, since the run then says nothing about the user's
        software.
        """
        outcomes: list[R] = []

        async def main() -> None:
            async with self.make_cluster() as self.cluster:
                await self._run_phases()
                check_helpers()
                outcomes.append(self.outcome())
                if self._server:
                    self._server.reply(outcomes[0])

        try:
            with captured_logs(self.logged), raising_helper_death():
                self.drive(main)
        except ExceptionGroup as group:
            raise unwrap_single(group) from None
        return outcomes[0] if outcomes else self.outcome()

    def stop(self) -> None:
        """Cancel the current phase and the background tasks."""
        self.tasks.cancel_scope.cancel()

    async def play(self, schedule: Schedule, end_s: float) -> None:
        """Inject each scheduled fault at its time; heal all faults ``end_s`` seconds from now.

        The times in the schedule count from now too.
        """
        began_s = anyio.current_time()
        for entry in schedule.entries:
            await anyio.sleep_until(began_s + entry.at_s)
            began_s += await self.before_fault(entry)
            try:
                self.inject(entry)
            except (UnknownTarget, UnsupportedFault) as error:
                self.skipped.append(f"{entry}: {error}")
        await anyio.sleep_until(began_s + end_s)
        self.cluster.faults.heal()

    async def before_fault(self, entry: Entry) -> float:
        """A hook run before each fault; returns the seconds by which to delay later faults."""
        return 0.0

    def inject(self, entry: Entry) -> FaultHandle | None:
        """Inject one fault of a schedule. Raises UnknownTarget or UnsupportedFault."""
        return self.cluster.faults.inject(entry.fault, entry.for_s)

    def evidence(self, *checked: str) -> Evidence:
        """Return the report's counts of injected faults and their targets.

        ``checked`` has the names of the checks that the run performed.
        """
        return self.cluster_log.evidence(*checked)

    def checkpoint(self, point: int = 0) -> Any:
        """Mark a checkpoint, at which copies of this run may be forked to continue separately.

        ``point`` identifies the checkpoint, and must increase from call to call.

        Returns:
            In a forked process, the request for which it was forked. Otherwise None.
        """
        if not (self._server and self._server.serves(point)):
            return None
        if not self.suspend():
            self._server.exit()
        request = self._server.pause(point)
        if not self.resume():
            self._server.exit()
        return request

    def serve(self, server: ForkServer) -> NoReturn:
        """Execute the run in a fork server, which copies it at its checkpoints; then exit."""
        self._server = server
        passed_on: tuple[type[Exception], ...] = (HelperDied, *self.input_errors)
        try:
            server.reply(self.execute())
        except passed_on as error:
            server.reply(error)
        finally:
            server.exit()

    async def _run_phases(self) -> None:
        """Run set-up, faults and recovery, then cancel the background tasks.

        ``now_s`` restarts from 0 after the set-up, and after each ``has_more_faults``.
        """
        # The campaign itself reports the warnings of the fault handles.
        self.cluster.faults.logs_warnings = False
        self.cluster.faults.listeners.append(
            lambda handle: self.cluster_log.track(handle, self.now_s)
        )
        self._began_s = anyio.current_time()
        async with anyio.create_task_group() as self.tasks:
            await self.set_up()
            while True:
                self._began_s = anyio.current_time()
                with self.observing():
                    await self.disturb()
                    await self.recover()
                check_helpers()  # ``has_more_faults`` may hand the outcome over.
                if not await self.has_more_faults():
                    break
            self.stop()


async def settle[P](
    problem: Callable[[], Awaitable[P]], *, timeout_s: float, stable_s: float, period_s: float = 1.0
) -> P | None:
    """Call ``problem`` repeatedly until it has reported nothing for ``stable_s`` seconds.

    One good result is not enough, because the statuses of API objects lag behind reality.

    Returns:
        None, or the first problem that is seen after ``timeout_s``.
    """
    deadline_s = anyio.current_time() + timeout_s
    clean_polls = 0
    while clean_polls * period_s < stable_s or not clean_polls:
        await anyio.sleep(period_s)
        current_problem = await problem()
        if current_problem and anyio.current_time() >= deadline_s:
            return current_problem
        clean_polls = 0 if current_problem else clean_polls + 1
    return None
