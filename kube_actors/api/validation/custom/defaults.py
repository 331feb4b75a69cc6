"""Validation of CRD schema defaults: each must match its schema and have no unknown fields."""

from collections.abc import Mapping
from typing import Any

from kube_actors.api.causes import Cause, Causes
from kube_actors.api.cel import Validations
from kube_actors.api.schema import prunes
from kube_actors.api.validation.custom.embedded import embedded_objects
from kube_actors.api.validation.custom.values import check

Schema = Mapping[str, Any]


def _broken_rules(schema: Schema, default: Any, place: str) -> Causes:
    for cause in Validations.of(schema, root=False).check(default):
        below = "" if cause.field == "<nil>" else f".{cause.field}"
        yield Cause(cause.type, place + below, cause.message)


_OWN = ("metadata", "apiVersion", "kind")


def default_faults(schema: Schema, path: str) -> Causes:
    """Validate every ``default`` in a CRD's structural schema against the schema it is in.

    ``additionalProperties`` is not searched, because it cannot contain defaults.
    """
    default = schema.get("default")
    if default is not None:
        place = f"{path}.default"
        if prunes(schema, default):
            yield Cause.invalid(place, default, "must not have unknown fields")
        yield from embedded_objects(schema, default, place)
        faults = check(schema, default, prefix=place)
        yield from faults or _broken_rules(schema, default, place)
    if isinstance(schema.get("items"), dict):
        yield from default_faults(schema["items"], f"{path}.items")
    for key, child in (schema.get("properties") or {}).items():
        if key not in _OWN or not schema.get("x-kubernetes-embedded-resource"):
            yield from default_faults(child, f"{path}.properties[{key}]")
