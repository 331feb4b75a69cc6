"""Checks ``path-independence``: updating to a spec must give the same state as creating it. Pure.

This is the differential oracle of Acto (Gu et al., SOSP 2023). Some state records history on
purpose, so such state is not compared, or its difference is only a note.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from kube_actors.campaign import Exempted, Exemption
from kube_actors.operators.judge.bookkeeping import incomparable_results, is_bookkeeping
from kube_actors.operators.judge.comparison import Mask, exempted_differences
from kube_actors.operators.judge.exemptions import BOOKKEEPING, BY_DESIGN, HISTORY, REPORTED
from kube_actors.operators.judge.goal import obstacles
from kube_actors.operators.judge.provenance import past_values
from kube_actors.operators.judge.symptoms import Symptom, SymptomType
from kube_actors.operators.judge.work import real_work
from kube_actors.operators.record.events import Change, Key, StepTaken
from kube_actors.operators.record.fields import COUNT, Difference, fields_of, is_annotation
from kube_actors.operators.record.record import OperatorRecord, is_custom, written

ORACLE = "path-independence"
_REVISIONS = ("controllerrevisions", "replicasets")
_LASTING = ("jobs", "persistentvolumeclaims")
"""Resources that may keep traces of an earlier spec by design.

A Job runs once, and a volume outlives its pod and cannot shrink.
"""
_HEALTH = re.compile(r"^\.status\.(conditions\[\w+\]\.status|readyReplicas)$")


class Comparison(NamedTuple):
    """How the state after updates differs from the state after direct creation.

    ``errors`` are findings. ``doubtful`` differences record the past, and are only notes.
    """

    errors: list[Difference]
    doubtful: list[Difference]


def compare_paths(changed: OperatorRecord, direct: OperatorRecord, mask: Mask) -> Comparison:
    """Compare the final states of a run that updated to a spec and a run that created the spec."""
    comparison = Comparison([], [])
    for difference, exemption, is_doubtful in _classify(changed, direct, mask):
        if exemption is None:
            comparison.errors.append(difference)
        elif is_doubtful:
            comparison.doubtful.append(difference)
    return comparison


def exempted_paths(
    changed: OperatorRecord, direct: OperatorRecord, mask: Mask
) -> Iterator[Exempted]:
    """Yield the tolerated differences between updating to a spec and creating that spec."""
    yield from exempted_differences(mask, changed, direct, written(changed) | written(direct))
    for (key, path, *_), exemption, _ in _classify(changed, direct, mask):
        if exemption:
            yield Exempted(exemption, f"{key} {path}")


def judge_path_dependence(
    record: OperatorRecord, fault_free: OperatorRecord, direct: OperatorRecord, mask: Mask
) -> tuple[Symptom | None, list[Exempted], Mask]:
    """Judge whether the wrong final state is the fault-free run's, rather than that of ``record``.

    ``record`` is a run with faults, and ``direct`` created the final spec at once. The fault-free
    run is wrong in the fields where these two agree. A fault can hide a step from the operator,
    which must then reach the same state without the step.

    Returns the symptom if there is one, the tolerated differences, and a mask under which no fault
    is blamed for the values of direct creation.
    """
    agreed = _agreed_differences(record, fault_free, direct, mask)
    if not agreed or has_other_objects(fault_free, direct):
        return None, [], mask
    symptom = update_differs(*compare_paths(fault_free, direct, mask))
    tolerant = with_direct_values(symptom, fault_free, direct, mask)
    exempted = list(exempted_paths(fault_free, direct, mask))
    values = [each[:3] for each in agreed]
    # An operator that keeps an object for each step has fewer objects for each step that it misses.
    counts = (each for each in agreed if each.path == COUNT)
    values += [(d.key, COUNT, count) for d in counts for count in range(d.actual, d.expected)]
    return symptom, exempted, tolerant.with_alternatives(values)


def with_direct_values(
    symptom: Symptom | None, changed: OperatorRecord, direct: OperatorRecord, mask: Mask
) -> Mask:
    """Return a mask that allows the values of ``direct`` in the fields that ``symptom`` shows.

    A fault can hide a step from the operator, and is not to blame for these values. That includes
    the status fields that the cluster derives from them, and the values that ``changed`` had after
    an earlier step, such as a lower revision number. Any other value is still a difference.
    """
    shown = symptom.differences if symptom and symptom.invariant == ORACLE else ()
    specs = {key for key, path, *_ in shown if path.startswith(".spec.") and not is_custom(key)}
    others = mask.between(changed, direct, {key.resource for key in specs})
    derived = (d for d in others if d.key in specs and d.path.startswith(".status."))
    values = [(d.key, d.path, d.expected) for d in (*shown, *derived)]
    aliases = mask.names.aliases(changed.objects)
    step_ends = {
        (step, event.key): event.after
        for _, step, event in changed.moments
        if isinstance(event, Change) and event.after
    }
    for (_, key), obj in step_ends.items():
        if paths := {d.path for d in shown if d.key == aliases[key]}:
            values += [(aliases[key], *field) for field in fields_of(obj) if field[0] in paths]
    return mask.with_alternatives(values)


def update_differs(errors: Sequence[Difference], doubtful: Sequence[Difference]) -> Symptom | None:
    """Return the symptom for the result of ``compare_paths``; without ``errors``, a note."""
    symptom = Symptom(ORACLE, SymptomType.UPDATE_DIFFERS, differences=(*errors, *doubtful))
    if errors:
        return symptom
    return symptom.as_note() if doubtful else None


def _agreed_differences(
    record: OperatorRecord, fault_free: OperatorRecord, direct: OperatorRecord, mask: Mask
) -> list[Difference]:
    """Return the differences of ``record`` from ``fault_free`` in which it equals ``direct``.

    A string that holds a list is split into entries only if it grew in one of the two runs
    compared. One comparison may therefore name ``.data.items``, and the other
    ``.data.items[0].charge``.
    """
    # A resource that only the fault-free run wrote can differ between the other two runs as well.
    disputed = mask.compare(record, direct)
    disputed += mask.between(
        record, direct, written(fault_free) - written(record) - written(direct)
    )

    def is_disputed(key: Key, path: str) -> bool:
        return any(
            other in (path, COUNT) or path.startswith(f"{other}[") or other.startswith(f"{path}[")
            for other in (each.path for each in disputed if each.key == key)
        )

    inconsistent = {each[:2] for each in mask.inconsistencies(record, fault_free)}
    differences = mask.compare(record, fault_free)
    return [d for d in differences if d[:2] not in inconsistent and not is_disputed(*d[:2])]


def _classify(
    changed: OperatorRecord, direct: OperatorRecord, mask: Mask
) -> Iterator[tuple[Difference, Exemption | None, bool]]:
    """Classify each difference between updating to a spec and creating that spec directly.

    Yields the difference, the reason to tolerate it or None, and whether to note it.
    """
    for difference in mask.between(changed, direct, written(changed) | written(direct)):
        key, path, actual, expected = difference
        extra = path == COUNT and actual > expected
        in_both = None not in (actual, expected)
        if key.resource in _REVISIONS:
            yield difference, HISTORY, False
        elif is_bookkeeping(path, actual, expected):
            yield difference, BOOKKEEPING, False
        elif _HEALTH.search(path) and (in_both or not is_custom(key)):
            yield difference, None, False
        elif path.startswith(".status."):
            is_doubtful = is_custom(key) and in_both and not path.startswith(".status.conditions")
            is_stale = is_doubtful and _has_missed_update(difference, changed, direct)
            yield difference, None if is_stale else BY_DESIGN, is_doubtful
        elif _is_time_or_counter(difference, changed) or (extra and key.resource in _LASTING):
            yield difference, HISTORY, False
        elif extra and key.resource in mask.leaks:
            yield difference, REPORTED, False
        else:
            yield difference, BY_DESIGN if key.resource in _LASTING else None, True


def cannot_satisfy(
    record: OperatorRecord, steps: int, example: OperatorRecord, example_steps: int
) -> bool:
    """Check whether a run leaves more work unfinished than the run of the user's ``example``.

    An error in the log counts only if the operator has also done less work.
    """
    goals, usual = obstacles(record, steps), obstacles(example, example_steps)
    if not does_less_work(record, example, steps):
        goals = [unmet for unmet in goals if not unmet.is_from_log]
    return len(goals) > len(usual)


def does_less_work(record: OperatorRecord, example: OperatorRecord, steps: int) -> bool:
    """Check whether, up to step ``steps``, a run lacks an object or status of the ``example``."""
    return bool(_work_done(example, steps) - _work_done(record, steps))


def _work_done(record: OperatorRecord, steps: int) -> Counter[tuple[str, bool]]:
    """Count, by resource, the objects and statuses that the operator wrote up to step ``steps``."""
    moments = [moment for moment in record.moments if moment.step <= steps]
    done = {(work.key, work.is_status) for work in real_work(moments)}
    return Counter((key.resource, is_status) for key, is_status in done)


def has_other_objects(changed: OperatorRecord, direct: OperatorRecord) -> bool:
    """Check whether two runs cannot be compared, because they end with other objects of the user.

    A deletion may be stuck, or may have removed an object that ``direct`` has: a dependent that no
    operator can bring back, or an object of the set-up.
    """
    supplied = (changed.end[key] for key in changed.supplied & changed.end.keys())
    if any("deletionTimestamp" in obj["metadata"] for obj in supplied):
        return True
    delete_steps = {
        step
        for _, step, event in changed.moments
        if isinstance(event, StepTaken) and event.is_deletion
    }
    events = (event for _, step, event in changed.moments if step in delete_steps)
    deleted = {event.key for event in events if isinstance(event, Change) and not event.after}
    lost = (deleted - changed.end.keys()) & direct.end.keys()
    return bool(lost & (changed.supplied | direct.supplied))


def _has_missed_update(
    difference: Difference, changed: OperatorRecord, direct: OperatorRecord
) -> bool:
    """Check whether a status field ignored the last update, and never had the expected value."""
    key, path, _, expected = difference
    versions = [change.after for change in changed.changes if change.key == key and change.after]
    spec = versions[-1].get("spec") if versions else None
    last_old = max((i for i, obj in enumerate(versions) if obj.get("spec") != spec), default=0)
    values = [dict(fields_of(obj)).get(path) for obj in versions]
    is_kept = last_old > 0 and all(value == values[-1] for value in values[last_old:])
    is_result = incomparable_results(changed, direct, [difference])
    return is_kept and expected not in values and not is_result


def _is_time_or_counter(difference: Difference, record: OperatorRecord) -> bool:
    """Check whether an annotation or label holds a time or a counter, such as a restart time."""
    path = difference.path
    if not is_annotation(path) and ".labels." not in path:
        return False
    is_masked_time = "*" in (difference.actual, difference.expected)
    return is_masked_time or _is_advanced_counter(difference, record)


def _is_advanced_counter(difference: Difference, record: OperatorRecord) -> bool:
    """Check whether a differing field is a counter that passed the expected value in steps of 1."""
    key, path, actual, expected = difference
    past = list(dict.fromkeys(value for _, value in past_values(record, key.resource, path)))
    numbers = [value for value in past if value is not None]
    is_counter = any(
        numbers == [str(first + offset) for offset in range(len(numbers))] for first in (0, 1, 2)
    )
    return is_counter and expected in past and numbers[-1:] == [actual]
