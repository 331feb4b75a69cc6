"""Shrinks a failing run: its duration, nodes, clients and requests, and then its faults."""

import time
from collections.abc import Callable, Iterator
from random import Random
from typing import Any, Final

from attrs import evolve

from kube_actors._base.invariants import Violation
from kube_actors.campaign import minimize
from kube_actors.consensus import LabError, Protocol
from kube_actors.faults import Entry, Schedule
from kube_actors.lab.guards import SharedState
from kube_actors.lab.randomized.audit import check_determinism
from kube_actors.lab.randomized.mix import Mix
from kube_actors.lab.randomized.nemesis import run_mix
from kube_actors.lab.randomized.overrides import (
    apply_overrides,
    faults_of,
    overrides_of,
    with_overrides,
)
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.simulator import Outcome, simulate
from kube_actors.lab.randomized.swarm import rounded

SHRINK_S: Final = 10.0
_STEPS_PER_S: Final = 8000
"""The budget is also counted in steps, so that any machine this fast gives the same result."""
_RUN_STEPS: Final = 50
"""The fixed cost of a run, in steps."""
_REGENERATIONS: Final = 40
_SALTS: Final = 4
_SMALL_ENOUGH: Final = 4


def shrink(
    protocol: Protocol, seed: int, schedule: Schedule, setup: Setup, *, limit_s: float = SHRINK_S
) -> tuple[Schedule, Outcome]:
    """Find a smaller run that violates the same invariant, within ``limit_s`` of CPU time.

    Returns:
        The smaller schedule and its outcome. If the workload was reduced too, the schedule's
        ``setup`` entry says how.

    Raises:
        LabError: The run has no violation, or the protocol is not deterministic.
    """
    return Shrinker(protocol, seed, schedule, setup, limit_s).run(None)


