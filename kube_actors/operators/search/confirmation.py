"""Shrinks and confirms a run with faults that has failed for a new cause.

This runs in a worker process. A violation is confirmed by a run that waits much longer, so
an operator that is only slow to recover is not reported.
"""

from collections.abc import Callable, Iterator, Sequence

from attrs import evolve, frozen

from kube_actors.campaign import Exempted, minimize, repeat
from kube_actors.operators.judge import (
    Cause,
    Failure,
    JudgedRecord,
    Mask,
    reruns,
    review,
    schedules,
)
from kube_actors.operators.plan import Faults, OperatorTest, PlannedRun, extended
from kube_actors.operators.search.single_run import run_once

_REPETITIONS = 2


@frozen
class Outcome:
    """The ``record`` of a run with faults, and whether reruns confirmed its violations.

    Attributes:
        confirmed: The violations that are findings.
        unconfirmed: The violations that did not happen again.
        recovery_s: The time that the operator needed, if it recovered with the longer wait.
        exempted: The exemptions for the violations that are not findings.
    """

    record: JudgedRecord
    confirmed: Sequence[Failure] = ()
    unconfirmed: Sequence[Failure] = ()
    recovery_s: float = 0.0
    exempted: Sequence[Exempted] = ()


def confirm_fault_free(
    record: JudgedRecord,
    longer_run: Callable[[], JudgedRecord],
    is_suspect: Callable[[JudgedRecord], object],
) -> tuple[JudgedRecord, set[Exempted]]:
    """Repeat a fault-free run with longer timeouts, if ``is_suspect`` is true of it.

    Returns the last run, and exemptions for the violations that the longer timeouts removed.
    """
    if not is_suspect(record):
        return record, set()
    rerun = longer_run()
    return rerun, set(reruns.exempted_by_rerun(record, rerun))


@frozen
class Attempt:
    """Makes runs with faults, using the timing and expected final state of ``fault_free``."""

    test: OperatorTest
    fault_free: JudgedRecord
    mask: Mask

    def confirm(self, plan: PlannedRun, record: JudgedRecord, known: Sequence[Cause]) -> Outcome:
        """Confirm a failed run by rerunning it with a minimal set of faults.

        Nothing is rerun if the ``known`` causes explain all its violations.
        """
        findings = list(self.findings(record, plan.faults))
        unexplained = [
            finding
            for finding in findings
            if not any(cause.explains(finding.cause) for cause in known)
        ]
        if not unexplained:
            return Outcome(record)
        invariant, faults = unexplained[0].invariant, unexplained[0].faults
        smallest = self._shrink(record, invariant, faults)
        operator, recovery_s = self.test.operator, 0.0

        def longer_runs() -> Iterator[tuple[Faults, JudgedRecord]]:
            # A real-time run may miss by chance; a shrunk run may keep a fault that is only slow.
            nonlocal recovery_s
            for _ in range(2 if operator.real_time else 1):
                if not recovery_s:
                    yield smallest, (rerun := self._run(plan.seed, smallest, longer=True))
                    recovery_s = self._recovery_s(record, rerun)
            if smallest != faults:
                yield faults, (rerun := self._run(plan.seed, faults, longer=True))
                recovery_s = self._recovery_s(record, rerun) or recovery_s

        repetitions = repeat(longer_runs(), lambda each: each[1].symptoms)
        if not repetitions.failures:
            proven, doubtful, exempted = reruns.judge_unrepeated(
                unexplained, has_recovered=bool(recovery_s)
            )
            return Outcome(record, proven, doubtful, recovery_s, exempted)
        ((kept, rerun),) = repetitions.failures
        repeated = list(self.findings(rerun, kept))
        if operator.real_time and repeated:
            made = [run for each, run in repetitions.runs if each == kept]
            made += [record] if plan.is_repetition and kept == faults else []
            repeated = self._with_recurrence(repeated, kept, made)
        unrepeated = [each for each in unexplained if each.invariant not in rerun.symptoms]
        proven, _, _ = reruns.judge_unrepeated(unrepeated, has_recovered=False)
        return Outcome(record, [*repeated, *proven])

    def findings(self, record: JudgedRecord, faults: Faults) -> Iterator[Failure]:
        """Describe each violation of a run, with the ``faults`` that were actually injected."""
        injected = tuple(faults[index] for index in sorted(record.happened))
        for invariant in record.symptoms:
            if invariant != "final-state":
                yield Failure(invariant, injected, record)
            elif symptom := schedules.difference_from(record, self.fault_free, self.mask):
                yield Failure.of(symptom, record, faults=injected)

    def exempted(self, record: JudgedRecord) -> Iterator[Exempted]:
        """Yield a run's tolerated anomalies, such as harmless differences from ``fault_free``."""
        return review.exempted_against(record, self.fault_free, self.mask, self.test)

    def _recovery_s(self, record: JudgedRecord, rerun: JudgedRecord) -> float:
        operator, steps = self.test.operator, len(self.test.steps)
        return reruns.recovery_s(record, rerun, steps, real_time=operator.real_time) / operator.pace

    def _with_recurrence(
        self, findings: Sequence[Failure], faults: Faults, made: Sequence[JudgedRecord]
    ) -> list[Failure]:
        """Add to each finding how often it recurs in the reruns ``made``.

        If the operator's idle time is skipped, further reruns are made and counted too.
        """
        missing = (
            _REPETITIONS - len(made) if getattr(self.test.operator, "skips_idle", False) else 0
        )
        runs = [*made, *(self._run(made[0].seed, faults) for _ in range(missing))]

        def with_count(finding: Failure) -> Failure:
            counted = repeat(runs, lambda run: finding.invariant in run.symptoms, counts_all=True)
            return evolve(finding, recurrence=counted.recurrence)

        return list(map(with_count, findings))

    def _run(self, seed: int, faults: Faults, *, longer: bool = False) -> JudgedRecord:
        timing = self.fault_free.timing
        timing = extended(self.test, timing) if timing and longer else timing
        return run_once(self.test, seed, faults, self.fault_free, self.mask, timing=timing)

    def _shrink(self, record: JudgedRecord, invariant: str, faults: Faults) -> Faults:
        def reproduce(subset: Faults) -> JudgedRecord | None:
            if not subset and record.seed == self.fault_free.seed:
                return None  # That is the fault-free run.
            rerun = self._run(record.seed, subset)
            return rerun if invariant in rerun.symptoms else None

        return minimize(faults, record, reproduce).faults
