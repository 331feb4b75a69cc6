"""The shrinking and confirmation of a run with faults that fails for a new cause.

This is the task of a worker process. A violation is confirmed by a run that waits much longer, so
an operator that is only slow to recover is not reported.
"""

from collections import Counter
from collections.abc import Iterator, Sequence

from attrs import evolve, frozen

from kube_actors.campaign import Exempted, minimize
from kube_actors.operators.judge import NOT_REPEATED, SLOW, Cause, Mask, exempted_against
from kube_actors.operators.plan import Faults, OperatorTest, Plan, extended
from kube_actors.operators.record import SAFETY, Change, Record, Remark
from kube_actors.operators.report import Diagnosis
from kube_actors.operators.search.single_run import run_once

_REPETITIONS = 2


@frozen
class Outcome:
    """The ``record`` of a run with faults, and whether reruns confirmed its violations.

    Attributes:
        confirmed: The violations that are findings.
        unconfirmed: Those that did not happen again.
        recovery_s: The time that the operator needed, if it recovered with the longer wait.
    """

    record: Record
    confirmed: Sequence[Diagnosis] = ()
    unconfirmed: Sequence[Diagnosis] = ()
    recovery_s: float = 0.0

    @property
    def exempted(self) -> list[Exempted]:
        """The violations that the reruns did not confirm."""
        doubtful = {finding.invariant for finding in self.unconfirmed}
        slow = self.record.violations.keys() - doubtful - set(SAFETY) if self.recovery_s else ()
        return [
            *(Exempted(NOT_REPEATED, finding.text) for finding in self.unconfirmed),
            *(Exempted(SLOW, self.record.violations[name].text) for name in slow),
        ]


@frozen
class Attempt:
    """Makes runs with faults, using the timing and expected final state of ``fault_free``."""

    test: OperatorTest
    fault_free: Record
    mask: Mask

    def confirm(self, plan: Plan, record: Record, known: Sequence[Cause]) -> Outcome:
        """Confirm the violations of a plan's run, unless ``known`` causes explain them all."""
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
        # A real-time run may miss by chance; a shrunk one may have kept a fault that is only slow.
        candidates = [smallest, smallest] if self.test.operator.real_time else [smallest]
        if smallest != faults:
            candidates.append(faults)
        proven = () if record.has_coarse_jumps else SAFETY
        safety = [
            evolve(finding, repeats=False) for finding in unexplained if finding.invariant in proven
        ]
        recovery_s = 0.0
        for index, candidate in enumerate(candidates):
            if recovery_s and candidate == smallest:
                continue
            rerun = self._run(plan.seed, candidate, longer=True)
            if rerun.violations:
                repeated = list(self.findings(rerun, candidate))
                if self.test.operator.real_time:
                    reruns = candidates[: index + 1].count(candidate)
                    made = [record] if plan.is_repetition and candidate == faults else []
                    repeated = self._with_recurrence(repeated, candidate, reruns, made)
                unrepeated = (
                    finding for finding in safety if finding.invariant not in rerun.violations
                )
                return Outcome(record, [*repeated, *unrepeated])
            if rerun.lasted_s > record.lasted_s or not self.test.operator.real_time:
                recovery_s = _recovery_s(rerun, len(self.test.steps)) / self.test.operator.pace
        flaky = [
            evolve(finding, repeats=False)
            for finding in unexplained
            if finding.invariant not in proven
        ]
        if recovery_s:  # Slowness explains all but a violation of safety.
            flaky = [finding for finding in flaky if finding.invariant in SAFETY]
        return Outcome(record, safety, flaky, recovery_s)

    def findings(self, record: Record, faults: Faults) -> Iterator[Diagnosis]:
        """Describe each violation of a run, with those of its ``faults`` that were injected."""
        injected = tuple(faults[index] for index in sorted(record.happened))
        for invariant in record.violations:
            if invariant != "final-state":
                yield Diagnosis(invariant, injected, record)
                continue
            if differences := self.mask.compare(record, self.fault_free):
                violation = evolve(record.violations[invariant], text=str(differences[0]))
                current = evolve(record, violations=record.violations | {invariant: violation})
                yield Diagnosis(invariant, injected, current, differences=tuple(differences))

    def exempted(self, record: Record) -> Iterator[Exempted]:
        """Yield what a run shows, also against ``fault_free``, without failing for it."""
        return exempted_against(record, self.fault_free, self.mask, self.test)

    def _with_recurrence(
        self, repeated: list[Diagnosis], faults: Faults, reruns: int, made: Sequence[Record]
    ) -> list[Diagnosis]:
        """Count how often each violation recurs. It showed in the last of the ``reruns`` so far.

        ``made`` holds further repetitions that need not be run again.
        """
        extra_runs = list(made)
        if repeated and getattr(self.test.operator, "skips_idle", False):  # Such runs are cheap.
            seed = repeated[0].record.seed
            extra_runs += [
                self._run(seed, faults) for _ in range(_REPETITIONS - reruns - len(made))
            ]
        counts = Counter(invariant for record in extra_runs for invariant in record.violations)
        return [
            evolve(finding, recurrence=(1 + counts[finding.invariant], reruns + len(extra_runs)))
            for finding in repeated
        ]

    def _run(self, seed: int, faults: Faults, *, longer: bool = False) -> Record:
        timing = self.fault_free.timing
        timing = extended(self.test, timing) if timing and longer else timing
        return run_once(self.test, seed, faults, self.fault_free, self.mask, timing=timing)

    def _shrink(self, record: Record, invariant: str, faults: Faults) -> Faults:
        def reproduce(subset: Faults) -> Record | None:
            if not subset and record.seed == self.fault_free.seed:
                return None  # That is the fault-free run.
            rerun = self._run(record.seed, subset)
            return rerun if invariant in rerun.violations else None

        return minimize(faults, record, reproduce).faults


def _recovery_s(record: Record, steps: int) -> float:
    """Return the time from the last fault or step to the last change of the scenario."""
    began_s = ended_s = 0.0
    for at_s, step, event in record.moments:
        if step <= steps and isinstance(event, Remark) and event.who in ("fault", "user"):
            began_s = at_s
        elif step <= steps and isinstance(event, Change):
            ended_s = at_s
    return max(ended_s - began_s, 1.0)
