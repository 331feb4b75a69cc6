"""Compares the old and new state of an object in the API version of each field manager.

A manager's fields are recorded in the version that it wrote, so changes must be computed in that
version too. The functions are pure.
"""

from collections.abc import Callable, Iterable

from kube_actors.api.apply.comparison import Comparison, compare
from kube_actors.api.apply.fields import LEAF, Fields, only, union, without
from kube_actors.api.apply.managers import Entry
from kube_actors.api.apply.shapes import Form, Shape, shape_of
from kube_actors.api.kinds import Kind, Object

Convert = Callable[[Object, str], tuple[Kind, Object] | None]
"""Converts an object to another ``apiVersion``: its kind and value there, or None if not served."""


def unconverted(obj: Object, api_version: str) -> None:
    """A placeholder for the API version converter of a kind that has only one version.

    It always returns None, which means that the kind has no version ``api_version``.
    """


_METADATA = only(("f:metadata",))
_SPEC, _STATUS = only(("f:spec",)), only(("f:status",))
_STATUS_KEEPS: dict[tuple[str, str], Fields] = {
    ("", "Pod"): {"f:deletionTimestamp": LEAF, "f:ownerReferences": LEAF},
    ("apps", "Deployment"): {"f:labels": LEAF},
}
_REQUEST_STATUS_KEEPS = {"status": "f:conditions", "approval": "f:certificate"}


def reset_fields(kind: Kind, subresource: str) -> Fields:
    """Return the fields that a write to ``subresource`` ("" is the main resource) never changes.

    Such a write does not take ownership of them. Source: ``GetResetFields`` of the registry's
    strategies.
    """
    if kind.group_resource == "certificatesigningrequests.certificates.k8s.io":
        kept = _REQUEST_STATUS_KEEPS.get(subresource)
        return union(_SPEC, only(("f:status", kept)) if kept else _STATUS)
    if subresource == "status":
        if kind.status_keeps_metadata:
            return union(_SPEC, _METADATA)
        metadata = _STATUS_KEEPS.get((kind.group, kind.kind))
        return union(_SPEC, {"f:metadata": metadata}) if metadata else _SPEC
    return _STATUS if kind.has_status else LEAF


class Changes:
    """The fields that a write changed in an object, available in any API version of its kind.

    ``here`` holds the changes in the version of the write; ``at`` computes them for other versions.
    """

    def __init__(
        self, kind: Kind, old: Object, new: Object, subresource: str, convert: Convert
    ) -> None:
        self._old, self._new = old, new
        self._subresource, self._convert = subresource, convert
        self.here = self._compared(kind, old, new)
        self._known: dict[str, Comparison | None] = {kind.api_version: self.here}

    def at(self, api_version: str) -> Comparison | None:
        """Return the fields that the write changed, as seen in the API version ``api_version``.

        The result is None if that version is no longer served.
        """
        if api_version not in self._known:
            old, new = self._convert(self._old, api_version), self._convert(self._new, api_version)
            found = None
            if old is not None and new is not None:
                found = self._compared(new[0], old[1], new[1])
            self._known[api_version] = found
        return self._known[api_version]

    def _compared(self, kind: Kind, old: Object, new: Object) -> Comparison:
        found = compare(shape_of(kind), old, new)
        reset = reset_fields(kind, self._subresource)
        return Comparison(without(found.removed, reset), without(found.changed, reset))


def up_to_date(
    kind: Kind, obj: Object, entries: Iterable[Entry], convert: Convert
) -> tuple[Entry, ...]:
    """Adapt an object's ``managedFields`` entries to schema changes made since they were written.

    If a map or list has become atomic, a manager that owned a part of it now owns all of it.
    """
    made = []
    for entry in entries:
        there = (
            (kind, obj)
            if entry.api_version == kind.api_version
            else convert(obj, entry.api_version)
        )
        if there is not None:
            entry = entry.holding(_atoms_closed(shape_of(there[0]), entry.fields))
        made.append(entry)
    return tuple(made)


def _atoms_closed(shape: Shape | None, fields: Fields) -> Fields:
    made: Fields = {}
    for step, below in fields.items():
        inner = None
        if shape is not None:
            inner = shape.fields.get(step[2:]) if step[:2] == "f:" else None
            inner = inner or shape.item
        atom = inner is not None and inner.form is Form.LEAF
        made[step] = LEAF if atom or not below else _atoms_closed(inner, below)
    return made
