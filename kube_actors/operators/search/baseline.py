"""The fault-free runs, which define the expected final state and how long to wait for it.

The first run waits generously, to measure how long the operator takes. The other runs use that
timing, and vary the order of requests and watch events (the schedule). A field that ends with a new
value in almost every run is volatile, and is masked. A field that ends with one of a few values
shows a race, which is reported and then masked too, so that no fault is blamed for it. The number
of objects is masked only with a note.
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import closing
from copy import copy
from functools import cached_property
from math import inf

from attrs import evolve

from kube_actors.campaign import Lost, Round, repeat, run_rounds
from kube_actors.operators.judge import (
    ORACLE,
    Expectations,
    Failure,
    JudgedRecord,
    Mask,
    Symptom,
    SymptomType,
    Tally,
    Weight,
    add_finding,
    judge_path_dependence,
    optional_failures,
    reruns,
    review,
    schedules,
)
from kube_actors.operators.plan import (
    InvalidTest,
    OperatorTest,
    StepRejected,
    direct_steps,
    extended,
    last_change_s,
    learn_timing,
    unknown_resource,
    variant,
    with_recorded_steps,
)
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.fields import COUNT, Difference, field_rank
from kube_actors.operators.record.record import Timing, is_write
from kube_actors.operators.report import notes
from kube_actors.operators.run_cache.entries import Cache
from kube_actors.operators.search.confirmation import confirm_fault_free
from kube_actors.operators.search.first_run import cache_slot, make_first_run, relaxed
from kube_actors.operators.search.single_run import run_once

_PORT_TAKEN = re.compile(r"address (already )?in use", re.IGNORECASE)
_RELAXATIONS_MAX = 8


class Baseline:
    """Runs a test without faults, to learn the final state and timing that later runs must match.

    The baseline creates ``tally``, to which the search then adds its results. Raises InvalidTest.

    Args:
        test: The operator and its scenario.
        jobs: The maximum number of concurrent runs.
        cache: Keeps the runs that pass.
        on_findings: Gets the tally so far whenever a round of runs has ended with findings.
        defers: Postpone the runs with other request orderings until ``finish`` is called. Until
            then, a run that ends like the fault-free run has passed, but no failure can be judged.
        varying: A mask with the fields that another scenario has shown to vary.
        doubles: Let the method ``excuses`` double the number of request orderings that are tried.

    Attributes:
        test: The test for further runs, which tolerates what fails without faults.
        jobs: The number of runs that may overlap; 1 if instances of the operator collide.
        usable: Whether the runs passed, so that runs with faults can be compared with them.
    """

    tally: Tally[Failure]
    usable: bool

    def __init__(
        self,
        test: OperatorTest,
        jobs: int,
        cache: Cache | None = None,
        on_findings: Callable[[Tally[Failure]], None] = lambda tally: None,
        *,
        defers: bool = False,
        varying: Mask | None = None,
        doubles: bool = True,
    ) -> None:
        self._defers, self._doubles = defers, doubles
        self._varying = varying or Mask()
        self.cache = cache or Cache()
        self._on_findings = on_findings
        self._establish(test, jobs)
        if self.cache.reused and not (self.usable and self._cache_is_valid()):
            self.cache.clear()
            self._establish(test, jobs)
        if self.tally.findings:
            on_findings(self.tally)

    def _cache_is_valid(self) -> bool:
        """Check that a fresh run ends like the cached runs, as the cache key may miss an input."""
        cached, mask = self.tally.fault_free, self.tally.mask
        fresh = run_once(self.test, 0, mask=mask, timing=self._timing)
        same_writes = any(_writes(fresh) == _writes(run) for run in self._runs)
        same_leaks = not fresh.leaks
        return (
            same_writes
            and same_leaks
            and not (fresh.failed_invariants or self.differences(fresh, cached))
        )

    def _establish(self, test: OperatorTest, jobs: int) -> None:
        """Make the fault-free runs, relaxing the checks that fail until the runs pass, if possible.

        This sets ``test``, ``usable`` and ``tally``, whose notes say what was relaxed.
        """
        self.test = test
        self.jobs = jobs
        self._failed_runs: list[JudgedRecord] = []
        self._run_fault_free()
        while not self.usable and self._relax():
            pass
        self.tally.test = test
        failed = {name for run in self._failed_runs for name in run.failed_invariants}
        if any(each.symptom.kind is SymptomType.REPLACED_PASSWORD for each in self.tally.findings):
            failed.add("idempotent")  # Every crash would replace the same password.
            self.test = copy(self.test)
            self.test.without |= {"idempotent"}
        if not self.usable:
            self.tally.notes.append(notes.NO_FINAL_STATE)
        elif failed:
            self.tally.notes.append(notes.tolerated(failed, self.test.without - test.without))

    def _relax(self) -> bool:
        """Redo the fault-free runs without the check that failed; False if that is not possible.

        The failed check is still reported as a finding.
        """
        earlier = self.tally
        if len(self._failed_runs) == _RELAXATIONS_MAX:
            return False
        if (test := relaxed(self.test, earlier.fault_free)) is None:
            return False
        if not self.cache.reused:  # Cached runs have yet to be checked.
            self._on_findings(earlier)
        self.test = test
        self._failed_runs.append(earlier.fault_free)
        try:
            self._run_fault_free()
        except StepRejected:  # The step may depend on what has failed.
            self.tally = earlier
            self.usable = False
            return False
        findings = list(earlier.findings)
        for finding in self.tally.findings:
            if finding.id not in earlier.ids:
                add_finding(findings, finding)
        self.tally.findings = findings
        self.tally.test = earlier.test
        return True

    def _run_fault_free(self) -> None:
        """Start a new tally with the first fault-free run; if it passes, make the others."""
        test = self.test
        self._long_run: JudgedRecord | None = None
        self._mask_before_schedules: Mask | None = None
        self._tried_more_schedules = not self._doubles
        self._long_run_wait_s = 0.0
        first, mask, exempted = make_first_run(self.cache, test, self._varying)
        self._runs = [first]
        self.tally = Tally(first, mask, test=test, fault_free_runs=1, exempted=exempted)
        self.usable = not first.failed_invariants
        self._report(first)
        if self.usable:
            # By now the operator has installed whatever definitions it brings.
            if problem := unknown_resource(test.ignore, first.end):
                raise InvalidTest(f"ignore: {problem}")
            self._learn(first)

    def _learn(self, first: JudgedRecord) -> None:
        """Learn wait times and varying fields from the first run; try other request orderings."""
        test, tally = self.test, self.tally
        tally.mask = evolve(tally.mask.learn_volatile([first]), leaks=first.leaks)
        self._timing = learn_timing(test, first, tally.mask.matters)
        steps = len(test.steps)
        tally.exempted.update(optional_failures(first, steps))
        self._add(schedules.unreached_goal(first, steps, has_checks=bool(test.expect)), first)
        defers = self._defers and not self.cache.reused
        seeds = [0] if defers else [0, *range(2, test.schedules + 1)]
        runs = self._run_schedules(seeds)
        paced = self._paced_fields(runs)
        # Fields that also differ between two runs with pauses vary by chance or with time.
        slow = self._run_with_longer_pauses(first) if paced else first
        volatile = (
            tally.mask.learn_volatile([first, slow]).variations([first, slow]) if paced else {}
        )
        if defers and paced - volatile.keys():
            defers, seeds = False, [0, *range(2, test.schedules + 1)]
            runs += self._run_schedules(seeds[1:])
            paced = self._paced_fields(runs)
        missed_work = schedules.missed_work(runs[0], first, steps)
        lacks_work = missed_work or schedules.has_fewer_objects(runs[0], first)
        if stable := paced - volatile.keys():
            self._report_quick_steps(slow, stable)
        if stable and not lacks_work:
            # With equal pauses in all runs, a field that measures time would seem constant.
            passed = [first, slow, *(run for run in runs if not run.failed_invariants)]
            self._set_mask(tally.mask.learn_volatile(passed).hide(paced - stable, passed), passed)
        if stable or lacks_work:
            self._timing = with_recorded_steps(test, self._timing, first)
            runs = self._run_schedules(seeds)
            self._add(schedules.missed_work(runs[0], first, steps), runs[0])
        tally.fault_free = runs[0]
        self.usable = not runs[0].failed_invariants
        if self.usable and defers:
            # Two runs cannot tell a race from a volatile field, so this mask is provisional.
            self._mask_before_schedules = tally.mask
            tally.mask = tally.mask.learn(first, runs[0]).learn_leaks([first, runs[0]])
        elif self.usable:
            self._compare(runs)

    def _paced_fields(self, runs: Sequence[JudgedRecord]) -> set[tuple[Key, str]]:
        if runs[0].failed_invariants:
            return set()
        passed = [self._runs[0], *(run for run in runs if not run.failed_invariants)]
        return set(schedules.paced_variations(self.tally.mask, passed))

    def _run_with_longer_pauses(self, first: JudgedRecord) -> JudgedRecord:
        """Make a fault-free run whose steps last twice as long as those of the ``first`` run."""
        timing = with_recorded_steps(self.test, self._timing, first)
        return self._run([0], evolve(timing, steps_s=tuple(2 * s for s in timing.steps_s)))[0]

    def _report_quick_steps(self, slow: JudgedRecord, fields: Collection[tuple[Key, str]]) -> None:
        """Report the ``fields`` that still differ from the ``slow`` run long after quick steps."""
        if "race" in self.test.without:
            return
        # A timer must have as long to fire as in the first run.
        tally, wait_s = self.tally, self._runs[0].lasted_s / self.test.operator.pace
        (quick,) = self._run([0], evolve(extended(self.test, self._timing), final_wait_s=wait_s))
        if quick.failed_invariants:
            return
        mask = tally.mask.learn_volatile([self._runs[0], quick, slow])
        if symptom := schedules.race_of_pace(quick, slow, mask, fields):
            tally.add(Failure.of(symptom, quick, reference=slow))

    def _set_mask(self, mask: Mask, runs: Sequence[JudgedRecord]) -> None:
        """Adopt a mask learned from ``runs``, and note each number of objects that it hides."""
        if "race" not in self.test.without:
            for symptom in schedules.varying_counts(self.tally.mask, mask, runs):
                self.tally.observe(Failure.of(symptom, runs[0]))
        self.tally.mask = mask

    def _add(self, symptom: Symptom | None, record: JudgedRecord) -> None:
        if symptom and symptom.invariant not in self.test.without:
            self.tally.add(Failure.of(symptom, record))

    @property
    def is_finished(self) -> bool:
        """True unless some fault-free runs are deferred until ``finish``."""
        return self._mask_before_schedules is None

    def finish(self) -> None:
        """Make the fault-free runs that were deferred, and add their findings to the tally."""
        if self._mask_before_schedules:
            self.tally.mask, self._mask_before_schedules = self._mask_before_schedules, None
            runs = self._run_schedules(range(2, self.test.schedules + 1))
            self._compare([self.tally.fault_free, *runs])

    def _run_schedules(self, seeds: Sequence[int]) -> list[JudgedRecord]:
        """Make a fault-free run for each seed, and report its violations.

        If parallel instances of the operator disturb each other, the runs are repeated one at a
        time.
        """
        runs = self._run(seeds, self._timing)
        may_collide = self.jobs > 1 and self.test.operator.real_time
        if may_collide and any(_collided(run, self._runs[0]) for run in runs):
            self.jobs = 1
            self.tally.notes.append(notes.COLLIDED)
            runs = self._run(seeds, self._timing)
        return [self._confirm_and_report(run) for run in runs]

    def reused(self) -> "Baseline":
        """Return a copy of this baseline with an empty tally, for use in another search."""
        other = copy(self)
        other.cache = Cache()
        other.tally = Tally(self.tally.fault_free, self.tally.mask, test=self.test)
        return other

    def excuses(self, record: JudgedRecord) -> bool:
        """Check whether a run's final state is also possible without faults.

        The first call tries more request orderings. If ``record`` has a change long after its last
        step, a fault-free run is given as much time, since a timer may make that change regardless
        of faults.
        """
        test, tally = self.test, self.tally
        if not self._tried_more_schedules:
            self._tried_more_schedules = True
            seeds = range(test.schedules + 1, 2 * test.schedules)
            self._compare([self._confirm_and_report(run) for run in self._run(seeds, self._timing)])
        late_s = last_change_s(test, record, tally.mask.matters)
        if late_s > max(self._long_run_wait_s, self._timing.linger_s):
            self._run_long([0], 2 * late_s)
        return not self.differences(record, tally.fault_free) or self.ends_as_long_run(record)

    def rotates(self, finding: Failure) -> bool:
        """Check whether a timer, not a fault, replaced the password that a finding reports."""
        (run,) = self._run_long([0], finding.record.lasted_s / self.test.operator.pace)
        exempted = schedules.exempted_as_rotation(finding.symptom, run, self.tally.mask)
        self.tally.exempted.update(exempted)
        return bool(exempted)

    def ends_as_long_run(self, record: JudgedRecord) -> bool:
        """Check whether a run ends like an earlier fault-free run that was given more time."""
        if self._long_run is None or self.differences(record, self._long_run):
            return False
        tally = self.tally
        tally.exempted.update(review.exempted_as_late(record, tally.fault_free, tally.mask))
        return True

    def path_dependence(self, record: JudgedRecord) -> Failure | None:
        """Check whether the wrong final state is the fault-free run's, rather than ``record``'s.

        Returns the failure of the fault-free run, which may be only a note.
        """
        tally = self.tally
        if ORACLE in self.test.without or (direct := self._direct_creation_run) is None:
            return None
        symptom, exempted, tally.mask = judge_path_dependence(
            record, tally.fault_free, direct, tally.mask
        )
        tally.exempted.update(exempted)
        return Failure.of(symptom, tally.fault_free, reference=direct) if symptom else None

    @cached_property
    def _direct_creation_run(self) -> JudgedRecord | None:
        """Run a variant of the test that creates each object in its final version at once.

        Returns None if there is no such variant, or if its steps are rejected or its run fails.
        """
        if (steps := direct_steps(self.test.steps)) is None:
            return None
        slowest_s = max(self._timing.steps_s, default=0.0)
        timing = evolve(self._timing, steps_s=(0.0, *[slowest_s] * len(steps)))
        try:
            record = run_once(variant(self.test, steps), 0, mask=self.tally.mask, timing=timing)
        except StepRejected:
            return None
        return None if record.failed_invariants else record

    def differences(self, record: JudgedRecord, expected: JudgedRecord) -> list[Difference]:
        """Compare the final states of two runs under the current mask."""
        return self.tally.mask.compare(record, expected)

    def _run(self, seeds: Iterable[int], timing: Timing) -> list[JudgedRecord]:
        """Return a fault-free run for each seed, from the cache or else run in parallel.

        Seeds 0 and 1 use the default schedule. Only runs that pass are cached.
        """

        def run_seed(seed: int) -> JudgedRecord:
            schedule = seed if seed > 1 else 0
            return run_once(self.test, seed, mask=self.tally.mask, timing=timing, schedule=schedule)

        slots = {seed: cache_slot(self.cache, self.test, seed, timing) for seed in seeds}
        expectations = Expectations.of(self.test, mask=self.tally.mask)
        cached = ((seed, self.cache.load(slot)) for seed, slot in slots.items())
        runs = {seed: expectations.judge(run) for seed, run in cached if run}
        uncached = [seed for seed in slots if seed not in runs]
        rounds = [Round(uncached, max(1, min(self.jobs, len(uncached))))]
        with closing(run_rounds(run_seed, rounds, on_lost=_lost_run)) as results:
            for seed, run in results:
                runs[seed] = run
                if not run.failed_invariants:
                    self.cache.save(slots[seed], run)
        return [runs[seed] for seed in slots]

    def _run_long(self, seeds: Sequence[int], wait_s: float = inf) -> list[JudgedRecord]:
        """Make a fault-free run per seed, with longer timeouts.

        Each run ends with an extra wait of up to ``wait_s``.
        """
        timing = extended(self.test, self._timing)
        runs = self._run(seeds, evolve(timing, final_wait_s=min(wait_s, timing.settle_s)))
        self._long_run = next((run for run in runs if not run.seed), self._long_run)
        self._long_run_wait_s = wait_s
        for run in runs:
            self.tally.mask = self.tally.mask.learn_volatile([run])
        return runs

    def _run_against(self, reference: JudgedRecord, seeds: Sequence[int]) -> list[JudgedRecord]:
        """Make a fault-free run per seed, extending its waits until it matches ``reference``."""
        test, mask, timing = self.test, self.tally.mask, extended(self.test, self._timing)

        def run_seed(seed: int) -> JudgedRecord:
            record = run_once(test, seed, (), reference, mask, timing=timing, schedule=seed)
            return evolve(record, symptoms={})

        results = run_rounds(run_seed, [Round(seeds, len(seeds))], on_lost=_lost_run)
        return [record for _, record in results]

    def _confirm_and_report(self, record: JudgedRecord) -> JudgedRecord:
        """Add a fault-free run's violations to the tally.

        A violation that slowness could explain is first confirmed by a rerun with longer timeouts.
        """
        seeds, timing = [record.seed], extended(self.test, self._timing)
        record, slow = confirm_fault_free(
            record,
            lambda: self._run(seeds, timing)[0],
            lambda run: reruns.may_be_slow(run) or reruns.has_leak(run),
        )
        self.tally.exempted.update(slow)
        self.tally.fault_free_runs += 1
        self._report(record)
        return record

    def _report(self, record: JudgedRecord) -> None:
        """Add a run's violations to the tally, once per invariant."""
        tally = self.tally
        tally.exempted.update(review.exempted_in(record, tally.mask))
        tally.match_patterns(record)
        for symptom in schedules.fault_free_symptoms(record, is_first=record is self._runs[0]):
            known = tally.undecided if symptom.weight is Weight.UNDECIDED else tally.findings
            if all(finding.invariant != symptom.invariant for finding in known):
                tally.exempted.update(symptom.exempted)
                add = tally.observe if symptom.weight is Weight.NOTE else known.append
                add(Failure.of(symptom, record))

    def _compare(self, runs: list[JudgedRecord]) -> None:
        """Mask the fields that vary between the passing fault-free runs, and report any races."""
        tally = self.tally
        self._runs += [run for run in runs if not run.failed_invariants]
        mask, racy = schedules.learn_variations(tally.mask, self._runs)
        self._set_mask(mask.learn_leaks(self._runs), self._runs)
        if "race" in self.test.without:
            tally.mask = tally.mask.hide(racy)
        elif racy and self._report_race(racy):
            tally.mask = tally.mask.with_reported(racy)
        elif timed := [field for field, (slow, quick, *_) in racy.items() if slow != quick]:
            # These fields change with the length of the pauses, so a fault's delay may change them.
            self._set_mask(tally.mask.hide(timed), self._runs)

    def _report_race(self, racy: schedules.Variations) -> bool:
        """Rerun with a longer wait the fault-free runs that disagree on the ``racy`` fields.

        Returns whether a race was reported.
        """
        values = racy[min(racy, key=lambda field: (field_rank(field[1]), field[1] != COUNT))]
        # Run 0 is the first, which waits longer. Run 1 is the reference.
        disagreeing = [
            run for run, value in zip(self._runs[2:], values[2:], strict=True) if value != values[1]
        ]
        real_time = self.test.operator.real_time
        # In real time any seed may show it next, but those that did are the likeliest.
        suspects = [*disagreeing, *self._runs[2:]] if real_time else disagreeing[:1]

        def race_in(pair: tuple[JudgedRecord, JudgedRecord]) -> Symptom | None:
            return schedules.race_between(*pair, self.tally.mask, racy)

        repeated = repeat(self._long_pairs([run.seed for run in suspects]), race_in).failures
        record, expected = pair = repeated[0] if repeated else (disagreeing[0], self._runs[1])
        if not (symptom := race_in(pair)) or not (repeated or real_time):
            return False
        divergence = self.tally.mask.divergence(record, expected, symptom.differences)
        # If all long runs agree, a run in real time has only ended too early.
        (self.tally.findings.append if repeated else self.tally.observe)(
            Failure.of(
                symptom, record, repeats=bool(repeated), divergence=divergence, reference=expected
            )
        )
        return True

    def _long_pairs(self, seeds: Sequence[int]) -> Iterator[tuple[JudgedRecord, JudgedRecord]]:
        """Rerun each seed with a long wait, and yield each rerun paired with a reference run.

        The reference is the rerun of seed 0.
        """
        operator, seeds = self.test.operator, list(dict.fromkeys([0, *seeds]))
        # On skipped time a long run is costly, and the first suspect mostly suffices.
        size = min(self.jobs, 2) if getattr(operator, "skips_idle", False) else self.jobs
        reference = None
        for start in range(0, len(seeds), size):
            batch = seeds[start : start + size]
            if reference and operator.real_time:
                runs = self._run_against(reference, batch)
            else:
                runs = self._run_long(batch)
            reference = reference or runs[0]
            yield from ((run, reference) for run in runs)


def _writes(record: JudgedRecord) -> set[tuple[str, str]]:
    return {(line.verb, line.resource) for line in record.lines if is_write(line)}


def _collided(record: JudgedRecord, alone: JudgedRecord) -> bool:
    """Check whether parallel runs disturbed a run, as when the operator listens on a fixed port."""
    return bool(_PORT_TAKEN.search(record.log)) or (record.exited and not alone.exited)


def _lost_run(seed: int, lost: Lost) -> InvalidTest:
    return InvalidTest(f"a fault-free run was lost: {lost.reason}")
