"""Validation of a whole custom resource, with checks in apiextensions-apiserver's order."""

from collections.abc import Iterable, Mapping
from typing import Any

from kube_actors.api.causes import Cause, Causes, go_type
from kube_actors.api.cel import Validations
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.validation.custom.embedded import embedded_objects
from kube_actors.api.validation.custom.fast_path import obviously_valid
from kube_actors.api.validation.custom.lists import unique_lists
from kube_actors.api.validation.custom.values import NOTHING, check

_INT32_MAX = (1 << 31) - 1
_BLOCKING = frozenset(
    (
        "FieldValueNotSupported",
        "FieldValueRequired",
        "FieldValueTooLong",
        "FieldValueTooMany",
        "FieldValueTypeInvalid",
    )
)
_NOT_CHECKED = (
    "some validation rules were not checked because the object was invalid; correct the existing "
    "errors to complete validation"
)


def custom_on_create(kind: Kind, obj: Object) -> list[Cause]:
    """Validate a new custom resource, except for its metadata."""
    assert kind.definition is not None
    schema = kind.definition.tree
    if obviously_valid(kind.definition, obj):
        causes = list(_scale(kind, obj, spec=True))
    else:
        causes = [*check(schema, obj), *_scale(kind, obj, spec=True)]
        causes += [*embedded_objects(schema, obj), *unique_lists(schema, obj)]
    return [*causes, *_rules(kind, obj, None, causes, [])]


def custom_on_update(
    kind: Kind, new: Object, old: Object, subresource: str, warnings: list[str]
) -> list[Cause]:
    """Validate the changed fields of a custom resource update, except for its metadata.

    CEL rule violations in unchanged fields are appended to ``warnings`` (ratcheting).
    """
    assert kind.definition is not None
    schema = kind.definition.tree
    status = subresource == "status"
    if obviously_valid(kind.definition, new):
        causes = list(_scale(kind, new, spec=not status))
    else:
        causes = _changed_status(schema, new, old) if status else check(schema, new, old)
        causes += _scale(kind, new, spec=not status)
        if not status:
            causes += embedded_objects(schema, new)
        if not any(unique_lists(schema, old)):
            causes += unique_lists(schema, new)
    return [*causes, *_rules(kind, new, old, causes, warnings)]


def _changed_status(schema: Mapping[str, Any], new: Object, old: Object) -> list[Cause]:
    own = (schema.get("properties") or {}).get("status")
    if own is None or "status" not in new:
        return []
    return check(own, new["status"], old.get("status", NOTHING), prefix="status")


def _rules(
    kind: Kind, new: Object, old: Object | None, causes: Iterable[Cause], warnings: list[str]
) -> Causes:
    """Check the CEL validation rules, unless the object has the wrong types for them."""
    assert kind.definition is not None
    rules: Validations | None = kind.definition.derived.get("rules")
    if rules is None:
        rules = kind.definition.derived["rules"] = Validations.of(kind.definition.tree)
    if not rules.present:
        return
    if any(cause.type in _BLOCKING for cause in causes):
        yield Cause.invalid("<nil>", None, _NOT_CHECKED)
    else:
        found = rules.find(new, old)
        warnings.extend(f"{each.field}: {each.message}" for each in found.warnings)
        yield from found.causes


def _scale(kind: Kind, obj: Object, *, spec: bool) -> Causes:
    paths = kind.custom.scale if kind.custom else None
    if paths is None:
        return
    if spec:
        yield from _replicas(obj, paths.spec)
    yield from _replicas(obj, paths.status)
    selector = at_path(obj, paths.selector) if paths.selector else None
    if selector is not None and not isinstance(selector, str):
        yield _accessor(obj, paths.selector, "", "string")


def _replicas(obj: Object, path: tuple[str, ...]) -> Causes:
    value, place = at_path(obj, path), "." + ".".join(path)
    if value is None:
        return
    if type(value) is not int:
        yield _accessor(obj, path, 0, "int64")
    elif value < 0:
        yield Cause.invalid(place, value, "should be a non-negative integer")
    elif value > _INT32_MAX:
        yield Cause.invalid(place, value, f"should be less than or equal to {_INT32_MAX}")


def _accessor(obj: Object, path: tuple[str, ...], zero: Any, wanted: str) -> Cause:
    place, value = "." + ".".join(path), at_path(obj, path)
    found = go_type(value)
    text = f"{place} accessor error: {_shown(value)} is of the type {found}, expected {wanted}"
    return Cause.invalid(place, zero, text)


def _shown(value: Any) -> str:
    return {True: "true", False: "false"}[value] if isinstance(value, bool) else str(value)


def at_path(obj: Any, path: tuple[str, ...]) -> Any:
    """Return the value at a path of field names, or None."""
    for name in path:
        obj = obj.get(name) if isinstance(obj, dict) else None
    return obj
