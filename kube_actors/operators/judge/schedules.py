"""Judges the fault-free runs of one scenario against each other. Pure.

A field that ends with a new value in almost every run is volatile. A field that alternates between
a few final values shows a race, and so does any difference in which objects exist.
"""

from collections.abc import Collection, Iterator, Sequence

from attrs import evolve

from kube_actors.campaign import Exempted
from kube_actors.operators.judge.bookkeeping import is_bookkeeping
from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.judge.exemptions import VARIES
from kube_actors.operators.judge.goal import unfinished_work
from kube_actors.operators.judge.judged_record import JudgedRecord
from kube_actors.operators.judge.passwords import replaced_passwords
from kube_actors.operators.judge.symptoms import Symptom, SymptomType
from kube_actors.operators.judge.work import real_work
from kube_actors.operators.record import COUNT, WARNINGS, Key, Record, is_custom, written

Variations = dict[tuple[Key, str], list[str]]
"""The value of fields in each run. The first run waits longest, and the second is the reference."""


def learn_variations(mask: Mask, runs: Sequence[Record]) -> tuple[Mask, Variations]:
    """Split the fields that vary between passing runs into those to mask, and possible races."""
    mask = mask.learn_volatile(runs)
    varying = mask.variations(runs)
    volatile = [field for field, values in varying.items() if _is_volatile(field, values)]
    mask = mask.hide(volatile, runs)
    # No mask hides the number of objects, or a field that the user insists on.
    unmasked = mask.variations(runs) if volatile else varying
    return mask, {field: values for field, values in unmasked.items() if len(set(values[1:])) > 1}


def _is_volatile(field: tuple[Key, str], values: list[str]) -> bool:
    """Check whether a field that varies has a new value in most runs, or is not the operator's."""
    has_many_outcomes = len(values) == 2 or len(set(values)) > max(2, len(values) // 2)
    return has_many_outcomes or not _is_chosen(field, values)


def _is_chosen(field: tuple[Key, str], values: list[str]) -> bool:
    """Check whether the operator chose a field's values, and not its framework or the cluster."""
    key, path = field
    builtin_status = path.startswith(".status.") and not is_custom(key)
    return not (builtin_status or is_bookkeeping(path, *(value.strip("'") for value in values)))


def needs_third_run(mask: Mask, first: Record, reference: Record) -> bool:
    """Check whether two runs differ, which may be by chance or because the first is slower."""
    return any(_is_chosen(*each) for each in mask.variations([first, reference]).items())


def paced_variations(mask: Mask, runs: Sequence[Record]) -> Variations:
    """Return the fields in which the first run, with its slow steps, differs from the others.

    Either the others agree on the field's value, or the field is a number of objects.
    """
    return {
        field: values
        for field, values in mask.learn_volatile(runs).variations(runs).items()
        if values[0] != values[1] and _is_chosen(field, values)
        if field[1] == COUNT or (len(values) > 2 and len(set(values[1:])) == 1)
    }


def race_of_pace(quick: Record, slow: Record, mask: Mask, paced: Variations) -> Symptom | None:
    """Return a symptom if quick and slow steps end differently, even after a long wait.

    Unless other objects exist, it is a warning: a field may tell how long something took.
    """
    differences = [each for each in mask.compare(quick, slow) if each[:2] in paced]
    counts = [each for each in differences if each.path == COUNT]
    symptom = Symptom("race", SymptomType.QUICK_STEPS, differences=tuple(counts or differences))
    return symptom if counts else symptom.as_warning() if differences else None


def without_races(mask: Mask, runs: Sequence[Record], racy: Collection[tuple[Key, str]]) -> Mask:
    """Return the mask for a test that has turned ``race`` off; ``runs`` begin with the reference.

    It hides the ``racy`` fields, but allows only those numbers of objects that ``runs`` show.
    """
    differences = (each for run in runs[1:] for each in mask.compare(run, runs[0]))
    counts = [each[:3] for each in differences if each.path == COUNT]
    return mask.hide(racy).with_alternatives(counts)


def race_between(record: Record, expected: Record, mask: Mask, racy: Variations) -> Symptom | None:
    """Return a race symptom if two fault-free runs differ in one of the ``racy`` fields."""
    differences = tuple(each for each in mask.compare(record, expected) if each[:2] in racy)
    if not differences:
        return None
    return Symptom(
        "race", SymptomType.RACE, names=tuple(racy[differences[0][:2]]), differences=differences
    )


def difference_from(
    record: Record, fault_free: Record, mask: Mask, *, has_faults: bool = True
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
        yield evolve(symptom, is_race=not is_first and name not in WARNINGS)


def exempted_as_rotation(symptom: Symptom, long_run: Record, mask: Mask) -> list[Exempted]:
    """Exempt a replaced password from findings, if an equally long fault-free run replaces it."""
    fields = {each.difference[:2] for each in replaced_passwords(long_run, mask.names)}
    return [symptom.exempted_as(VARIES)] if symptom.differences[0][:2] in fields else []


def doubted_images(record: Record, without: Collection[str]) -> Iterator[Symptom]:
    """Yield a symptom for each image of a run that may be older than Docker's or Podman's build."""
    if "current-image" not in without:
        for image, doubt in record.image_doubts.items():
            yield Symptom("current-image", SymptomType.STALE_IMAGE, image, doubt)


def unreached_goal(first: Record, steps: int) -> Symptom | None:
    """Return a symptom if the operator never finished its work in the first fault-free run."""
    goals = tuple(unfinished_work(first, steps))
    return Symptom("goal", SymptomType.UNMET_GOALS, goals=goals) if goals else None


def missed_work(record: JudgedRecord, first: Record, steps: int) -> Symptom | None:
    """Return a symptom if a passing run lacks resources that the operator wrote in ``first``."""
    moments = [moment for moment in first.moments if moment.step <= steps]
    missed = {work.key.resource for work in real_work(moments) if not work.is_status}
    missed &= written(first) - written(record)
    if record.failed_invariants or not missed:
        return None
    return Symptom("goal", SymptomType.UNCOMPARED_WORK, names=tuple(sorted(missed)))
