"""Status updates: patches with preconditions, sent only when the status changed.

A patch carries the UID and resource version that the reconcile saw, so a stale controller or former
leader gets 409 instead of overwriting. No full object is needed to write a status.
"""

from collections.abc import Mapping
from typing import Any

from kube_actors.api import Object
from kube_actors.controllers.loop import Patch, Reference, reference_to


def write_status(
    obj: Object, new: Mapping[str, Any], annotations: Mapping[str, str] | None = None
) -> tuple[Patch, ...]:
    """Return a patch that sets an object's status to ``new``, or () if nothing changes.

    ``annotations`` are set in the same patch; a separate write would increment the generation.
    """
    meta, about = obj["metadata"], reference_to(obj)
    version = meta["resourceVersion"]
    written = status_patch(about, version, obj.get("status") or {}, new)
    noted = meta.get("annotations") or {}
    if annotations is None or all(noted.get(key) == text for key, text in annotations.items()):
        return written
    body = written[0].body if written else {"metadata": _guard(about, version)}
    body = {**body, "metadata": {**body["metadata"], "annotations": dict(annotations)}}
    return (_status_write(about, body),)


def status_patch(
    about: Reference, resource_version: int | str, old: Mapping[str, Any], new: Mapping[str, Any]
) -> tuple[Patch, ...]:
    """Return a patch that changes a status from ``old`` to ``new``, or () if they are equal.

    A newly added field that is 0, False or empty does not count as a change. It is still included
    if something else changed.
    """
    changes: dict[str, Any] = {}
    for member in sorted({*old, *new}):
        before, after = old.get(member), new.get(member)
        if before != after and (before or after):
            changes[member] = _replacing(before, after)
    if not changes:
        return ()
    changes |= {member: value for member, value in new.items() if member not in old}
    return (_status_write(about, {"metadata": _guard(about, resource_version), "status": changes}),)


def _guard(about: Reference, resource_version: int | str) -> dict[str, Any]:
    return {"uid": about.uid, "resourceVersion": str(resource_version)}


def _status_write(about: Reference, body: dict[str, Any]) -> Patch:
    return Patch(about.kind, about.namespace, about.name, body, subresource="status")


def _replacing(before: Any, after: Any) -> Any:
    """Return the merge patch value that replaces ``before`` with ``after``, nulling old keys."""
    if isinstance(before, Mapping) and isinstance(after, Mapping):
        return {**dict.fromkeys(before), **after}
    return after
