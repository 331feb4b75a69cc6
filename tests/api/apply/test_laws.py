"""What server-side apply promises, whatever is applied by whom."""

from functools import reduce
from typing import Any

from hypothesis import example, given, settings
from hypothesis import strategies as st

from kube_actors.api import Object
from kube_actors.api.apply import is_same, unconverted
from kube_actors.api.apply.comparison import fields_of
from kube_actors.api.apply.configuration import mistakes, plainly_stated
from kube_actors.api.apply.fields import LEAF, Fields, difference, has, intersection, paths, union
from kube_actors.api.apply.managers import to_objects
from kube_actors.api.apply.ownership import after_update
from kube_actors.api.apply.shapes import newborn, shape_of
from tests.api.apply.objects import WIDGETS, applied, by, created, held, stored, updated, widget
from tests.support.property_examples import examples

letters = st.sampled_from("abc")
numbers = st.integers(0, 3)
parts = st.lists(
    st.fixed_dictionaries({"id": numbers}, optional={"colour": letters, "weight": numbers}),
    max_size=3,
    unique_by=lambda part: part["id"],
)
specs = st.fixed_dictionaries(
    {},
    optional={
        "size": numbers,
        "names": st.lists(letters, min_size=1, max_size=3, unique=True),
        "parts": parts,
        "order": st.lists(letters, max_size=2),
        "whole": st.dictionaries(letters, letters, max_size=2),
        "pieces": st.dictionaries(letters, letters, max_size=3),
        "free": st.dictionaries(letters, numbers | st.dictionaries(letters, numbers), max_size=2),
    },
)
configurations = specs.map(lambda spec: widget(**spec))
_SHAPE = shape_of(WIDGETS)
law = settings(max_examples=examples(40))


def fields(obj: Object, *, whole: bool = False) -> Fields:
    """The fields that an object states, or all it has; without those of its name and kind."""
    return fields_of(_SHAPE, {"spec": obj.get("spec", {})}, whole=whole)


def applied_in_turn(*turns: tuple[str, Object]) -> Object:
    def one(live: Object | None, turn: tuple[str, Object]) -> Object:
        return stored(applied(WIDGETS, live, turn[1], by(turn[0]), force=True))

    found: Any = reduce(one, turns, None)
    return dict(found)


@law
@given(configurations, configurations)
def test_apply_twice_is_once(before: Object, wanted: Object) -> None:
    once = applied_in_turn(("other", before), ("one", wanted))
    assert is_same(WIDGETS, once, applied(WIDGETS, once, wanted, by("one")))


wrongs = st.fixed_dictionaries(
    {},
    optional={
        "size": numbers | letters | st.none(),
        "names": st.lists(letters | numbers, max_size=3),
        "parts": st.lists(
            st.fixed_dictionaries({}, optional={"id": numbers, "colour": letters | numbers})
            | letters,
            max_size=3,
        ),
        "order": st.lists(letters | numbers, max_size=2),
        "whole": st.dictionaries(letters, letters | numbers, max_size=2),
        "pieces": st.dictionaries(letters, letters | numbers, max_size=3) | letters,
        "unknown": letters,
    },
)


@settings(max_examples=examples(60))
@given(specs | wrongs)
@example({"parts": [{"id": 0}, {}]})
@example({"parts": [{"id": 0}, {"id": 0}]})
def test_fast_validation_of_an_apply_configuration_agrees_with_the_full_check(
    spec: dict[str, Any],
) -> None:
    wanted = widget(**spec)
    found = plainly_stated(_SHAPE, wanted)
    if found is not None:
        assert mistakes(_SHAPE, wanted) == ""
        assert found == fields_of(_SHAPE, wanted)
    else:
        # Free fields, nulls and empty elements, keyed by a default, are no mistakes, but rare.
        rare = "free" in spec or None in spec.values() or {} in spec.get("parts", [])
        assert mistakes(_SHAPE, wanted) or rare


@law
@given(configurations, configurations, configurations)
def test_disjoint_managers_commute(start: Object, one: Object, two: Object) -> None:
    if intersection(fields(one), fields(two)):
        # What both state would go to whoever comes last.
        two = widget()
    first = applied_in_turn(("start", start), ("one", one), ("two", two))
    second = applied_in_turn(("start", start), ("two", two), ("one", one))
    assert _unordered(first["spec"]) == _unordered(second["spec"])
    assert held(first) == held(second)


def _unordered(spec: dict[str, Any]) -> dict[str, Any]:
    """The spec with its lists that merge as sets: what each adds stands where its order says."""
    made = dict(spec)
    if "names" in spec:
        made["names"] = sorted(spec["names"])
    if "parts" in spec:
        made["parts"] = sorted(spec["parts"], key=lambda part: int(part["id"]))
    return made


@law
@given(configurations, configurations, configurations)
def test_what_one_gives_up_goes_and_what_another_holds_stays(
    mine: Object, theirs: Object, later: Object
) -> None:
    before = applied_in_turn(("other", theirs), ("one", mine))
    after = stored(applied(WIDGETS, before, later, by("one"), force=True))
    there = fields(after, whole=True)
    wanted = union(fields(later), held(after).get("other", LEAF))
    given_up = difference(held(before).get("one", LEAF), wanted)
    for path in paths(given_up):
        below = any(other[: len(path)] == path for other in paths(wanted))
        assert below or not has(there, path), path
    for path in paths(wanted):
        assert has(there, path), path


@law
@given(configurations, configurations)
def test_ownership_after_an_update_is_the_difference(old: Object, new: Object) -> None:
    before = stored(created(WIDGETS, old, by("maker")))
    after = updated(WIDGETS, before, {**before, "spec": new["spec"]}, by("changer"))
    changed = held(after).get("changer", LEAF)
    maker = held(after).get("maker", LEAF)
    assert not intersection(changed, maker)
    for path in paths(fields(after)):
        before_value, after_value = _value(old, path), _value(new, path)
        if isinstance(after_value, dict) and path != ("f:spec", "f:whole"):
            # Who made a map or an element holds it, whatever others change in it.
            continue
        assert has(changed, path) == (before_value != after_value), path


def _value(obj: Any, path: tuple[str, ...]) -> Any:
    for step in path:
        if isinstance(obj, list):
            obj = next((each for each in obj if _leads(step, each)), None)
        else:
            obj = obj.get(step[2:]) if isinstance(obj, dict) else None
    return obj


def _leads(step: str, element: Any) -> bool:
    if step.startswith("v:"):
        return step == f'v:"{element}"'
    return step.startswith(f'k:{{"id":{element["id"]},')


@law
@given(configurations, st.booleans())
def test_a_birth_is_an_update_of_nothing(obj: Object, owned: bool) -> None:
    owners = {"ownerReferences": [{"uid": "u", "name": "o"}], "labels": {"a": "b"}}
    obj = {**obj, "metadata": {"name": "w", **(owners if owned else {})}, "status": {"a": 1}}
    born = newborn(WIDGETS)
    expected = after_update(WIDGETS, born, obj, (), by("one"), unconverted)
    assert held(created(WIDGETS, obj, by("one"))) == held(
        {"metadata": {"managedFields": to_objects(expected)}}
    )
