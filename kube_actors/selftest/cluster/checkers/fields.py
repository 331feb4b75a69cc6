"""Checks field ownership in server-side apply, when nobody forces.

Only the sole manager of a field may change its value; anything else must be a conflict. Source:
server-side apply, conflicts.
"""

from collections.abc import Iterator

from kube_actors.selftest.cluster.history import Change, History, Object

SHARED = "/registry/core/configmaps/default/shared"
"""The object that several appliers share; no other client writes it, and none forces."""


def applied_fields_kept(history: History, change: Change) -> Iterator[str]:
    """Checks ``applied-field-kept``: an unforced apply cannot change another manager's field."""
    if change.key != SHARED or change.before is None or change.object is None:
        return
    before, after = change.before.get("data") or {}, change.object.get("data") or {}
    for name, value in before.items():
        if after.get(name) == value:
            continue
        old_managers = _field_managers(change.before, name)
        new_managers = _field_managers(change.object, name)
        if len(old_managers) > 1 or (name in after and old_managers != new_managers):
            yield (
                f"{name} of {change.key} was {value}, held by {old_managers}, and at revision "
                f"{change.revision} it is {after.get(name)}, held by {new_managers}"
            )


def _field_managers(obj: Object, name: str) -> list[str]:
    return [
        entry["manager"]
        for entry in obj["metadata"].get("managedFields", ())
        if f"f:{name}" in entry["fieldsV1"].get("f:data", {})
    ]
