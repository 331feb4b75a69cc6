"""Makes the runs for ``path-independence``: updating to a spec must end like creating it."""

from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from typing import TypeGuard

from attrs import evolve

from kube_actors.campaign import Exempted
from kube_actors.operators.judge import (
    ORACLE,
    Failure,
    JudgedRecord,
    Mask,
    Symptom,
    Tally,
    cannot_satisfy,
    matched_patterns,
    review,
    schedules,
    unmet_goals,
    updates,
    with_direct_values,
)
from kube_actors.operators.plan import (
    OperatorTest,
    Step,
    StepRejected,
    direct_steps,
    extended,
    variant,
)
from kube_actors.operators.search import confirmation
from kube_actors.operators.search.checkpoints import Checkpoints
from kube_actors.operators.search.single_run import run_once

_RECENT_MAX = 16
"""How many recent runs are cached, since several scenarios may need the same run."""


class PathRuns:
    """Runs other steps than the user's without faults, to compare two ways to the same objects.

    It uses the timing and the mask that were learned from ``own``, the run of the user's scenario.
    """

    def __init__(
        self,
        test: OperatorTest,
        own: JudgedRecord,
        mask: Mask,
        checkpoints: Checkpoints | None = None,
    ) -> None:
        self._test = test
        self._user_run = own
        self.mask = mask
        self._checkpoints = checkpoints
        self._exempted: set[Exempted] = set()
        self._varying_counts: list[Failure] = []
        self._matched: frozenset[str] = frozenset()
        self._recent: deque[tuple[Sequence[Step], JudgedRecord]] = deque(maxlen=_RECENT_MAX)

    def _run(
        self, steps: Sequence[Step], seed: int = 0, *, longer: bool = False, longest: bool = False
    ) -> JudgedRecord:
        """Run ``steps`` without faults.

        An earlier run of the same steps is reused, unless ``seed`` or ``longer`` is set.

        ``longer`` extends the timeouts and adds a final wait, and ``longest`` extends that wait
        further.
        """
        test = variant(self._test, steps)
        timing = self._user_run.timing
        assert timing is not None
        is_reusable = not (seed or longer)
        if is_reusable:
            for known_steps, record in ((self._test.steps, self._user_run), *self._recent):
                if known_steps == steps:
                    return record
        slowest_s = max(timing.steps_s, default=0.0)
        timing = evolve(timing, steps_s=(0.0, *[slowest_s] * len(steps)))
        if longer:
            long_timing = extended(test, timing)
            final_wait_s = long_timing.settle_s if longest else timing.settle_s
            timing = evolve(long_timing, final_wait_s=final_wait_s)
        # A command's forked cluster is older than a new one, which must not decide a finding.
        checkpoints = None if longer and test.operator.real_time else self._checkpoints
        run = checkpoints.run if checkpoints else run_once
        record = run(test, seed, mask=self.mask, timing=timing)
        self._matched |= matched_patterns(test, record, self._matched)
        if is_reusable:
            self._recent.append((steps, record))
        return record

    def _with_more_time(self, record: JudgedRecord, steps: Sequence[Step]) -> JudgedRecord:
        """Return ``record`` if that run passed; otherwise rerun ``steps`` with longer timeouts."""
        record, slow = confirmation.confirm_fault_free(
            record, lambda: self._run(steps, longer=True), updates.scenario_failures
        )
        self._exempted.update(slow, review.exempted_in(record, self.mask))
        return record

    def _is_unsatisfiable(self, record: JudgedRecord, steps: Sequence[Step]) -> bool:
        if record is self._user_run or set(updates.scenario_failures(record)) - {"quiescence"}:
            return False
        return cannot_satisfy(record, len(steps), self._user_run, len(self._test.steps))

    def _learn(self, direct: JudgedRecord, steps: Sequence[Step]) -> Mask:
        """Rerun ``steps`` with another seed; return the mask plus what differs from ``direct``.

        A scenario may create new objects, with values that differ in every run.
        """
        runs = direct, self._run(steps, seed=1)
        mask = self.mask.learn(*runs)
        if any(schedules.varying_counts(self.mask, mask, runs)):
            # One run may only have ended too early.
            runs = self._run(steps, longer=True), self._run(steps, seed=1, longer=True)
            mask = self.mask.learn(*runs)
        if "race" not in self._test.without:
            counts = schedules.varying_counts(self.mask, mask, runs)
            self._varying_counts += [Failure.of(symptom, runs[0]) for symptom in counts]
        return mask

    def _without_obstacle(self, ways: updates.TwoWays) -> updates.TwoWays:
        """Try to make an updating run comparable with the run that created its spec directly.

        If their final specs differ, the creation is rerun with the same specs. For any other
        obstacle, the runs are repeated with a longer wait.
        """
        if ways.obstacle is updates.Obstacle.OTHER_SPEC:
            steps = ways.steps_to_same_spec()
            with suppress(StepRejected):
                if not updates.scenario_failures(direct := self._run(steps)):
                    return evolve(ways, direct=direct, direct_steps=steps)
        elif ways.obstacle:
            changed = self._run(ways.steps, longer=True)
            if not evolve(ways, changed=changed).obstacle:
                return evolve(
                    ways, changed=changed, direct=self._run(ways.direct_steps, longer=True)
                )
        return ways

    def _judge(self, ways: updates.TwoWays, mask: Mask) -> Symptom | None:
        self._exempted.update(ways.exempted(mask))
        return ways.judge(mask)

    def _with_long_wait(self, ways: updates.TwoWays, mask: Mask) -> updates.TwoWays:
        """Repeat the updating run with longer timeouts.

        If its final state still differs from that of direct creation, repeat the creating run too.
        """
        # A handler that is still failing may have asked for a long delay before its retry.
        failing = bool(unmet_goals(ways.changed, len(ways.steps)))
        ways = evolve(ways, changed=self._run(ways.steps, longer=True, longest=failing))
        if not is_finding(self._judge(ways, mask)):
            return ways
        return evolve(ways, direct=self._run(ways.direct_steps, longer=True))


