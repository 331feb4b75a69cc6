"""Pruning of fields that an Apply manager no longer specifies and no other manager owns. Pure.

Source: structured-merge-diff's ``prune``. A list item is removed whole, with its defaulted fields,
unless another manager owns it or a part of it.
"""

from collections.abc import Sequence

from kube_actors.api.apply.comparison import fields_of
from kube_actors.api.apply.fields import LEAF, SELF, Fields, difference, intersection, union
from kube_actors.api.apply.managers import Entry
from kube_actors.api.apply.merging import remove
from kube_actors.api.apply.shapes import Shape, shape_of
from kube_actors.api.apply.versions import Convert
from kube_actors.api.kinds import Kind, Object


def pruned(
    kind: Kind, merged: Object, last: Entry, entries: Sequence[Entry], convert: Convert
) -> Object:
    """Remove the fields that a manager applied last time and that nobody owns any more.

    ``merged`` is the object after the merge, and ``last`` is the manager's previous
    ``managedFields`` entry. ``entries`` are the current entries of all managers, ending with this
    manager's new one.
    """
    if not difference(last.fields, entries[-1].fields):
        return merged
    held: dict[str, Fields] = {}
    for entry in entries:
        held[entry.api_version] = union(held.get(entry.api_version, LEAF), entry.fields)
    if not difference(last.fields, held.get(last.api_version, LEAF)):
        return merged
    there = _at(kind, merged, last.api_version, convert)
    if there is None:
        return merged
    shape, whole = shape_of(there[0]), there[1]
    before = _with_parents(shape, fields_of(shape, whole))
    given_up = _with_parents(shape, last.fields)
    kept = remove(shape, whole, given_up) or {}
    for version, fields in held.items():
        kept = _added_back(there, kept, version, fields, convert)
    gone = difference(before, _with_parents(shape, fields_of(shape, kept)))
    rest = remove(shape, whole, intersection(gone, given_up)) or {}
    back = _at(there[0], rest, kind.api_version, convert)
    return merged if back is None else back[1]


def with_nulls(rest: Object, applied: Object) -> Object:
    """Put the applied null in place of each map that pruning has emptied, as upstream does."""
    changed: Object = {}
    for name, value in applied.items():
        old = rest.get(name)
        is_map = isinstance(value, dict) and isinstance(old, dict) and old is not value
        if value is None and old == {}:
            changed[name] = None
        elif is_map and (new := with_nulls(rest[name], value)) is not old:
            changed[name] = new
    return rest | changed if changed else rest


def _added_back(
    there: tuple[Kind, Object], kept: Object, version: str, held: Fields, convert: Convert
) -> Object:
    """Return ``kept`` with the fields restored that managers own in ``version``."""
    kind, whole = there
    all_then, kept_then = _at(kind, whole, version, convert), _at(kind, kept, version, convert)
    if all_then is None or kept_then is None:
        return kept
    shape = shape_of(all_then[0])
    all_fields = _with_parents(shape, fields_of(shape, all_then[1]))
    kept_fields = _with_parents(shape, fields_of(shape, kept_then[1]))
    doomed = difference(all_fields, union(kept_fields, _with_parents(shape, held)))
    back = _at(all_then[0], remove(shape, all_then[1], doomed) or {}, kind.api_version, convert)
    return kept if back is None else back[1]


def _at(kind: Kind, obj: Object, version: str, convert: Convert) -> tuple[Kind, Object] | None:
    return (kind, obj) if kind.api_version == version else convert(obj, version)


def _with_parents(shape: Shape | None, fields: Fields) -> Fields:
    """Return the set with every declared parent field of a member added as a member."""
    made: Fields = {}
    for step, below in fields.items():
        if not below:
            made[step] = below
            continue
        inner, declared = None, False
        if shape is not None and step[:2] == "f:":
            declared = step[2:] in shape.fields
            inner = shape.fields.get(step[2:]) or shape.item
        elif shape is not None:
            inner = shape.item
        found = _with_parents(inner, below)
        made[step] = {SELF: LEAF, **found} if declared else found
    return made
