"""Judges the fault-free runs of one scenario against each other. Pure.

A field that ends with a new value in almost every run is volatile. A field that alternates between
a few final values shows a race.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence

from attrs import evolve

from kube_actors.campaign import Exempted
from kube_actors.operators.judge.bookkeeping import is_bookkeeping
from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.judge.exemptions import VARIES
from kube_actors.operators.judge.goal import unfinished_work, weigh
from kube_actors.operators.judge.judged_record import JudgedRecord
from kube_actors.operators.judge.passwords import replaced_passwords
from kube_actors.operators.judge.patterns import is_count_ignored
from kube_actors.operators.judge.symptoms import Symptom, SymptomType, Weight
from kube_actors.operators.judge.work import real_work
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.fields import COUNT
from kube_actors.operators.record.record import (
    NON_FATAL,
    OperatorRecord,
    digest,
    is_custom,
    key_of,
    written,
)

Variations = dict[tuple[Key, str], list[str]]
"""The value of fields in each run. The first run waits longest, and the second is the reference."""


def learn_variations(mask: Mask, runs: Sequence[OperatorRecord]) -> tuple[Mask, Variations]:
    """Split the fields that vary between passing runs into those to mask, and possible races."""
    mask = mask.learn_volatile(runs)
    varying = mask.variations(runs)
    racy = {field: values for field, values in varying.items() if _has_few_outcomes(field, values)}
    mask = mask.hide(varying.keys() - racy.keys(), runs)
    # No mask hides the number of orphans, or a field that the user insists on.
    unmasked = mask.variations(runs) if len(racy) < len(varying) else racy
    return mask, {field: values for field, values in unmasked.items() if len(set(values[1:])) > 1}


def _has_few_outcomes(field: tuple[Key, str], values: list[str]) -> bool:
    """Check whether a field ends with one of a few values that the operator chose, as in a race.

    The first run waits longer than the others, so a value that only the first run has proves
    nothing.
    """
    few_outcomes = len(set(values)) <= max(2, len(values) // 2)
    return few_outcomes and len(set(values[1:])) > 1 and _is_chosen(field, values)


def _is_chosen(field: tuple[Key, str], values: list[str]) -> bool:
    """Check whether the operator chose a field's values, and not its framework or the cluster."""
    key, path = field
    builtin_status = path.startswith(".status.") and not is_custom(key)
    return not (builtin_status or is_bookkeeping(path, *(value.strip("'") for value in values)))


def paced_variations(mask: Mask, runs: Sequence[OperatorRecord]) -> Variations:
    """Return the fields that would be masked, but may only depend on the pace of the steps.

    These are the numbers of objects, and the fields in which only the slow first run differs.
    """
    return {
        field: values
        for field, values in mask.learn_volatile(runs).variations(runs).items()
        if _is_chosen(field, values) and not _has_few_outcomes(field, values)
        if field[1] == COUNT or len(set(values[1:])) == 1
    }


def race_of_pace(
    quick: OperatorRecord, slow: OperatorRecord, mask: Mask, paced: Collection[tuple[Key, str]]
) -> Symptom | None:
    """Return a symptom if quick and slow steps end differently, even after a long wait.

    The symptom is a finding if quick steps leave an object that the operator deletes after slow
    steps, or an outdated value of the user's manifests. Any other difference is not, since a timer
    may span two steps on purpose.
    """
    differences = [each for each in mask.compare(quick, slow) if each[:2] in paced]
    aliases = mask.names.aliases(slow.objects)
    # The clean-up after the last step deletes objects too, but those are in ``slow.end``.
    deletions = {key_of(line) for line in slow.lines if line.verb == "delete"} - slow.end.keys()
    deleted = {aliases.get(key) for key in deletions}
    missed = [d for d in differences if (d.path, d.expected) == (COUNT, 0) and d.key in deleted]
    copied = (d for d in differences if d.path != COUNT and not d.path.startswith(".status."))
    given = mask.given | {digest(value.encode()) for value in mask.given}  # A Secret has hashes.
    missed += [d for d in copied if {str(d.actual), str(d.expected)} <= given]
    symptom = Symptom("race", SymptomType.QUICK_STEPS, differences=tuple(missed or differences))
    return symptom if missed else symptom.as_note() if differences else None


