"""Validation of an apply configuration, and extraction of its field set.

Each field must be declared and of the right type, and an associative list may not have duplicate
keys; the messages are structured-merge-diff's (``typed/validate.go``). Nearly every configuration
is valid, so a fast path checks it and collects its fields in one walk. Anything unusual, valid or
not, falls back to the full check.
"""

from collections.abc import Iterable, Iterator
from itertools import repeat
from operator import itemgetter
from typing import Any

from kube_actors.api.apply.elements import Nameless, step_of, steps_of
from kube_actors.api.apply.fields import LEAF, SELF, Fields, shown_step
from kube_actors.api.apply.shapes import ANY, Form, Shape
from kube_actors.api.causes import go_type, printed, shortened

_MISTAKES_MAX = 100


class _Unusual(Exception):
    """Raised when the fast check of an apply configuration cannot confirm that it is valid."""


def plainly_stated(shape: Shape, applied: Any) -> Fields | None:
    """Validate an apply configuration and return the fields that it sets, in one fast pass.

    Returns None if the configuration is invalid or merely unusual; the caller then runs the full
    check.
    """
    try:
        return _map(shape, applied, member=False)
    except _Unusual, Nameless:
        return None


def _map(shape: Shape, value: dict[str, Any], *, member: bool) -> Fields:
    if shape.holds_scalars:
        if not set(shape.holds_scalars).issuperset(map(type, value.values())):
            raise _Unusual
        made = dict.fromkeys(map("f:".__add__, value), LEAF)
        return {SELF: LEAF, **made} if member else made
    names = tuple(value)
    outline = shape.outlines.get(names) or shape.outline(names)
    if not outline.fits(tuple(map(type, value.values()))):
        raise _Unusual
    for name, atom in outline.within:
        _look_into(atom, value[name])
    atoms = outline.whole if member else outline.atoms
    if not outline.deeper:
        return atoms
    made = atoms.copy()
    for name, step, inner, declared in outline.deeper:
        child = value[name]
        if not child:
            # An empty list specifies no field; an empty map does.
            if inner.form is Form.MAP or not declared:
                made[step] = LEAF
            continue
        below = _map if inner.form is Form.MAP else _list
        if found := below(inner, child, member=not declared):
            made[step] = found
    return made


def _list(shape: Shape, elements: list[Any], *, member: bool) -> Fields:
    item = _item(shape, elements)
    if item.form is Form.MAP:
        if not all(elements):
            raise _Unusual
        below: Iterable[Fields] = _alike(item, elements) or [
            _map(item, element, member=True) for element in elements
        ]
    else:
        below = repeat(LEAF)
        for element in elements:
            _look_into(item, element)
    made = dict(zip(steps_of(shape, elements), below, strict=False))
    if len(made) < len(elements):
        raise _Unusual
    return {SELF: LEAF, **made} if member else made


def _alike(shape: Shape, elements: list[dict[str, Any]]) -> list[Fields]:
    """Return the field sets of flat elements that all have the same fields, otherwise [].

    Long lists of environment variables and ports are like this. They are checked one field at a
    time across all elements.
    """
    names = tuple(elements[0])
    outline = shape.outlines.get(names) or shape.outline(names)
    if outline.deeper or outline.within or set(map(tuple, elements)) != {names}:
        return []
    for name, sorts in zip(names, outline.sorts, strict=True):
        if not set(sorts).issuperset(map(type, map(itemgetter(name), elements))):
            raise _Unusual
    return [outline.whole] * len(elements)


def _item(shape: Shape, elements: list[Any]) -> Shape:
    item = shape.item
    if item is None or not set(item.sorts).issuperset(map(type, elements)):
        raise _Unusual
    return item


def _look_into(shape: Shape, value: Any) -> None:
    """Check the contents of an atomic value, which contribute no fields."""
    if shape.form is Form.LIST:
        _list(shape, value, member=False)
    elif type(value) is list:
        item = _item(shape, value)
        if item.type == "map" or item.type == "list":
            for element in value:
                _look_into(item, element)
    elif type(value) is dict:
        _map(shape, value, member=False)


def mistakes(shape: Shape, applied: Any) -> str:
    """Validate an apply configuration against its merge schema; return the errors, or ""."""
    found: list[str] = []
    for path, what in _mistakes(shape, applied):
        found.append(shortened(f"{path}: {what}" if path else what))
        if len(found) == _MISTAKES_MAX:
            break
    return found[0] if len(found) == 1 else "\n  ".join(["errors:", *found]) if found else ""


def _mistakes(shape: Shape, value: Any) -> Iterator[tuple[str, str]]:
    if value is None or shape.form is Form.ANY:
        return
    if shape.type == "map":
        if isinstance(value, dict):
            yield from _in_map(shape, value)
        else:
            yield "", f"expected map, got &{{{printed(value)}}}"
    elif shape.type == "list":
        if isinstance(value, list):
            yield from _in_list(shape, value)
        else:
            yield "", f"expected list, got &{{{printed(value)}}}"
    elif what := _scalar(shape.type, value):
        yield "", what


def _in_map(shape: Shape, value: dict[str, Any]) -> Iterator[tuple[str, str]]:
    declared, others = shape.fields, shape.item
    for name, child in value.items():
        inner = declared.get(name) or others
        if inner is None:
            yield f".{name}", "field not declared in schema"
        elif inner is not ANY:
            for path, what in _mistakes(inner, child):
                yield f".{name}{path}", what


def _in_list(shape: Shape, value: list[Any]) -> Iterator[tuple[str, str]]:
    seen: set[str] = set()
    for index, element in enumerate(value):
        step = f"i:{index}"
        if shape.form is Form.LIST:
            try:
                step = step_of(shape, element)
            except Nameless as error:
                yield "", f"element {index}: {error}"
                return
            if step in seen:
                yield "", f"duplicate entries for key {shown_step(step)}"
            seen.add(step)
        for path, what in _mistakes(shape.item or ANY, element):
            yield f"{shown_step(step)}{path}", what


def _scalar(wanted: str, value: Any) -> str:
    sort = type(value)
    if wanted == "numeric" and sort not in (int, float):
        return f"expected numeric (int or float), got {go_type(value)}"
    if wanted == "string" and sort is not str:
        return f"expected string, got &value.valueUnstructured{{Value:{printed(value)}}}"
    if wanted == "boolean" and sort is not bool:
        return f"expected boolean, got &{{{printed(value)}}}"
    if wanted == "scalar" and sort in (dict, list):
        return f"expected any scalar, got &{{{printed(value)}}}"
    return ""
