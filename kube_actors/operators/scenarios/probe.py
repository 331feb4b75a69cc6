"""Runs a generated scenario without faults, and compares it with creating its final objects."""

from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from itertools import chain

from attrs import evolve, frozen

from kube_actors.campaign import Exempted
from kube_actors.operators.judge import (
    DRIFT,
    ORACLE,
    Doubt,
    Drift,
    Failure,
    JudgedRecord,
    Mask,
    Symptom,
    Weight,
    does_less_work,
    index_of_cause,
    is_repaired,
    judge_repair,
    reruns,
    review,
    updates,
    with_direct_values,
)
from kube_actors.operators.plan import OperatorTest, Step, StepRejected, extended
from kube_actors.operators.scenarios.generation import OWN, Scenario, generate
from kube_actors.operators.search import Checkpoints, confirmation
from kube_actors.operators.search.paths import PathRuns, is_finding

_CONTROLS_MAX = 6
"""The number of other fields that are updated to see whether an operator reacts to any."""
_RESYNC_S, _STRIDE_S = 3900.0, 2.5
"""How long to wait for an hourly resync, and the least jump of skipped time during that wait."""


@frozen
class Probe:
    """The result of a scenario without faults.

    Attributes:
        scenario: The scenario that was run, which may be the fallback of the requested scenario.
        record: The scenario's run; None if no faults are to be injected into the scenario.
        rejection: The API's error, if it rejects the scenario.
        finding: A confirmed violation.
        doubted: A violation that is undecided, or only a note.
        leak: An object that this scenario leaves behind, and the user's scenario does not.
        mask: The fields to ignore when runs are compared, including those that vary in this
            scenario.
        exempted: The observations that are not findings, with the reasons.
        matched_patterns: The patterns of ``ignore`` that matched something in the runs so far.
        measured: The name of the invariant that the scenario was able to check, or "".
        obstacle: Why the scenario could not be compared with a run that creates the final objects
            directly.
        varying_counts: The observations about numbers of objects that only ``mask`` hides.
    """

    scenario: Scenario
    record: JudgedRecord | None = None
    rejection: str = ""
    finding: Failure | None = None
    doubted: Failure | None = None
    leak: Failure | None = None
    mask: Mask | None = None
    exempted: frozenset[Exempted] = frozenset()
    matched_patterns: frozenset[str] = frozenset()
    measured: str = ""
    obstacle: updates.Obstacle | None = None
    varying_counts: Sequence[Failure] = ()