def varying_counts(known: Mask, mask: Mask, runs: Sequence[OperatorRecord]) -> Iterator[Symptom]:
    """Yield a symptom for each number of objects that ``mask`` hides, and ``known`` does not."""
    if counts := {field for field in mask.learned - known.learned if field.endswith(COUNT)}:
        for (key, path), values in evolve(mask, learned=known.learned).variations(runs).items():
            if f"{key} {path}" in counts and not is_count_ignored(key, mask.ignored):
                yield Symptom("race", SymptomType.VARYING_COUNT, key=key, names=tuple(values))


def race_between(
    record: OperatorRecord, expected: OperatorRecord, mask: Mask, racy: Variations
) -> Symptom | None:
    """Return a race symptom if two fault-free runs differ in one of the ``racy`` fields."""
    differences = tuple(each for each in mask.compare(record, expected) if each[:2] in racy)
    if not differences:
        return None
    return Symptom(
        "race", SymptomType.RACE, names=tuple(racy[differences[0][:2]]), differences=differences
    )


def difference_from(
    record: OperatorRecord, fault_free: OperatorRecord, mask: Mask, *, has_faults: bool = True
) -> Symptom | None:
    """Return a symptom if a run's final state differs from that of the fault-free run.

    If the run had no faults either, the symptom is a race.
    """
    differences = tuple(mask.compare(record, fault_free))
    invariant = "final-state" if has_faults else "race"
    return (
        Symptom(invariant, SymptomType.DIFFERENCE, differences=differences) if differences else None
    )


def fault_free_symptoms(record: JudgedRecord, *, is_first: bool) -> Iterator[Symptom]:
    """Yield the symptoms of a fault-free run.

    In any run but the first, a failure counts as a race, since the first run passed.
    """
    for name, symptom in record.symptoms.items():
        yield evolve(symptom, is_race=not is_first and name not in NON_FATAL)


def exempted_as_rotation(symptom: Symptom, long_run: OperatorRecord, mask: Mask) -> list[Exempted]:
    """Exempt a replaced password from findings, if an equally long fault-free run replaces it."""
    fields = {each.difference[:2] for each in replaced_passwords(long_run, mask.names)}
    return [symptom.exempted_as(VARIES)] if symptom.differences[0][:2] in fields else []


def unreached_goal(
    first: OperatorRecord, steps: int, *, has_checks: bool = False
) -> Symptom | None:
    """Return a symptom if the operator never finished its work in the first fault-free run.

    The symptom has the weight of its most serious sign.
    """
    if not (goals := tuple(unfinished_work(first, steps))):
        return None
    weights = {weigh(unmet, first, has_checks=has_checks) for unmet in goals}
    weight = next(each for each in Weight if each in weights)
    return Symptom("goal", SymptomType.UNMET_GOALS, goals=goals, weight=weight)


def missed_work(record: JudgedRecord, first: OperatorRecord, steps: int) -> Symptom | None:
    """Return a symptom if a passing run lacks resources that the operator wrote in ``first``."""
    moments = [moment for moment in first.moments if moment.step <= steps]
    missed = {work.key.resource for work in real_work(moments) if not work.is_status}
    missed &= written(first) - written(record)
    if record.failed_invariants or not missed:
        return None
    return Symptom("goal", SymptomType.UNCOMPARED_WORK, names=tuple(sorted(missed))).as_undecided()


def has_fewer_objects(record: JudgedRecord, first: OperatorRecord) -> bool:
    """Check whether a passing run ends with fewer operator-made objects than the ``first`` run."""
    made = {work.key for work in real_work(first.moments) if not work.is_status}
    resources = {key.resource for key in made & first.end.keys()}
    expected, actual = (
        Counter(key.resource for key in run.end if key.resource in resources)
        for run in (first, record)
    )
    return bool(expected - actual) and not record.failed_invariants