class Shrinker:
    """Shrinks a failing run, and holds the smallest failing run so far and the CPU time left.

    Raises LabError if the run has no violation, or the protocol is not deterministic.
    """

    def __init__(
        self,
        protocol: Protocol,
        seed: int,
        schedule: Schedule,
        setup: Setup,
        limit_s: float,
        shared: SharedState | None = None,
    ) -> None:
        shared = shared or SharedState(protocol.node)
        self._protocol = protocol
        self._seed = seed
        self._setup = setup
        self._schedule = schedule
        self._outcome = simulate(protocol, seed, schedule, setup)
        check_determinism(protocol, seed, schedule, setup, shared)
        if self._outcome.violation is None:
            raise LabError(f"seed {seed} has no violation to shrink")
        self._violation: Violation = self._outcome.violation
        self._limit_s = limit_s
        self._began_s = time.process_time()
        self._steps = 0

    def run(self, mix: Mix | None) -> tuple[Schedule, Outcome]:
        """Shrink the failing run until nothing helps or the time budget is spent.

        ``mix`` is the recipe that generated the run's faults, if there was one.
        """
        self._try_schedule(self._with_faults(()), may_grow=True)
        if mix is not None and not mix.variant and faults_of(self._schedule):
            self._regenerate(mix)
        before = None
        while before != self._schedule and not self._is_spent():
            before = self._schedule
            self._truncate()
            self._minimize_faults()
            while any(map(self._try_schedule, self._smaller_workloads())):
                self._truncate()
        self._minimize_faults(_shorter)
        self._try_schedule(Schedule(faults_of(self._schedule)))
        return self._schedule, self._outcome

    def _is_spent(self, share: float = 1.0) -> bool:
        spent_s = max(time.process_time() - self._began_s, self._steps / _STEPS_PER_S)
        return spent_s >= share * self._limit_s

    def _try_schedule(self, schedule: Schedule, *, may_grow: bool = False) -> bool:
        if self._is_spent() or schedule == self._schedule:
            return False
        try:
            outcome = simulate(self._protocol, self._seed, schedule, self._setup)
        except LabError:
            return False  # Another mistake of the protocol must not hide this finding.
        return self._keep_if_failing(schedule, outcome, may_grow=may_grow)

    def _keep_if_failing(
        self, schedule: Schedule, outcome: Outcome, *, may_grow: bool = False
    ) -> bool:
        """Keep a candidate as the smallest failing run, if it violates the same invariant.

        It must be no larger than the current best run, unless ``may_grow`` is set.
        """
        self._steps += outcome.steps + _RUN_STEPS
        if not outcome.violation or outcome.violation.invariant != self._violation.invariant:
            return False
        if not may_grow and _size(schedule, outcome) > _size(self._schedule, self._outcome):
            return False
        self._schedule = schedule
        self._outcome = outcome
        self._violation = outcome.violation
        return True

    def _with_faults(self, entries: tuple[Entry, ...]) -> Schedule:
        return Schedule([Entry(0, overrides_of(self._schedule)), *entries])

    def _duration_s(self) -> float:
        """Return how long the failing run must last: a little beyond its violation.

        If the violation came after the run's planned end, the duration is based on the end of the
        run's last fault instead.
        """
        duration_s = apply_overrides(self._setup, overrides_of(self._schedule)).duration_s
        needed_s = self._violation.time_s
        if needed_s > duration_s:
            needed_s = self._schedule.end_s
        return min(rounded(1.1 * needed_s + 0.001), duration_s)

    def _regenerate(self, mix: Mix) -> None:
        """Look for a shorter failing run, among new short runs with the same rules for faults.

        Removing an early fault rarely works, because it changes everything that follows.
        """
        random = Random(self._seed)
        for salt in range(1, _REGENERATIONS + 1):
            faults = _faults_before(self._schedule, self._violation)
            if self._is_spent(share=0.4) or len(faults) <= _SMALL_ENOUGH:
                return
            end_s = max(rounded(self._duration_s() * random.uniform(0.4, 0.9)), 0.001)
            overrides = evolve(mix.overrides, salt=salt, duration_s=end_s)
            shorter = evolve(mix, overrides=overrides, faults_end_s=end_s, ends_with_cut=False)
            try:
                trial = run_mix(self._protocol, self._seed, shorter, self._setup)
            except LabError:
                return
            self._keep_if_failing(trial.schedule, trial.outcome)

    def _truncate(self) -> None:
        """Try to end the run, and its faults, right after the violation."""
        end_s = self._duration_s()
        entries = []
        for entry in _faults_before(self._schedule, self._violation):
            if entry.for_s and entry.end_s > end_s:
                entry = evolve(entry, for_s=max(round(end_s - entry.at_s, 7), 1e-7))
            entries.append(entry)
        self._try_schedule(with_overrides(self._with_faults(tuple(entries)), duration_s=end_s))

    def _minimize_faults(self, *weaken: Callable[[Entry], Entry | None]) -> None:
        """Remove and weaken the failing run's faults by delta debugging.

        Each candidate goes to ``_try_schedule``, which keeps the smallest run that still fails.
        """

        def reproduce(entries: tuple[Entry, ...]) -> bool | None:
            fails = self._try_schedule(self._with_faults(entries), may_grow=not weaken)
            return True if fails else None

        minimize(faults_of(self._schedule), True, reproduce, weaken=weaken, expired=self._is_spent)

    def _smaller_workloads(self) -> Iterator[Schedule]:
        """Yield variations of the failing schedule that make the run smaller.

        Their faults start earlier, or they have fewer nodes, clients, keys or requests.
        """
        overrides = overrides_of(self._schedule)
        entries = faults_of(self._schedule)
        setup = apply_overrides(self._setup, overrides)
        if not setup.clients:
            return
        changes: list[dict[str, Any]] = [
            {"clients": count} for count in (1, 2) if count < setup.clients
        ]
        if setup.keys > 1:
            changes.append({"keys": 1})
        # A lasting cut may leave no majority in a smaller group.
        if overrides.nodes > 3 and all(entry.fault.name != "residual-cut" for entry in entries):
            changes.append({"nodes": 3})
        think_s = overrides.think_s or setup.think_s(Random(0))
        if 0 < 4 * think_s < self._duration_s():
            changes.append({"think_s": rounded(3 * think_s)})
        candidates = [with_overrides(self._schedule, **change) for change in changes]
        idle_s = min((entry.at_s for entry in entries if entry.at_s), default=0.0)
        if idle_s > max(self._duration_s() / 3, 0.001):
            earlier = (
                evolve(entry, at_s=round(max(entry.at_s - rounded(idle_s / 2), 0), 7))
                for entry in entries
            )
            candidates.append(self._with_faults(tuple(earlier)))
        for salt in range(overrides.salt, overrides.salt + _SALTS):
            yield from (with_overrides(candidate, salt=salt) for candidate in candidates)


def _faults_before(schedule: Schedule, violation: Violation) -> list[Entry]:
    return [entry for entry in faults_of(schedule) if entry.at_s <= violation.time_s]


def _size(schedule: Schedule, outcome: Outcome) -> tuple[int, int]:
    """Return a failing run's size: its numbers of faults and of requests up to the violation."""
    violation = outcome.violation
    assert violation is not None
    requests = sum(operation.invoked_s <= violation.time_s for operation in outcome.operations)
    return len(_faults_before(schedule, violation)), requests


def _shorter(entry: Entry) -> Entry | None:
    if entry.for_s is None or entry.for_s < 0.02:
        return None
    return evolve(entry, for_s=round(entry.for_s / 2, 3))