class _OwnPath(PathRuns):
    """Compares the user's own steps with direct creation, in a search that has no scenarios."""

    def check(self, tally: Tally[Failure], steps: Sequence[Step]) -> None:
        """Add the comparison with ``steps``, which create the final objects, to the tally."""
        ways = self._two_ways(steps)
        if ways:
            ways = self._compare(tally, ways)
        if obstacle := ways.obstacle if ways else updates.Obstacle.UNSATISFIABLE:
            tally.unmeasured.append(updates.Unmeasured(obstacle, "steps"))
        else:
            tally.comparisons[ORACLE] = 1
        tally.exempted |= self._exempted
        tally.matched_patterns |= self._matched
        for count in self._varying_counts:
            tally.observe(count)

    def _two_ways(self, steps: Sequence[Step]) -> updates.TwoWays | None:
        """Return the runs to compare; None if the objects cannot be created directly."""
        with suppress(StepRejected):
            for longer in (False, True):
                direct = self._run(steps, longer=longer)
                if not (updates.scenario_failures(direct) or self._is_unsatisfiable(direct, steps)):
                    ways = updates.TwoWays(self._user_run, self._test.steps, direct, steps)
                    return self._without_obstacle(ways)
        return None

    def _compare(self, tally: Tally[Failure], ways: updates.TwoWays) -> updates.TwoWays:
        """Report a difference that volatile fields and a slow operator do not explain.

        Returns the runs that were compared last.
        """
        mask = self.mask
        symptom = self._judge(ways, mask)
        if is_finding(symptom):
            mask = self._learn(ways.direct, ways.direct_steps)
            symptom = self._judge(ways, mask)
        if is_finding(first := symptom):
            ways = self._with_long_wait(ways, mask)
            symptom = self._judge(ways, mask)
            if not (is_finding(symptom) or ways.obstacle):
                slow, *unrepeated = updates.judge_long_run(first, ways.changed)
                tally.exempted.update(slow.exempted)
                for each in unrepeated:
                    tally.add(Failure.of(each, ways.changed))
        if is_finding(symptom):
            symptom = ways.doubt(symptom) or symptom
            tally.mask = with_direct_values(symptom, ways.changed, ways.direct, tally.mask)
        if symptom:
            tally.exempted.update(symptom.exempted)
            tally.add(Failure.of(symptom, ways.changed, reference=ways.direct))
        return ways


def check_own_steps(test: OperatorTest, tally: Tally[Failure]) -> None:
    """Check that the user's steps end like creating their final objects directly.

    An operator that ignores an update ends alike in all runs of those steps, with faults or not.
    """
    is_known = any(finding.invariant == ORACLE for finding in tally.findings)
    if not (is_known or ORACLE in test.without) and (steps := direct_steps(test.steps)):
        _OwnPath(test, tally.fault_free, tally.mask).check(tally, steps)


def is_finding(symptom: Symptom | None) -> TypeGuard[Symptom]:
    """Check whether there is a symptom, and it is neither undecided nor only a note."""
    return symptom is not None and symptom.is_finding
