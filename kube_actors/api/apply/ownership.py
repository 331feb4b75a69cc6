"""Field ownership after an update or an apply, and conflict detection. Pure.

An update takes the fields that it changes from all other managers. An apply that changes other
managers' fields is a conflict unless it is forced. Fields that its manager applied last time and
that no manager owns any more are removed. Source: structured-merge-diff's ``Updater`` and
apimachinery's ``managedfields``.
"""

from collections.abc import Sequence
from functools import lru_cache

import attrs
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api.apply.comparison import compare
from kube_actors.api.apply.fields import (
    LEAF,
    Fields,
    Path,
    difference,
    intersection,
    paths,
    shown,
    union,
    without,
)
from kube_actors.api.apply.managers import APPLY, UPDATE, Entry, capped
from kube_actors.api.apply.merging import merge
from kube_actors.api.apply.pruning import pruned, with_nulls
from kube_actors.api.apply.shapes import newborn, shape_of
from kube_actors.api.apply.versions import Changes, Convert, reset_fields
from kube_actors.api.causes import Cause, quote
from kube_actors.api.errors import StatusError
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.manifest import kept_json

Entries = Sequence[Entry]

# Fields that the server sets have no owner.
_SERVERS: Fields = {
    ".": LEAF,
    "f:name": LEAF,
    "f:namespace": LEAF,
    "f:creationTimestamp": LEAF,
    "f:selfLink": LEAF,
    "f:uid": LEAF,
    "f:clusterName": LEAF,
    "f:generation": LEAF,
    "f:managedFields": LEAF,
    "f:resourceVersion": LEAF,
}
_NOBODYS: Fields = {"f:apiVersion": LEAF, "f:kind": LEAF, "f:metadata": _SERVERS}
_SERVERS_NAMES = frozenset(step.removeprefix("f:") for step in _SERVERS)
_TYPE = frozenset(("apiVersion", "kind"))
_BEFORE = "before-first-apply"
_TEMPLATES_MAX = 64
_TEMPLATE_BYTES_MAX = 16 * 1024


@frozen(kw_only=True)
class Writer:
    """Describes a write for ``managedFields``: which field manager makes it, where and when.

    ``subresource`` is "" for a write to the main resource.
    """

    manager: str
    subresource: str = ""
    time: str

    def entry(self, kind: Kind, operation: str, fields: Fields, time: str) -> Entry:
        """Build the ``managedFields`` entry in which this write's manager owns the given fields."""
        return Entry(
            manager=self.manager or "unknown",
            operation=operation,
            api_version=kind.api_version,
            subresource=self.subresource,
            time=time,
            fields=fields,
        )


@frozen
class Conflict:
    """A server-side apply conflict: a field, and the entry of the other manager that owns it."""

    holder: Entry
    path: Path


class Conflicts(Exception):
    """An apply would change fields that other managers own."""

    def __init__(self, conflicts: Sequence[Conflict]) -> None:
        super().__init__(f"{len(conflicts)} conflicts")
        self.conflicts = conflicts


def at_birth(kind: Kind, obj: Object) -> Fields:
    """Return the fields that the creator of an object owns.

    The result is the same as for an update of the kind's zero-valued object, but much cheaper,
    which matters because every pod creation needs it. Raises ``Nameless`` if a list item has no
    usable key.
    """
    metadata = {
        name: value for name, value in obj["metadata"].items() if name not in _SERVERS_NAMES
    }
    reset = reset_fields(kind, "")
    own = {key: each for key, each in obj.items() if key not in _TYPE and f"f:{key}" not in reset}
    own["metadata"] = metadata
    if any(owner.get("controller") for owner in metadata.get("ownerReferences") or ()):
        # A controller creates many objects from one template, so cache the result.
        template = kept_json(own)
        if len(template) <= _TEMPLATE_BYTES_MAX:
            return _of_template(kind, template)
    return compare(shape_of(kind), newborn(kind), own).changed


@lru_cache(maxsize=_TEMPLATES_MAX)
def _of_template(kind: Kind, own: bytes) -> Fields:
    return compare(shape_of(kind), newborn(kind), orjson.loads(own)).changed


