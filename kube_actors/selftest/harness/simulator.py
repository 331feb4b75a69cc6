"""Base class of the simulations that run real actors on virtual time: the store and the cluster."""

import logging
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from itertools import count

import anyio

from kube_actors._base.dependencies import DependencyError
from kube_actors._base.invariants import Violation, Violations
from kube_actors.campaign import Finding, Recording, describe_exception
from kube_actors.checkers.linearizability import CasRegister, Linearizability, check, explain
from kube_actors.faults import Evidence, Schedule
from kube_actors.selftest.coverage import Coverage, CoveragePoints
from kube_actors.selftest.harness.administrator import Administrator
from kube_actors.selftest.harness.backups import check_restore
from kube_actors.selftest.harness.crashes import unexpected_crash
from kube_actors.selftest.harness.history import ReportedHistory
from kube_actors.selftest.harness.injector import ScheduleInjector
from kube_actors.selftest.harness.network_log import LoggedNetwork
from kube_actors.selftest.scenario import Run, failures_as_findings
from kube_actors.simulation import determinism


class ActorSimulation(ABC):
    """One run of one seed. A subclass supplies the workload, the injector and the checkers.

    The run ends early when one of the invariants named in ``until`` is violated.
    """

    administrator: Administrator

    def __init__(
        self,
        seed: int,
        schedule: Schedule,
        invariants: Mapping[str, str],
        points: CoveragePoints,
        *,
        backend: str,
        recording: Recording | None,
        until: Collection[str],
    ) -> None:
        if backend not in determinism.BACKENDS:
            raise ValueError(f"unknown backend {backend!r}: use asyncio or trio")
        self.seed = seed
        self.schedule = schedule
        self.backend = backend
        self.network = LoggedNetwork(seed, recording)
        self.violations = Violations(
            invariants, self._step_and_time, self._active_faults, self._on_violation
        )
        self.coverage = Coverage(points)
        self.simulated_s = 0.0
        self._recording = recording
        self._until = until
        self._checked = set(invariants)
        self._is_undecided = False
        self._injector: ScheduleInjector | None = None
        self._scope: anyio.CancelScope | None = None

    @property
    def withheld(self) -> tuple[str, ...]:
        """The faults that were not injected, with their times."""
        return tuple(self._injector.withheld) if self._injector else ()

    @abstractmethod
    def run(self) -> None:
        """Run once. An exception inside the run becomes the violation ``crash``."""

    def result(self, scenario: str) -> Run:
        """Run once and return the outcome, under the name of ``scenario``."""

        def run() -> Run:
            self.run()
            violations = self.violations.first.values()
            return Run(
                scenario,
                self.seed,
                tuple(Finding.of(scenario, self.seed, violation) for violation in violations),
                self.network.steps,
                self.simulated_s,
                self.network.digest,
                self.schedule,
                self.withheld,
                tuple(self.coverage.items()),
                self._evidence(),
                self._is_undecided,
            )

        return failures_as_findings(scenario, self.seed, self.schedule, run)

    def logged(self, record: logging.LogRecord) -> None:
        """Report an unexpected exception in a log record as a violation of ``crash``."""
        if text := unexpected_crash(record, self._damaged):
            is_loop = record.exc_info and isinstance(record.exc_info[1], determinism.Livelock)
            self.violations.report("time-passes" if is_loop else "crash", text)

    @abstractmethod
    def settle(self, *, final: bool = False) -> None:
        """Run the checks for which the history is complete."""

    async def _check_periodically(self, period_s: float, checks_per_collection: int) -> None:
        for number in count(1):
            await anyio.sleep(period_s)
            self.settle()
            if number % checks_per_collection == 0:
                determinism.collect()

    def _check_registers(self, steps_max: int) -> None:
        """Check ``registers-linearizable``. An undecided history does not count as checked."""
        result = check(self.network.operations, CasRegister(), steps_max=steps_max, explain=True)
        if result.verdict is Linearizability.NOT:
            self.violations.report("registers-linearizable", explain(result, CasRegister()))
        elif result.verdict is Linearizability.UNDECIDED:
            self._checked.discard("registers-linearizable")
            self._is_undecided = True

    def _check_backups(self, history: ReportedHistory) -> None:
        """Check ``snapshot-restores``, unless a violation may have left the history incomplete."""
        backups = [] if self.violations.first else self.administrator.backups
        for backup in backups:
            check_restore(backup, history)
        if not backups:
            self._checked.discard("snapshot-restores")

    def _evidence(self) -> Evidence:
        evidence = Evidence(withheld=len(self.withheld), checked=self._checked)
        if self._injector:
            evidence.add(self._injector.evidence)
        return evidence

    @abstractmethod
    def _damaged(self) -> tuple[int, ...]:
        """Return the store members whose disks are damaged, which may therefore crash."""

    @contextmanager
    def _monitored(self) -> Iterator[None]:
        """Count coverage, and report crashes and livelocks as violations."""
        try:
            with self.coverage.counting():
                yield
        except determinism.Livelock as error:
            self.violations.report("time-passes", str(error))
        except DependencyError:
            raise
        except Exception as error:
            self.violations.report("crash", describe_exception(error))

    def _now_s(self) -> float:
        self.simulated_s = anyio.current_time()
        return self.simulated_s

    def _step_and_time(self) -> tuple[int, float]:
        with suppress(anyio.NoEventLoopError):  # After the run, the time of its end stands.
            self._now_s()
        return self.network.steps, self.simulated_s

    def _active_faults(self) -> list[str]:
        return (
            [active.scheduled.describe() for active in self._injector.active]
            if self._injector
            else []
        )

    def _on_violation(self, violation: Violation) -> None:
        """Add a violation to the recording, and end the run if its invariant is in ``until``."""
        if self._recording is not None:
            self._recording.add_violation(violation)
        if violation.invariant in self._until and self._scope is not None:
            self._scope.cancel()
