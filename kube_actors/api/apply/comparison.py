"""Computes which fields an object sets and which differ between two objects, for field ownership.

These are structured-merge-diff's ``ToFieldSet`` and ``Compare``. Both are pure and follow the
kind's merge schema (a ``Shape``); equal subtrees are skipped.
"""

from typing import Any, NamedTuple

from kube_actors.api.apply.elements import steps, steps_of
from kube_actors.api.apply.fields import LEAF, SELF, Fields
from kube_actors.api.apply.shapes import ANY, Form, Shape, turned_out
from kube_actors.api.patches import same


class Comparison(NamedTuple):
    """The difference between two versions of an object, as two ``fieldsV1`` field sets.

    ``changed`` holds the added and modified fields, and ``removed`` the deleted ones.
    """

    removed: Fields
    changed: Fields


class _Absent:
    """Sentinel for a missing value, as distinct from null."""


_ABSENT = _Absent()


def fields_of(shape: Shape, value: Any, *, whole: bool = False) -> Fields:
    """Return the set of fields that a value specifies, in the ``fieldsV1`` format.

    ``shape`` is the value's merge schema. The set holds atomic values, list items and undeclared
    fields; if ``whole`` is true, it also holds every map and list. Raises ``Nameless`` if a list
    item has no usable key.
    """
    return _below(shape, value, whole, whole)


def _below(shape: Shape, value: Any, whole: bool, member: bool) -> Fields:
    """Return the field set below a value; ``member`` includes the value itself."""
    if type(value) is not dict:
        return _below_list(shape, value, whole, member)
    names = tuple(value)
    outline = shape.outlines.get(names) or shape.outline(names)
    atoms = outline.whole if member else outline.atoms
    if not outline.deeper:
        return atoms
    made = atoms.copy()
    for name, step, inner, declared in outline.deeper:
        child = value[name]
        if child and (type(child) is dict or (type(child) is list and inner.form is Form.LIST)):
            below = _below(inner, child, whole, whole or not declared)
            if below:
                made[step] = below
        elif child != [] or whole or not declared or inner.form is Form.ANY:
            # An empty list specifies no field; an empty map, null and an atomic value do.
            made[step] = LEAF
    return made


def _below_list(shape: Shape, elements: list[Any], whole: bool, member: bool) -> Fields:
    made: Fields = {SELF: LEAF} if member else {}
    item, size = shape.item or ANY, len(made) + len(elements)
    for step, element in zip(steps_of(shape, elements), elements, strict=True):
        atom = item.form is Form.LEAF or type(element) is not dict or not element
        made[step] = LEAF if atom else _below(item, element, whole, True)
    if len(made) < size:
        # Elements with the same key count as one atomic value.
        twice = (step for step, found in steps(shape, elements).items() if len(found) > 1)
        made.update(dict.fromkeys(twice, LEAF))
    return made


def compare(shape: Shape, old: Any, new: Any) -> Comparison:
    """Return the fields that were changed and removed between two versions of an object.

    ``shape`` is their merge schema. Raises ``Nameless`` if a list item has no usable key.
    """
    found = Comparison({}, {})
    _children(shape, old, new, found)
    return found


def _children(shape: Shape, old: Any, new: Any, found: Comparison) -> None:
    if not old and new:
        found.changed.update(_below(shape, new, whole=True, member=False))
        return
    if shape.type == "list":
        _elements(shape, old or [], new or [], found)
        return
    old, new = old or {}, new or {}
    declared, others = shape.fields, shape.item
    for name, after in new.items():
        before = old.get(name, _ABSENT)
        if before is not after and (type(after) is not str or before != after):
            _step(declared.get(name) or others, f"f:{name}", before, after, found)
    for name, before in old.items():
        if name not in new:
            _step(declared.get(name) or others, f"f:{name}", before, _ABSENT, found)


def _elements(shape: Shape, old: list[Any], new: list[Any], found: Comparison) -> None:
    before, after = steps(shape, old), steps(shape, new)
    for step in before | after:
        left, right = before.get(step, ()), after.get(step, ())
        if len(left) < 2 and len(right) < 2:
            one, other = left[0] if left else _ABSENT, right[0] if right else _ABSENT
            _step(shape.item, step, one, other, found)
        elif len(left) > 1 and len(right) > 1:
            # Elements with the same key count as one atomic value.
            if not same(left, right):
                found.changed[step] = LEAF
        elif len(left) > 1:
            if right:
                _step(shape.item, step, _ABSENT, right[0], found)
            found.removed[step] = LEAF
        else:
            if left:
                _step(shape.item, step, left[0], _ABSENT, found)
            found.changed[step] = LEAF


def _step(shape: Shape | None, step: str, old: Any, new: Any, found: Comparison) -> None:
    """Compare the values at one path element; either may be absent."""
    if old == new and (shape is None or not shape.loose or same(old, new)):
        return
    if shape is None or shape.form is Form.ANY:
        if _ABSENT not in (old, new) and isinstance(old, dict) is not isinstance(new, dict):
            _step(ANY, step, old, _ABSENT, found)
            _step(ANY, step, _ABSENT, new, found)
            return
        shape = turned_out(ANY, old if new is _ABSENT else new)
    side = found.removed if new is _ABSENT else found.changed
    if shape.form is Form.LEAF or not (_holds(shape, old) or _holds(shape, new)):
        side[step] = LEAF
        return
    if old is _ABSENT or new is _ABSENT:
        side[step] = fields_of(shape, old if new is _ABSENT else new, whole=True)
        return
    below = Comparison({}, {})
    left = old if _holds(shape, old) else None
    right = new if _holds(shape, new) else None
    _children(shape, left, right, below)
    if below.removed:
        found.removed[step] = below.removed
    if below.changed:
        found.changed[step] = below.changed


def _holds(shape: Shape, value: Any) -> bool:
    """Check whether the value is a non-empty map or list, as the shape expects."""
    return bool(value) and isinstance(value, dict if shape.type == "map" else list)