class Prober(PathRuns):
    """Runs generated scenarios without faults, and compares each with creating its final objects.

    It uses the timing and the mask that were learned from ``own``, the run of the user's scenario.
    """

    def __init__(
        self, test: OperatorTest, own: JudgedRecord, mask: Mask, checkpoints: Checkpoints
    ) -> None:
        super().__init__(test, own, mask, checkpoints)
        self._is_offline = updates.is_offline(own, len(test.steps))
        self._known: Sequence[Failure] = ()
        self._reactions: dict[str, bool] = {}

    def probe(self, scenario: Scenario, known: Sequence[Failure] = ()) -> Probe:
        """Run a scenario without faults, and confirm any violation by rerunning it.

        A violation among the ``known`` findings needs fewer reruns.
        """
        self._known = known
        self._exempted, self._varying_counts = set(), []
        try:
            probe = evolve(self._probe(scenario), varying_counts=self._varying_counts)
            probe = evolve(probe, leak=self._leak(probe))
            return evolve(probe, exempted=frozenset(self._exempted), matched_patterns=self._matched)
        except StepRejected as error:
            if scenario.name == OWN:
                raise
            return Probe(scenario, rejection=str(error))

    def _probe(self, scenario: Scenario) -> Probe:
        """Run a scenario, and compare it with creating its final objects directly.

        If the operator cannot satisfy those objects even when they are created directly, the
        scenario's fallback runs instead. Without a fallback, direct creation gets more time.
        """
        direct = self._run(scenario.direct) if scenario.direct else None
        obstacle = None
        if direct and self._is_unsatisfiable(direct, scenario.direct):
            if scenario.fallback:
                return self._probe(scenario.fallback)
            direct = self._run(scenario.direct, longer=True)
            if self._is_unsatisfiable(direct, scenario.direct):
                direct, obstacle = None, updates.Obstacle.UNSATISFIABLE
        if obstacle and scenario.mutation:
            return Probe(scenario, obstacle=obstacle)
        record = self._with_more_time(self._run(scenario.steps), scenario.steps)
        if updates.scenario_failures(record):
            return self._failed(Probe(scenario, record), record)
        if scenario.drift:
            return self._check_repair(scenario, scenario.drift, record)
        if direct and scenario.direct == scenario.steps:
            return Probe(scenario, record, mask=self._learn(direct, scenario.direct))
        if direct is None or ORACLE in self._test.without:
            return Probe(scenario, record, obstacle=obstacle)
        if updates.scenario_failures(direct := self._with_more_time(direct, scenario.direct)):
            return self._failed(Probe(scenario, record), direct)
        ways = updates.TwoWays(record, scenario.steps, direct, scenario.direct)
        return self._compare(scenario, self._without_obstacle(ways))

    def _leak(self, probe: Probe) -> Failure | None:
        """Return the leak in a generated scenario's run, unless a longer wait removes it."""
        record = probe.record
        if not record or record is self._user_run or probe.finding or probe.doubted:
            return None
        record, slow = confirmation.confirm_fault_free(
            record, lambda: self._run(probe.scenario.steps, longer=True), reruns.has_leak
        )
        self._exempted.update(slow)
        return Failure("no-leak", (), record) if "no-leak" in record.symptoms else None

    def _failed(self, probe: Probe, record: JudgedRecord) -> Probe:
        symptom = updates.judge_failure(record, self._user_run, len(self._test.steps))
        return self._with_symptom(probe, symptom, record)

    def _with_symptom(
        self,
        probe: Probe,
        symptom: Symptom | None,
        record: JudgedRecord,
        reference: JudgedRecord | None = None,
    ) -> Probe:
        """Return ``probe`` with a symptom as its finding or its doubt, and note any exemption."""
        if symptom is None:
            return probe
        self._exempted.update(symptom.exempted)
        failure = Failure.of(symptom, record, reference=reference)
        if symptom.weight is not Weight.FINDING:
            return evolve(probe, doubted=failure)
        return evolve(probe, finding=failure) if symptom.is_finding else probe

    def _check_repair(self, scenario: Scenario, drift: Drift, record: JudgedRecord) -> Probe:
        """Check that the operator repairs an object that the scenario edited or deleted.

        If it does not, the run is repeated with a long wait and a restart of the operator.

        The result has no ``record``, which means that no faults are injected into this scenario.
        """
        probe, step = Probe(scenario, measured=DRIFT), len(scenario.steps)
        if is_repaired(record, drift, step, step):
            return probe
        assert self._user_run.timing is not None
        wait_s = extended(self._test, self._user_run.timing).settle_s
        record = self._wait_and_restart(scenario, wait_s)
        if updates.scenario_failures(record):
            return self._failed(probe, record)
        symptom = judge_repair(record, drift, step, wait_s)
        if symptom.is_finding and self._is_offline:
            symptom = updates.doubted(symptom, Doubt.OFFLINE)
        elif symptom.is_finding and wait_s < _RESYNC_S and self._can_await_resync:
            long_run = self._wait_and_restart(scenario, _RESYNC_S, _STRIDE_S)
            # Coarse jumps can cost the operator its Lease, and its exit would be a restart.
            if not (long_run.exited or updates.scenario_failures(long_run)):
                record, symptom = long_run, judge_repair(long_run, drift, step, _RESYNC_S)
        return self._with_symptom(probe, symptom, record)

    @property
    def _can_await_resync(self) -> bool:
        """True if it is worth waiting for the operator's periodic resync to repair drift.

        That needs a clock that skips idle time, and that no drift bug has been found yet.
        """
        operator = self._test.operator
        is_known = any(finding.invariant == DRIFT for finding in self._known)
        return getattr(operator, "skips_idle", not operator.real_time) and not is_known

    def _wait_and_restart(
        self, scenario: Scenario, wait_s: float, stride_s: float = 0
    ) -> JudgedRecord:
        wait = Step(f"wait {wait_s:.0f}s", wait_s=wait_s, unsatisfiable=True, stride_s=stride_s)
        restart = Step("restart the operator", restarts=True, unsatisfiable=True)
        record = self._run([*scenario.steps, wait, restart], longer=True)
        self._exempted.update(review.exempted_in(record, self.mask))
        return record

    def _compare(self, scenario: Scenario, ways: updates.TwoWays) -> Probe:
        """Compare a scenario's run with direct creation, and rule out harmless differences.

        The cheapest explanations are tested first: a missing external server, volatile fields, then
        a slow operator.
        """
        mask, record = self.mask, ways.changed
        symptom = self._judge(ways, mask)
        if is_finding(symptom) and self._waits_for_server(scenario, record):
            symptom = updates.doubted(symptom, Doubt.OFFLINE)
        is_new = is_finding(symptom) and not self._is_known(scenario, symptom, ways)
        if is_new:
            mask = self._learn(ways.direct, ways.direct_steps)
            symptom = self._judge(ways, mask)
        if is_new and is_finding(first := symptom):
            ways = self._with_long_wait(ways, mask)
            symptom = self._judge(ways, mask)
            if not is_finding(symptom):
                if ways.obstacle:
                    return Probe(scenario, obstacle=ways.obstacle)
                # Runs with faults could not be compared with a run that ended too early.
                probe = Probe(scenario, measured=ORACLE)
                for late in updates.judge_long_run(first, ways.changed):
                    probe = self._with_symptom(probe, late, ways.changed)
                if probe.doubted:
                    return probe
                return self._with_symptom(probe, symptom, ways.changed, ways.direct)
        if not symptom:
            measured = "" if ways.obstacle else ORACLE
            return Probe(scenario, record, mask=mask, measured=measured, obstacle=ways.obstacle)
        if symptom.is_finding and (doubtful := ways.doubt(symptom)):
            symptom = doubtful
        elif symptom.is_finding and self._ignores_updates(scenario, ways.changed):
            symptom = updates.doubted(symptom, Doubt.IGNORES_UPDATES)
        mask = with_direct_values(symptom, ways.changed, ways.direct, mask)
        probe = Probe(scenario, record, mask=mask, measured=ORACLE)
        return self._with_symptom(probe, symptom, ways.changed, ways.direct)

    def _is_known(self, scenario: Scenario, symptom: Symptom, ways: updates.TwoWays) -> bool:
        if not self._test.operator.real_time:
            return False
        found = Failure.of(symptom, ways.changed, reference=ways.direct, scenario=scenario.name)
        return index_of_cause(self._known, found) is not None

    def _waits_for_server(self, scenario: Scenario, record: JudgedRecord) -> bool:
        """Check whether the operator ignores an update because it waits for an external server.

        That is assumed if it lacks a server, and ignores both the update and the reverse update.
        """
        return bool(self._is_offline and scenario.mutation) and not self._handles(scenario, record)

    def _handles(self, scenario: Scenario, record: JudgedRecord) -> bool:
        """Check whether the operator reacts to a scenario's update, or to the reverse update."""
        assert scenario.mutation is not None
        reverse = [*scenario.direct, Step(f"reverse {scenario.name}", [scenario.mutation.before])]
        with suppress(StepRejected):
            return self._reacted(record, scenario.steps) or self._reacted(
                self._run(reverse), reverse
            )
        return False

    def _ignores_updates(self, scenario: Scenario, record: JudgedRecord) -> bool:
        """Check whether the operator ignores updates in general, by updating other fields too.

        If the operator handles the scenario's field, it must be shown to ignore another field.
        """
        if self._is_offline or not scenario.mutation:
            return False
        others = [field for field in self._changes if field != scenario.mutation.field]
        others = others[:_CONTROLS_MAX]
        reacted = chain([self._reacted(record, scenario.steps)], map(self._reacts_to, others))
        if not updates.ignores_updates(reacted, 1 + len(others)):
            return False
        return not self._handles(scenario, record) or any(map(self._ignores, others))

    @cached_property
    def _changes(self) -> dict[str, Scenario]:
        """For each field of the user's example object, a scenario that changes that field."""
        return {
            scenario.mutation.field: scenario
            for scenario in generate(self._test, self._user_run.end)
            if scenario.mutation and scenario.mutation.action == "change"
        }

    def _reacts_to(self, field: str) -> bool:
        if field not in self._reactions:
            self._reactions[field] = False
            steps = self._changes[field].steps
            with suppress(StepRejected):
                self._reactions[field] = self._reacted(self._run(steps), steps)
        return self._reactions[field]

    def _ignores(self, field: str) -> bool:
        """Check whether a field's new value has an effect at creation, but none in an update.

        A string that keeps the operator from its work proves nothing: it may name an absent object.
        """
        change = self._changes[field]
        assert change.mutation is not None
        if self._reacts_to(field):
            return False
        try:
            changed, direct = self._run(change.steps), self._run(change.direct)
        except StepRejected:
            return False
        is_blocked = does_less_work(direct, self._user_run, len(change.direct))
        if is_blocked and isinstance(change.mutation.value, str):
            return False
        return bool(updates.TwoWays(changed, change.steps, direct, change.direct).judge(self.mask))

    def _reacted(self, record: JudgedRecord, steps: Sequence[Step]) -> bool:
        creation_step = self._test.steps.index(self._test.example) + 1 if self._test.example else 0
        return updates.has_reacted(record, steps, creation_step, self.mask)
