"""The fault-free runs of a generated scenario, and their comparison with direct creation."""

from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from itertools import accumulate, chain

from attrs import evolve, frozen

from kube_actors.api import Object
from kube_actors.campaign import Exempted, Exemption
from kube_actors.operators.judge import (
    BOOKKEEPING,
    BY_DESIGN,
    DRIFT,
    NEEDS_SERVER,
    NEVER_REPAIRED,
    NOT_REPEATED,
    ORACLE,
    OTHER_INPUT,
    SLOW,
    Drift,
    Mask,
    Sign,
    Unmet,
    cannot_satisfy,
    compare_paths,
    dependent_fields,
    exempted_by_rerun,
    exempted_in,
    exempted_paths,
    has_consumed,
    index_of_cause,
    is_repaired,
    matched_patterns,
    obstacles,
    outside_calls,
    unmet_goals,
    wrote_recently,
)
from kube_actors.operators.plan import OperatorTest, Step, StepRejected, extended, variant
from kube_actors.operators.record import (
    WARNINGS,
    Change,
    Difference,
    Facts,
    Record,
    is_custom,
    reactions,
)
from kube_actors.operators.report import Diagnosis, describe_unmet
from kube_actors.operators.scenarios.generation import OWN, Scenario, generate
from kube_actors.operators.search import Checkpoints, run_once

_RECENT_MAX = 16
"""The number of runs that are kept, as several scenarios may need the same."""
_CONTROLS_MAX = 6
"""The number of other fields that are updated to see whether an operator reacts to any."""


@frozen
class Probe:
    """The result of a scenario without faults.

    Attributes:
        scenario: The scenario that was run, which may be the fallback of the one that was asked.
        record: Its run; None if it was skipped.
        skipped: The reason for that.
        finding: A confirmed violation.
        warning: A difference from direct creation that may be intended.
        mask: The mask with what this scenario has taught.
        exempted: What its runs showed, and why that is no finding.
        matched_patterns: The patterns of ``ignore`` that matched something in the runs so far.
    """

    scenario: Scenario
    record: Record | None = None
    skipped: str = ""
    finding: Diagnosis | None = None
    warning: Diagnosis | None = None
    mask: Mask | None = None
    exempted: frozenset[Exempted] = frozenset()
    matched_patterns: frozenset[str] = frozenset()


def failures(record: Record) -> list[str]:
    """Return the violated invariants that are more than warnings."""
    # A spec may well give the operator nothing to do.
    idle = "progress" in record.violations and all(line.code != 403 for line in record.lines)
    harmless = (*WARNINGS, "progress") if idle else WARNINGS
    return [name for name in record.violations if name not in harmless]


