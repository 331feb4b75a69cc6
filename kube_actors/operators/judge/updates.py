"""Judges generated scenarios: updating to a spec must end like creating it directly. Pure."""

from collections.abc import Iterable, Sequence
from enum import Enum, auto
from itertools import accumulate
from typing import NamedTuple

from attrs import evolve, frozen

from kube_actors.api import Object
from kube_actors.campaign import Exempted
from kube_actors.faults import Traced
from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.judge.exemptions import BOOKKEEPING, BY_DESIGN, SLOW
from kube_actors.operators.judge.goal import obstacles, outside_calls, unmet_goals, wrote_recently
from kube_actors.operators.judge.judged_record import JudgedRecord
from kube_actors.operators.judge.passwords import replaced_passwords
from kube_actors.operators.judge.paths import (
    ORACLE,
    compare_paths,
    exempted_paths,
    has_other_objects,
    update_differs,
)
from kube_actors.operators.judge.patterns import is_ignored
from kube_actors.operators.judge.symptoms import Doubt, Symptom, SymptomType
from kube_actors.operators.judge.unmet import Unmet, UnmetType
from kube_actors.operators.judge.work import real_work
from kube_actors.operators.plan import Step
from kube_actors.operators.record.events import Change, Key
from kube_actors.operators.record.fields import fields_of
from kube_actors.operators.record.record import NON_FATAL, OperatorRecord, is_custom, reactions


class Obstacle(Enum):
    """Why a run that updates to a spec cannot be compared with a run that creates that spec."""

    OTHER_SPEC = auto()
    OTHER_OBJECTS = auto()
    UNSATISFIABLE = auto()
    NO_WORK = auto()


class Unmeasured(NamedTuple):
    """A scenario for which updating to a spec could not be compared with creating it directly.

    The comparison was tried twice; ``obstacle`` says why it failed.
    """

    obstacle: Obstacle
    scenario: str


def scenario_failures(record: JudgedRecord) -> list[str]:
    """Return the invariants that a generated scenario's run violates, except ``NON_FATAL``."""
    # A spec may well give the operator nothing to do.
    idle = "progress" in record.symptoms and all(line.code != 403 for line in record.lines)
    harmless = (*NON_FATAL, "progress") if idle else NON_FATAL
    return [name for name in record.symptoms if name not in harmless]


def judge_failure(record: JudgedRecord, example: OperatorRecord, example_steps: int) -> Symptom:
    """Return the most serious violation in a generated scenario."""
    symptoms = (record.symptoms[name] for name in scenario_failures(record))
    judged = (_judge_symptom(each, record, example, example_steps) for each in symptoms)
    return min(judged, key=lambda symptom: symptom.weight.value)


def _judge_symptom(
    symptom: Symptom, record: OperatorRecord, example: OperatorRecord, example_steps: int
) -> Symptom:
    # Without its server the operator cannot finish even the example, so a deletion may wait too.
    lacks_server = obstacles(example, example_steps) or example.refusals
    if symptom.invariant == "finalizers" and lacks_server and outside_calls(record):
        return symptom.as_undecided()
    if (
        symptom.kind is SymptomType.STUCK_DELETION
        and symptom.key
        and _is_in_use(symptom.key, record)
    ):
        return evolve(symptom, doubt=Doubt.IN_USE).as_note(BY_DESIGN)
    return symptom


def _is_in_use(key: Key, record: OperatorRecord) -> bool:
    """Check whether the spec of another of the user's live custom resources names ``key``."""
    others = (
        record.end[other] for other in record.supplied & record.end.keys() if is_custom(other)
    )
    specs = (obj.get("spec") or {} for obj in others if "deletionTimestamp" not in obj["metadata"])
    return any(value == key.name for spec in specs for _, value in fields_of(spec))


def judge_long_run(first: Symptom, long_run: JudgedRecord) -> list[Symptom]:
    """Judge a rerun with a longer wait, in which the original run's symptom ``first`` is gone.

    Returns ``first`` as exempted, and as undecided any failure that only the rerun has shown.
    """
    unrepeated = (long_run.symptoms[name] for name in scenario_failures(long_run)[:1])
    return [evolve(first, exemption=SLOW), *(each.as_undecided() for each in unrepeated)]


def doubted(symptom: Symptom, doubt: Doubt, servers: Iterable[str] = ()) -> Symptom:
    """Return a symptom with a reason for doubt, and with the weight that this reason leaves it."""
    doubtful = evolve(symptom, doubt=doubt, names=tuple(sorted(servers)))
    if doubt is Doubt.IGNORES_UPDATES:  # The API accepts an update that has no effect.
        return doubtful
    return doubtful.as_note(BOOKKEEPING) if doubt is Doubt.NOT_RETRIED else doubtful.as_undecided()


def is_offline(example: OperatorRecord, steps: int) -> bool:
    """Check whether the operator cannot finish the user's example, lacking an external server."""
    return bool(obstacles(example, steps) and outside_calls(example))


def has_reacted(
    record: OperatorRecord, steps: Sequence[Step], creation_step: int, mask: Mask
) -> bool:
    """Check whether the operator reacted to the updates that follow ``creation_step``.

    A reaction is a change to an object other than the user's custom resources, or a request that
    got a 403.
    """
    user_objects = final_specs(record, steps)
    moments = [moment for moment in record.moments if creation_step < moment.step <= len(steps)]
    if any(isinstance(event, Traced) and event.code == 403 for *_, event in moments):
        return True
    changes = (moment.what for moment in reactions(moments, mask.matters))
    return any(isinstance(change, Change) and change.key not in user_objects for change in changes)


