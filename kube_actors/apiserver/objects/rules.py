"""Prepare an object for storage: apply defaults, set the server's fields, and validate it."""

from collections.abc import Collection

from kube_actors.api import DEFAULT_RELEASE, Kind, Object, errors, only
from kube_actors.api.defaults import apply_defaults
from kube_actors.api.resource_classes import with_generated_fields
from kube_actors.api.strategy import (
    gated_defaults,
    normalized,
    prepare_for_create,
    prepare_for_update,
)
from kube_actors.api.validation import validate_create, validate_update, with_gate_errors

_WITH_SPEC = frozenset(("", "ephemeralcontainers", "resize"))


def defaulted(kind: Kind, obj: Object, gates: Collection[str], subresource: str = "") -> Object:
    """Return ``obj`` with defaults applied, except to a spec that the subresource cannot change."""
    if subresource in _WITH_SPEC:
        return gated_defaults(kind, apply_defaults(kind, obj), gates)
    if kind.definition is not None:
        return obj
    return obj | only(apply_defaults(kind, only(obj, "metadata", "status")), "metadata", "status")


def created(kind: Kind, obj: Object, *, uid: str, timestamp: str) -> Object:
    """Default, prepare and validate a new object, without admission; raises ``StatusError`` 422."""
    return admitted(kind, apply_defaults(kind, obj), uid=uid, timestamp=timestamp)


def admitted(
    kind: Kind,
    obj: Object,
    *,
    uid: str,
    timestamp: str,
    gates: Collection[str] = DEFAULT_RELEASE.gates,
) -> Object:
    """Set the UID, creation time and initial status of a new object, and validate it.

    The object must already have its defaults. Raises ``StatusError`` 422 if it is invalid.
    """
    metadata = {**obj["metadata"], "uid": uid, "creationTimestamp": timestamp}
    obj = prepare_for_create(kind, {**obj, "metadata": metadata}, gates)
    causes = validate_create(kind, obj)
    if causes and (filled := with_generated_fields(obj)) != obj:
        obj, causes = filled, validate_create(kind, filled)
    if causes := with_gate_errors(causes, kind, obj, None, gates):
        raise errors.invalid(kind, metadata.get("name", ""), causes)
    return obj


def updated(
    kind: Kind,
    new: Object,
    old: Object,
    subresource: str,
    warnings: list[str],
    gates: Collection[str],
    timestamp: str,
) -> Object:
    """Prepare and validate an update of ``old`` to ``new``, and return the object to store.

    ``new`` must already have its defaults. Raises ``StatusError`` 422.
    """
    given, new = new, prepare_for_update(kind, new, old, subresource, gates, timestamp)
    part = "" if subresource == "scale" else subresource
    causes = validate_update(kind, new, old, part, warnings)
    if causes and (filled := with_generated_fields(given, old)) != given:
        new = prepare_for_update(kind, filled, old, subresource, gates, timestamp)
        causes = validate_update(kind, new, old, part, [])
    if causes and kind.definition is None and (current := normalized(kind, old)) != old:
        # An earlier release may have stored ``old`` in another form. Normalize both, so that this
        # does not count as a change to an immutable field.
        causes = validate_update(kind, normalized(kind, new), current, part, [])
    if causes := with_gate_errors(causes, kind, new, old, gates):
        raise errors.invalid(kind, old["metadata"]["name"], causes)
    return new
