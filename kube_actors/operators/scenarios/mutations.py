"""Changes to one field of a custom resource that its schema and CEL rules accept. Pure."""

from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from itertools import chain, islice
from typing import Any, NamedTuple

import orjson
from attrs import frozen

from kube_actors.api import Kind, Object
from kube_actors.api.schema import validate_structure
from kube_actors.api.validation import validate_create, validate_update
from kube_actors.operators.scenarios.values import (
    Schema,
    implied_properties,
    is_switch,
    names_namespaces,
    required_of,
    type_of,
    unsatisfiable_for,
    values_for,
)

Path = tuple[str | int, ...]
_NOT_SPEC = ("apiVersion", "kind", "metadata", "status")
_PROPOSALS_MAX = 12
_VALUES_MAX = 3
"""The most values of an enumeration that are tried; a number goes up and down."""
_ABSENT_DEPTH_MAX = 3
"""How many levels of fields that the example lacks are mutated.

A limit is needed because an embedded pod template alone has a thousand fields.
"""
_FIELDS_MAX = 400
_ABSENT: Any = object()


@frozen
class Mutation:
    """An update of one field, from the object ``before`` to the object ``after``.

    ``action`` is ``create``, ``change``, ``add``, ``remove``, ``shrink``, ``toggle``, ``rollback``
    or ``repair``. For the last three, ``after`` is the example; for the last two, ``before`` has a
    value that cannot be satisfied.
    """

    action: str
    path: Path
    value: Any
    before: Object
    after: Object

    @property
    def field(self) -> str:
        """The path of the changed field, such as ``spec.ports[0].name``."""
        return "".join(f"[{key}]" if isinstance(key, int) else f".{key}" for key in self.path)[1:]

    @property
    def value_text(self) -> str:
        """The value that is set, removed or rolled back, as JSON."""
        return orjson.dumps(self.value).decode()


class _Field(NamedTuple):
    path: Path
    schema: Schema
    value: Any
    holder: Object
    """The example, with the parents of an absent field added."""
    absent_depth: int

    @property
    def name(self) -> str:
        return next(key for key in reversed(self.path) if isinstance(key, str))


def mutations_of(kind: Kind, example: Object) -> Iterator[Mutation]:
    """Yield the valid mutations of every field; the example's fields and shallow fields first."""
    assert kind.definition is not None
    validator = _Validator(kind)
    for field in islice(_fields(kind.definition.tree, example), _FIELDS_MAX):
        path = field.path
        absent = field.value is _ABSENT
        value = None if absent else field.value
        if "enum" in field.schema:
            count = _VALUES_MAX
        elif type(value) in (int, float):
            count = 2  # One higher and one lower.
        else:
            count = 1
        # An absent object is added through each of its fields.
        proposals: Iterable[Any] = (
            () if field.schema.get("properties") else values_for(field.name, field.schema, value)
        )
        if absent and names_namespaces(field.name) and type_of(field.schema, None) == "array":
            # The list may be one of exclusions, which matter only where the operator acts.
            proposals = chain([[example["metadata"].get("namespace") or "default"]], proposals)
        updates = islice(validator.updates(example, field, proposals), count)
        for index, (new, after) in enumerate(updates):
            yield Mutation("add" if absent else "change", path, new, example, after)
            if not absent and is_switch(field.name, new) and validator.allows(after, example):
                yield Mutation("toggle", path, new, after, example)
            grows = absent or isinstance(value, list | dict)
            if index == 0 and grows and validator.allows(after, example):
                yield Mutation("remove" if absent else "shrink", path, new, after, example)
        if not absent and len(path) > 1:
            after = _replaced(example, path, _ABSENT)
            if validator.allows(example, after):
                yield Mutation("remove", path, value, example, after)
                if validator.allows(after, example):
                    yield Mutation("add", path, value, after, example)
        unsatisfiable = validator.updates(
            example, field, unsatisfiable_for(field.name, field.schema, value)
        )
        for new, broken in islice(unsatisfiable, 1):
            if validator.allows(broken, example):
                yield Mutation("rollback", path, new, broken, example)
                yield Mutation("repair", path, new, broken, example)


class _Validator:
    def __init__(self, kind: Kind) -> None:
        self._kind = kind

    def _stored(self, obj: Object) -> Object | None:
        """Return the object as the API would store it, or None if it cannot be created."""
        metadata = {"name": obj["metadata"]["name"], "resourceVersion": "1"}
        if self._kind.namespaced:
            metadata["namespace"] = "default"
        result = validate_structure(self._kind, {**obj, "metadata": metadata})
        if result.errors or result.unknown or validate_create(self._kind, result.obj):
            return None
        return result.obj

    def allows(self, before: Object, after: Object) -> bool:
        """Check that the API would accept both objects, and the update from one to the other.

        An update that changes nothing is not allowed.
        """
        old, new = self._stored(before), self._stored(after)
        return bool(old and new and old != new and not validate_update(self._kind, new, old))

    def updates(
        self, example: Object, field: _Field, values: Iterable[Any]
    ) -> Iterator[tuple[Any, Object]]:
        """Yield each distinct value that the field can be updated to, with the updated object."""
        seen = []
        for value in islice(values, _PROPOSALS_MAX):
            after = _replaced(field.holder, field.path, value)
            if value not in seen and self.allows(example, after):
                seen.append(value)
                yield value, after


def _fields(root: Schema, example: Object) -> Iterator[_Field]:
    """Yield a custom resource's fields breadth first; those that the example sets come first."""
    present = deque([_Field((), root, example, example, 0)])
    absent: deque[_Field] = deque()
    while present or absent:
        parent = (present or absent).popleft()
        if parent.path:
            yield parent
        for child in _children(parent):
            if child.path[0] not in _NOT_SPEC and child.absent_depth <= _ABSENT_DEPTH_MAX:
                queue = absent if child.absent_depth else present
                queue.append(child)


def _children(parent: _Field) -> Iterator[_Field]:
    """Yield a field's direct children, including children that only the schema has."""
    path, schema, value, holder, depth = parent
    if isinstance(value, list):
        # The items of a list are alike, so the first stands for all.
        if value:
            yield _Field((*path, 0), schema.get("items") or {}, value[0], holder, 0)
        return
    if value is _ABSENT and type_of(schema, None) == "object":
        holder = _replaced(holder, path, required_of(schema))
        value = {}
    if not isinstance(value, dict):
        return
    properties = schema.get("properties") or implied_properties(value)
    entries = schema.get("additionalProperties")
    for name in {**value, **properties}:
        child = properties.get(name, entries if isinstance(entries, Mapping) else {})
        if value.get(name) is None:
            yield _Field((*path, name), child, _ABSENT, holder, depth + 1)
        else:
            yield _Field((*path, name), child, value[name], holder, 0)


def _replaced(tree: Any, path: Path, value: Any) -> Any:
    """Return a copy of ``tree`` with ``value`` at ``path``; ``_ABSENT`` removes the field."""
    key = path[0]
    copy = tree.copy()
    if len(path) > 1:
        copy[key] = _replaced(tree[key], path[1:], value)
    elif value is _ABSENT:
        del copy[key]
    else:
        copy[key] = value
    return copy
