"""Defaults, server-set fields and validation of one object, as one step each."""

from kube_actors.api import Kind, Object, errors
from kube_actors.api.defaults import apply_defaults
from kube_actors.api.strategy import normalized, prepare_for_create, prepare_for_update
from kube_actors.api.validation import validate_create, validate_update

_WITH_SPEC = frozenset(("", "ephemeralcontainers", "resize", "scale"))


def defaulted(kind: Kind, obj: Object, subresource: str = "") -> Object:
    """Return ``obj`` with what its kind fills in, where a spec is written.

    A namespace's name is a label of it whichever way it is written: policies select by that.
    """
    whole = subresource in _WITH_SPEC or kind.group_resource == "namespaces"
    return apply_defaults(kind, obj) if whole else obj


def created(kind: Kind, obj: Object, *, uid: str, timestamp: str) -> Object:
    """Return what creating ``obj`` stores, not admitted; raises ``StatusError`` 422."""
    return admitted(kind, apply_defaults(kind, obj), uid=uid, timestamp=timestamp)


def admitted(kind: Kind, obj: Object, *, uid: str, timestamp: str) -> Object:
    """Return what creating ``obj`` stores, its defaults filled in; raises as ``created`` does."""
    metadata = {**obj["metadata"], "uid": uid, "creationTimestamp": timestamp}
    obj = prepare_for_create(kind, {**obj, "metadata": metadata})
    causes = validate_create(kind, obj)
    if causes:
        raise errors.invalid(kind, metadata.get("name", ""), causes)
    return obj


def updated(kind: Kind, new: Object, old: Object, subresource: str, warnings: list[str]) -> Object:
    """Return what updating ``old`` to ``new`` stores, its defaults filled in.

    Raises ``StatusError`` 422.
    """
    new = prepare_for_update(kind, new, old, subresource)
    part = "" if subresource == "scale" else subresource
    causes = validate_update(kind, new, old, part, warnings)
    if causes and kind.definition is None and (current := normalized(kind, old)) != old:
        # An earlier release stored ``old`` in another form: that changes no immutable field.
        causes = validate_update(kind, normalized(kind, new), current, part, [])
    if causes:
        raise errors.invalid(kind, old["metadata"]["name"], causes)
    return new