def ignores_updates(reacted: Iterable[bool], count: int) -> bool:
    """Check whether the operator ignores updates, given whether it ``reacted`` to each one.

    The ``count`` updates change different fields. The operator ignores updates if it reacts to
    fewer than two of them, and to fewer than half. Such an operator only creates objects, or waits
    for another signal, such as a new value of a label.
    """
    return not any(total >= min(2, count / 2) for total in accumulate(reacted))


def final_specs(record: OperatorRecord, steps: Sequence[Step]) -> dict[Key, Object | None]:
    """Return the final spec in a run of each custom resource that the ``steps`` apply."""
    applied = (obj for step in steps for obj in step.applied)
    names = {(obj["kind"], (obj.get("metadata") or {}).get("name")) for obj in applied}
    return {
        key: obj.get("spec") or None
        for key, obj in record.end.items()
        if is_custom(key) and (obj.get("kind"), key.name) in names
    }


@frozen
class TwoWays:
    """Two runs to compare: one updated to a spec in ``steps``, the other created it directly."""

    changed: JudgedRecord
    steps: Sequence[Step]
    direct: JudgedRecord
    direct_steps: Sequence[Step]

    @property
    def obstacle(self) -> Obstacle | None:
        """Why the updating run and the directly creating run are not comparable, or None."""
        specs = [final_specs(run, self.direct_steps) for run in (self.changed, self.direct)]
        if specs[0] != specs[1] and specs[0].keys() == specs[1].keys():
            return Obstacle.OTHER_SPEC  # A webhook or the operator has added or dropped fields.
        if has_other_objects(self.changed, self.direct):
            return Obstacle.OTHER_OBJECTS
        has_work = any(any(real_work(run.moments)) for run in (self.changed, self.direct))
        return None if has_work else Obstacle.NO_WORK

    def steps_to_same_spec(self) -> list[Step]:
        """Return steps that directly create the specs with which the updating run ends.

        The last step is applied twice, to restore the fields that an operator drops when it adds
        its finalizer.
        """
        specs = final_specs(self.changed, self.direct_steps)
        by_name = {(self.changed.end[key]["kind"], key.name): spec for key, spec in specs.items()}

        def final(obj: Object) -> Object:
            spec = by_name.get((obj["kind"], (obj.get("metadata") or {}).get("name", "")))
            return obj if spec is None else obj | {"spec": spec}

        created = [evolve(step, applied=[*map(final, step.applied)]) for step in self.direct_steps]
        return [*created, created[-1]]

    def judge(self, mask: Mask) -> Symptom | None:
        """Compare the final states after updating and after direct creation, if the specs match."""
        if self.obstacle in (Obstacle.OTHER_SPEC, Obstacle.OTHER_OBJECTS):
            return None
        differs = update_differs(*compare_paths(self.changed, self.direct, mask))
        if differs and differs.is_finding:
            return differs
        if stuck := self._missed_goal():
            return Symptom(ORACLE, SymptomType.UPDATE_STUCK, goals=(stuck,))
        return differs or self._regenerated(mask)

    def exempted(self, mask: Mask) -> Iterable[Exempted]:
        """Return the differences between the two final states that ``judge`` tolerates."""
        if self.obstacle in (Obstacle.OTHER_SPEC, Obstacle.OTHER_OBJECTS):
            return ()
        return exempted_paths(self.changed, self.direct, mask)

    def _regenerated(self, mask: Mask) -> Symptom | None:
        """Return a symptom if updating the spec made the operator regenerate a Secret's value.

        Only values that are masked as generated count.
        """
        if any(step.deleted for step in self.steps):
            return None
        for replacement in replaced_passwords(self.changed, mask.names):
            difference, field = replacement.difference, replacement.field
            is_generated = field in mask.learned and not mask.varying_lines.get(field)
            if is_generated and not is_ignored(*difference[:2], mask.ignored):
                return Symptom(
                    "idempotent", SymptomType.REGENERATED_VALUE, differences=(difference,)
                )
        return None

    def doubt(self, symptom: Symptom) -> Symptom | None:
        """Add a doubt to a symptom, if it may not be the operator's bug; else return None.

        That applies if the update needs an unreachable server, or if kopf stopped retrying a
        handler.
        """
        if calls := outside_calls(self.changed) - outside_calls(self.direct):
            has_real_pods = self.changed.images is not None
            return doubted(
                symptom, Doubt.NEEDS_SERVER if has_real_pods else Doubt.NEEDS_REAL_PODS, calls
            )
        is_handler = any(goal.kind is UnmetType.FAILING_HANDLER for goal in symptom.goals)
        if is_handler and not wrote_recently(self.changed, len(self.steps)):
            return doubted(symptom, Doubt.NOT_RETRIED)
        return None

    def _missed_goal(self) -> Unmet | None:
        """Return work that is unfinished after the updates, but finished after direct creation."""
        also_direct = unmet_goals(self.direct, len(self.direct_steps))
        if not all(unmet.is_from_log for unmet in also_direct):
            return None
        excluded = {UnmetType.LOGGED_LAST, *(unmet.kind for unmet in also_direct)}
        goals = unmet_goals(self.changed, len(self.steps))
        return next((unmet for unmet in goals if unmet.kind not in excluded), None)