class Prober:
    """Runs generated scenarios without faults, and compares each with direct creation.

    It uses the timing and the mask that were learned from ``own``, the run of the user's scenario.
    """

    def __init__(
        self, test: OperatorTest, own: Record, mask: Mask, checkpoints: Checkpoints
    ) -> None:
        self._test = test
        self._user_run = own
        self.mask = mask
        self._checkpoints = checkpoints
        self._unmet_goal_count = len(obstacles(own, len(test.steps)))
        self._known: Sequence[Diagnosis] = ()
        self._exempted: set[Exempted] = set()
        self._matched: frozenset[str] = frozenset()
        self._reactions: dict[str, bool] = {}
        self._recent: deque[tuple[Sequence[Step], Record]] = deque(maxlen=_RECENT_MAX)

    def probe(self, scenario: Scenario, known: Sequence[Diagnosis] = ()) -> Probe:
        """Run a scenario, and confirm a violation; in real time, unless its cause is ``known``."""
        self._known = known if self._test.operator.real_time else ()
        self._exempted = set()
        try:
            probe = self._probe(scenario)
            return evolve(probe, exempted=frozenset(self._exempted), matched_patterns=self._matched)
        except StepRejected:
            if scenario.name == OWN:
                raise
            return Probe(scenario, skipped="the API rejects")

    def _probe(self, scenario: Scenario) -> Probe:
        """Run a scenario, and compare it with creating its final objects directly.

        If the operator cannot satisfy those objects even then, the scenario's fallback runs
        instead, and a mutation without one is skipped.
        """
        direct = self._run(scenario.direct) if scenario.direct else None
        if direct and self._is_unsatisfiable(direct, scenario.direct):
            if scenario.fallback:
                return self._probe(scenario.fallback)
            self._exempted.add(Exempted(OTHER_INPUT, scenario.name))
            if scenario.mutation:
                return Probe(scenario, skipped="the operator cannot satisfy")
            direct = None
        record = self._run(scenario.steps)
        if failures(record):
            hurried, record = record, self._run(scenario.steps, longer=True)
            self._exempted.update(exempted_by_rerun(hurried, record))
        self._exempted.update(exempted_in(record, self.mask))
        if failures(record):
            diagnosis = Diagnosis(failures(record)[0], (), record)
            # Without its server it cannot finish even the example, so a deletion may wait too.
            lacks_server = self._unmet_goal_count or self._user_run.refusals
            if diagnosis.invariant == "finalizers" and lacks_server and outside_calls(record):
                self._exempted.add(Exempted(NEEDS_SERVER, diagnosis.text))
                return Probe(scenario, record, warning=diagnosis)
            return Probe(scenario, record, finding=diagnosis)
        if scenario.drift:
            return self._check_repair(scenario, scenario.drift, record)
        if direct is record:
            return Probe(scenario, record, mask=self._mask_for(scenario, record))
        if direct is None or failures(direct) or ORACLE in self._test.without:
            return Probe(scenario, record)
        return self._confirm(scenario, record, direct)

    def _check_repair(self, scenario: Scenario, drift: Drift, record: Record) -> Probe:
        """If an object stays wrong, repeat the run with a long wait, and then a restart.

        The probe has no record, so these scenarios get no faults.
        """
        step = len(scenario.steps)
        if is_repaired(record, drift, step, step):
            return Probe(scenario)
        assert self._user_run.timing is not None
        wait_s = extended(self._test, self._user_run.timing).settle_s
        wait = Step(f"wait {wait_s:.0f}s", wait_s=wait_s, unsatisfiable=True)
        restart = Step("restart the operator", restarts=True, unsatisfiable=True)
        record = self._run([*scenario.steps, wait, restart], longer=True)
        self._exempted.update(exempted_in(record, self.mask))
        if failures(record):
            return Probe(scenario, finding=Diagnosis(failures(record)[0], (), record))
        damage = f"{drift.key} stays {'edited' if drift.path else 'deleted'}"
        if is_repaired(record, drift, step, step + 1):
            self._exempted.add(Exempted(SLOW, damage))
            return Probe(scenario)
        if not is_repaired(record, drift, step, step + 2):
            self._exempted.add(Exempted(NEVER_REPAIRED, damage))
            text = "not even a restart repairs its objects, which may be intended"
            return Probe(scenario, warning=_drift_diagnosis(record, text, damage))
        text = f"only a restart of the operator repairs its {drift.key.resource}"
        if self._is_offline:
            self._exempted.add(Exempted(NEEDS_SERVER, damage))
            text += ", but it may be waiting for its server"
            return Probe(scenario, warning=_drift_diagnosis(record, text, damage))
        return Probe(scenario, finding=_drift_diagnosis(record, text, damage))

    def _mask_for(self, scenario: Scenario, direct: Record) -> Mask:
        """Learn from a second run: a new object may have values that differ in every run."""
        return self.mask.learn(direct, self._run(scenario.direct, seed=1))

    def _confirm(self, scenario: Scenario, record: Record, direct: Record) -> Probe:
        """Compare a scenario's run with direct creation, and rule out harmless differences.

        The cheapest explanations are tried first: a missing server, volatile fields, then slowness.
        """
        mask = self.mask
        finding, warning = self._compare(scenario, record, direct, mask)
        if finding and self._waits_for_server(scenario, record):
            warning = self._with_doubt(finding, NEEDS_SERVER, "it may be waiting for its server")
            finding = None
        located = evolve(finding, scenario=scenario.name) if finding and self._known else None
        is_new = not located or index_of_cause(self._known, located) is None
        if finding and is_new:
            mask = self._mask_for(scenario, direct)
            finding, warning = self._compare(scenario, record, direct, mask)
        if finding and is_new:
            first = finding
            # A handler that is still failing may have asked for a long delay before its retry.
            failing = bool(unmet_goals(record, len(scenario.steps)))
            long_run = self._run(scenario.steps, longer=True, longest=failing)
            if self._compare(scenario, long_run, direct, mask)[0]:
                direct = self._run(scenario.direct, longer=True)
            finding, warning = self._compare(scenario, long_run, direct, mask)
            if not finding:
                self._exempted.add(Exempted(SLOW, first.text))
                if failed := failures(long_run):  # Only this run has shown it.
                    warning = Diagnosis(failed[0], (), long_run)
                    self._exempted.add(Exempted(NOT_REPEATED, warning.text))
                # Runs with faults could not be compared with one that ended too early.
                return Probe(scenario, warning=warning)
        if finding and (doubt := self._doubt(scenario, finding, direct)):
            warning = self._with_doubt(finding, *doubt)
            finding = None
        # A fault that hides a step from the operator is not to blame for these differences.
        if reported := finding or warning:
            mask = mask.hide(dependent_fields(reported.differences, reported.record, direct, mask))
        return Probe(scenario, record, finding=finding, warning=warning, mask=mask)

    def _doubt(
        self, scenario: Scenario, finding: Diagnosis, direct: Record
    ) -> tuple[Exemption, str] | None:
        """Say why a confirmed difference from direct creation may be no bug."""
        if calls := outside_calls(finding.record) - outside_calls(direct):
            text = f"the update may need a real server: {', '.join(sorted(calls))}"
            offer = "" if self._test.runtime else " (--runtime oci runs the pods' images)"
            return NEEDS_SERVER, text + offer
        stuck = None if finding.differences else _stuck(scenario, finding.record, direct)
        is_handler = stuck is not None and stuck.sign is Sign.FAILING_HANDLER
        if is_handler and not wrote_recently(finding.record, len(scenario.steps)):
            return (
                BOOKKEEPING,
                "it is not retried, so this may be only kopf's record of an undone change",
            )
        if not self._is_offline and self._ignores_updates(scenario, finding.record):
            return BY_DESIGN, "it ignores most updates, which may be intended"
        return None

    def _with_doubt(self, finding: Diagnosis, exemption: Exemption, doubt: str) -> Diagnosis:
        """Turn a finding into a warning."""
        self._exempted.add(Exempted(exemption, finding.text))
        record = evolve(finding.record, violations={})
        record.violate(ORACLE, f"{finding.text}; {doubt}")
        return evolve(finding, record=record)

    @cached_property
    def _is_offline(self) -> bool:
        """True if the operator cannot finish even the example, for lack of a server."""
        return bool(self._unmet_goal_count and outside_calls(self._user_run))

    def _waits_for_server(self, scenario: Scenario, record: Record) -> bool:
        """Check whether an offline operator reacts neither to an update nor to its reverse."""
        mutation = scenario.mutation
        if not (self._is_offline and mutation) or self._reacted(record, scenario.steps):
            return False
        reverse = [*scenario.direct, Step(f"reverse {scenario.name}", [mutation.before])]
        with suppress(StepRejected):
            return not self._reacted(self._run(reverse), reverse)
        return True

    def _ignores_updates(self, scenario: Scenario, record: Record) -> bool:
        """Check whether the operator reacts to updates of at most one field, out of several.

        It then only creates, or waits for another signal, such as a new value of a label.
        """
        if not scenario.mutation:
            return False
        others = [field for field in self._steps_by_field if field != scenario.mutation.field]
        others = others[:_CONTROLS_MAX]
        needed = min(2, (1 + len(others)) / 2)
        reacted = chain([self._reacted(record, scenario.steps)], map(self._reacts_to, others))
        return not any(count >= needed for count in accumulate(reacted))

    @cached_property
    def _steps_by_field(self) -> dict[str, Sequence[Step]]:
        """The steps that change each field of the example."""
        return {
            scenario.mutation.field: scenario.steps
            for scenario in generate(self._test, self._user_run.end)
            if scenario.mutation and scenario.mutation.action == "change"
        }

    def _reacts_to(self, field: str) -> bool:
        if field not in self._reactions:
            self._reactions[field] = False
            steps = self._steps_by_field[field]
            with suppress(StepRejected):
                self._reactions[field] = self._reacted(self._run(steps), steps)
        return self._reactions[field]

    def _reacted(self, record: Record, steps: Sequence[Step]) -> bool:
        """Check whether the operator changed anything but the user's objects after the creation."""
        user_objects = _specs(record, [obj for step in steps for obj in step.applied])
        creation_step = self._test.steps.index(self._test.example) + 1 if self._test.example else 0
        moments = [moment for moment in record.moments if creation_step < moment.step <= len(steps)]
        changes = (moment.what for moment in reactions(moments, self.mask.matters))
        return any(
            isinstance(change, Change) and change.key not in user_objects for change in changes
        )

    def _run(
        self, steps: Sequence[Step], seed: int = 0, *, longer: bool = False, longest: bool = False
    ) -> Record:
        """Run steps without faults, or reuse an earlier run unless ``seed`` or ``longer`` is set.

        ``longer`` extends the timeouts and adds a final wait, which ``longest`` extends as well.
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
        run = run_once if longer and test.operator.real_time else self._checkpoints.run
        record = run(test, seed, mask=self.mask, timing=timing)
        self._matched |= matched_patterns(test, record, self._matched)
        if is_reusable:
            self._recent.append((steps, record))
        return record

    def _is_unsatisfiable(self, record: Record, steps: Sequence[Step]) -> bool:
        if record is self._user_run or set(failures(record)) - {"quiescence"}:
            return False
        return cannot_satisfy(record, len(steps), self._user_run, len(self._test.steps))

    def _compare(
        self, scenario: Scenario, changed: Record, direct: Record, mask: Mask
    ) -> tuple[Diagnosis | None, Diagnosis | None]:
        """Return the finding and the warning, if any."""
        applied = [obj for step in scenario.direct for obj in step.applied]
        if _specs(changed, applied) != _specs(direct, applied):
            # A webhook or the operator has filled in fields, which then stayed.
            self._exempted.add(Exempted(OTHER_INPUT, scenario.name))
            return None, None
        self._exempted.update(exempted_paths(changed, direct, mask))
        errors, doubtful = compare_paths(changed, direct, mask)
        stuck = _stuck(scenario, changed, direct)

        def finding(differences: Sequence[Difference], text: str = "") -> Diagnosis:
            record = evolve(changed, violations={})
            record.violate(ORACLE, text or f"{differences[0]} as after direct creation")
            return Diagnosis(ORACLE, (), record, differences=tuple(differences), reference=direct)

        if errors:
            return finding([*errors, *doubtful]), None
        if stuck and not has_consumed(changed, direct):
            return finding((), f"{describe_unmet(stuck)}, unlike after direct creation"), None
        return None, finding(doubtful) if doubtful else None


def _drift_diagnosis(record: Record, text: str, damage: str) -> Diagnosis:
    record = evolve(record, violations={})
    record.violate(DRIFT, text, Facts(f": {damage}"))
    return Diagnosis(DRIFT, (), record)


def _stuck(scenario: Scenario, changed: Record, direct: Record) -> Unmet | None:
    """Return a goal that the run with updates misses, although direct creation meets all."""
    also_direct = unmet_goals(direct, len(scenario.direct))
    if not all(unmet.is_from_log for unmet in also_direct):
        return None
    excluded = {Sign.LOGGED_LAST, *(unmet.sign for unmet in also_direct)}
    goals = unmet_goals(changed, len(scenario.steps))
    return next((unmet for unmet in goals if unmet.sign not in excluded), None)


def _specs(record: Record, applied: Sequence[Object]) -> dict[object, object]:
    names = {(obj["kind"], (obj.get("metadata") or {}).get("name")) for obj in applied}
    return {
        key: obj.get("spec")
        for key, obj in record.end.items()
        if is_custom(key) and (obj.get("kind"), key.name) in names
    }
