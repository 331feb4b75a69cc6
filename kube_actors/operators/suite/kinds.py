"""Groups API requests into kinds, by their verb, their resource and the fields that they change.

Two requests of one kind probably come from the same line of the operator's code. Pure.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

EVENT: Final = "event"
"""The verb of a watch event, whose only field is the type of the event."""
WRITES: Final = ("create", "update", "patch", "delete", "deletecollection")
NO_EFFECT: Final = ("no-effect",)
"""The fields of a write that changes nothing, or that is bound to meet a conflict."""
OWNED: Final = "metadata.ownerReferences"
"""A field of a request that creates an object with an owner."""

_SECTIONS: Final = ("metadata", "spec", "status")
_OWN_METADATA: Final = ("labels", "annotations", "finalizers", "ownerReferences")
_ENUM: Final = re.compile(r"(?:[A-Z][a-z]+)+")
_ABSENT: Final = object()

Path = tuple[str, ...]


class Kind(NamedTuple):
    """A kind of request or watch event. ``resource`` includes the subresource after a slash."""

    verb: str
    resource: str
    fields: tuple[str, ...] = ()

    @property
    def is_change(self) -> bool:
        """True for a write that would change the store."""
        return self.verb in WRITES and self.fields != NO_EFFECT


def creation_fields(metadata: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the fields of a creation's kind, which often tell the operator from the test."""
    return tuple(f"metadata.{name}" for name in sorted(_OWN_METADATA) if metadata.get(name))


def changes(
    body: Any, stored: Mapping[str, Any], *, is_patch: bool, subresource: str
) -> dict[Path, Any]:
    """Return the new value of each field that the body of an update or a patch would change."""
    if isinstance(body, list):  # A JSON patch.
        operations = (each for each in body if isinstance(each, dict) and each.get("op") != "test")
        body = {}
        for operation in operations:
            *parents, name = str(operation.get("path")).split("/")[1:3] or [""]
            section = body.setdefault(parents[0], {}) if parents else body
            if isinstance(section, dict):
                section[name] = operation.get("value")
    if not isinstance(body, dict):
        return {}
    if subresource not in ("", "status"):  # The body is of another kind, such as Scale.
        return {(subresource,): None}
    new, old = dict(_leaves((), body)), dict(_leaves((), stored))
    changed = {path: value for path, value in new.items() if old.get(path, _ABSENT) != value}
    emptied = [path for path, value in changed.items() if value is None]
    for path in emptied:
        if not any(other[: len(path)] == path and old[other] is not None for other in old):
            del changed[path]
    if not is_patch:
        changed |= {path: None for path in old.keys() - new.keys() if old[path] is not None}
    return {path: value for path, value in changed.items() if _is_written(path, subresource)}


def _leaves(path: Path, value: Any) -> Iterator[tuple[Path, Any]]:
    """Yield the scalars and lists below a value. Conditions are keyed by their type."""
    if isinstance(value, dict):
        for name, item in value.items():
            yield from _leaves((*path, str(name)), item)
    elif path[-1:] == ("conditions",) and isinstance(value, list):
        for item in value:
            if isinstance(item, dict):
                yield from _leaves((*path, str(item.get("type"))), item)
    else:
        yield path, None if value == [] else value


def _is_written(path: Path, subresource: str) -> bool:
    if subresource == "status":
        return path[0] == "status"
    if path[0] == "metadata":
        return len(path) > 1 and path[1] in _OWN_METADATA
    return path[0] not in ("apiVersion", "kind")


def field_names(changed: Mapping[Path, Any]) -> tuple[str, ...]:
    """Return the fields of a write's kind, such as ``spec.replicas`` or ``status.phase:Ready``.

    Deeper names and other values are left out, since they often differ between runs.
    """
    names = set()
    for path, value in changed.items():
        name = ".".join(path[: 2 if path[0] in _SECTIONS else 1])
        if path[:2] == ("status", "conditions") and len(path) > 2:
            if path[3:] != ("status",):
                names.add(name)
                continue
            name += f".{path[2]}"
        is_state = path[0] == "status" and (len(path) == 2 or name.count(".") > 1)
        if is_state and (isinstance(value, bool) or _ENUM.fullmatch(str(value or ""))):
            name += f":{value}"
        elif path == ("metadata", "finalizers") and not value:
            name += ":none"
        names.add(re.sub(r"[\s,+=]", "_", name))
    return tuple(sorted(names)) or NO_EFFECT


def plain_values(changed: Mapping[Path, Any]) -> tuple[tuple[str, str], ...]:
    """Return the numbers, booleans and enums that a write puts into a spec or a status."""
    return tuple(
        (".".join(path), str(value))
        for path, value in changed.items()
        if path[0] in ("spec", "status")
        and (isinstance(value, int) or _ENUM.fullmatch(str(value or "")))
    )