def after_update(
    kind: Kind, old: Object, new: Object, entries: Entries, writer: Writer, convert: Convert
) -> Entries:
    """Return the managed-fields entries after ``writer`` changed ``old`` to ``new``."""
    changes = Changes(kind, old, new, writer.subresource, convert)
    if not changes.here.changed and not changes.here.removed:
        return entries
    held, _ = _taken(entries, changes)
    taken = difference(changes.here.changed, _NOBODYS)
    if not taken:
        return held
    mine = writer.entry(kind, UPDATE, taken, writer.time)
    others = []
    for entry in held:
        if entry.key == mine.key:
            mine = mine.holding(union(entry.fields, taken))
        else:
            others.append(entry)
    return capped((*others, mine))


def _taken(entries: Entries, changes: Changes) -> tuple[list[Entry], list[tuple[Entry, Fields]]]:
    """Return the entries with their remaining fields, and the fields each lost to the change."""
    if not changes.here.changed and not changes.here.removed:
        return list(entries), []
    held, taken = [], []
    for entry in entries:
        found = changes.at(entry.api_version)
        if found is None:
            continue
        lost = intersection(entry.fields, found.changed)
        if lost:
            taken.append((entry, lost))
        left = difference(difference(entry.fields, lost), found.removed)
        if left:
            held.append(entry.holding(left))
    return held, taken


def before_first_apply(kind: Kind, live: Object, writer: Writer, convert: Convert) -> Entries:
    """Return initial ``managedFields`` entries for the first apply to an object that has none.

    All its existing fields are assigned to the manager ``before-first-apply``.
    """
    unknown = attrs.evolve(writer, manager=_BEFORE)
    return after_update(kind, newborn(kind), live, (), unknown, convert)


def after_apply(
    kind: Kind,
    live: Object,
    applied: Object,
    stated: Fields,
    entries: Entries,
    writer: Writer,
    convert: Convert,
    *,
    force: bool = False,
) -> tuple[Object, Entries]:
    """Perform a server-side apply; return the merged object and its new ``managedFields`` entries.

    ``applied`` is the configuration and ``stated`` the set of fields that it specifies. The live
    object itself is returned if nothing changes. Raises ``Conflicts`` if other managers' fields
    would change without ``force``, and ``Nameless`` if a list item has no usable key.
    """
    merged = merge(shape_of(kind), live, applied)
    stated = without(stated, reset_fields(kind, writer.subresource))
    mine = writer.entry(kind, APPLY, stated, "")
    last = next((entry for entry in entries if entry.key == mine.key), None)
    others = [entry for entry in entries if entry is not last]
    if last is not None:
        mine = attrs.evolve(mine, time=last.time)
        merged = with_nulls(pruned(kind, merged, last, (*others, mine), convert), applied)
    changes = Changes(kind, live, merged, writer.subresource, convert)
    held, taken = _taken(others, changes)
    if taken and not force:
        raise Conflicts([Conflict(entry, path) for entry, lost in taken for path in paths(lost)])
    unchanged = merged == live
    mine = attrs.evolve(
        mine,
        fields=difference(stated, _NOBODYS),
        time=mine.time if unchanged else writer.time,
    )
    return live if unchanged else merged, (*held, mine)


def conflict_error(conflicts: Sequence[Conflict]) -> StatusError:
    """Build the 409 error for a conflicting apply, with one cause per conflicting field."""
    causes = [
        Cause(
            "FieldManagerConflict",
            shown(conflict.path),
            f"conflict with {_shown_holder(conflict.holder)}",
        ).to_object()
        for conflict in conflicts
    ]
    return StatusError(409, "Conflict", _message(conflicts), {"causes": causes})


def _message(conflicts: Sequence[Conflict]) -> str:
    if len(conflicts) == 1:
        (only,) = conflicts
        holder = _shown_holder(only.holder)
        return f"Apply failed with 1 conflict: conflict with {holder}: {shown(only.path)}"
    lines: dict[str, list[str]] = {}
    for conflict in conflicts:
        holder = f"conflicts with {_shown_holder(conflict.holder)}:"
        lines.setdefault(holder, [holder]).append(f"- {shown(conflict.path)}")
    text = "\n".join(line for each in lines.values() for line in each)
    return f"Apply failed with {len(conflicts)} conflicts: {text}"


def _shown_holder(entry: Entry) -> str:
    text = quote(entry.manager)
    if entry.subresource:
        text += f" with subresource {quote(entry.subresource)}"
    return f"{text} using {entry.api_version}" if entry.operation == UPDATE else text
