"""Typed access to the fields of a Chaos Mesh object, with detection of unsupported fields."""

import re
from collections.abc import Collection
from difflib import get_close_matches
from typing import Any, Final

from kube_actors.serialization import Malformed, parse_duration, shown

_TYPES: Final = {str: "a string", int: "an integer", bool: "true or false", list: "a list"}


class Fields:
    """Reads the fields of one mapping in a Chaos Mesh object, and tracks which were read.

    Methods raise Malformed. A field without a default is required. As in Go, a field that is null
    or "" counts as absent. ``warnings`` is shared with the ``Fields`` of nested mappings.
    """

    def __init__(self, value: object, path: str = "", parent: "Fields | None" = None) -> None:
        if not isinstance(value, dict):
            raise Malformed(path, f"expected an object, got {shown(value)}")
        self._values = {str(name): item for name, item in value.items() if item not in (None, "")}
        self.path = path
        self.warnings: list[Malformed] = parent.warnings if parent else []
        self._read: set[str] = set()
        self._known: set[str] = set()
        self._children: list[Fields] = []
        if parent:
            parent._children.append(self)

    def __contains__(self, name: str) -> bool:
        self._known.add(name)
        return name in self._values

    def _below(self, name: str) -> str:
        return f"{self.path}.{name if name.isprintable() else shown(name)}".strip(".")

    def error(self, name: str, problem: str) -> Malformed:
        """Return an exception that reports ``problem`` with the full path of the field ``name``."""
        return Malformed(self._below(name), problem)

    def warn(self, name: str, problem: str) -> None:
        """Accept a Chaos Mesh field that acts differently here, and warn if it is set."""
        if name in self:
            self.skip(name)
            self.warnings.append(self.error(name, problem))

    def reject(self, name: str, problem: str) -> None:
        """Raise Malformed if a Chaos Mesh field that kube_actors cannot honour is set."""
        if name in self:
            raise self.error(name, f"{problem}; remove this field")

    def skip(self, *names: str) -> None:
        """Mark fields that do not affect the faults as read, so that they cause no error."""
        self._read.update(names)

    def take(self, name: str, kind: type, default: Any = None) -> Any:
        """Return the value of the field ``name``, which must be of the type ``kind``."""
        self.skip(name)
        value = self._values[name] if name in self else default
        if value is None:
            similar = get_close_matches(name, self._values.keys() - self._read, 1, 0.8)
            hint = f"; is {shown(similar[0])} misspelt?" if similar else ""
            raise self.error(name, f"it is missing{hint}")
        if not isinstance(value, kind) or (kind is int and isinstance(value, bool)):
            raise self.error(name, f"expected {_TYPES.get(kind, 'an object')}, got {shown(value)}")
        return value

    def strings(self, name: str) -> list[str]:
        """Return the field ``name`` as a list of strings; empty if the field is absent."""
        if not all(isinstance(item, str) for item in self.take(name, list, [])):
            raise self.error(name, "expected a list of strings; put other values in quotes")
        return list(self.take(name, list, []))

    def mapping(self, name: str) -> dict[str, str]:
        """Return the optional field ``name`` as a mapping of strings."""
        found = self.take(name, dict, {})
        if not all(isinstance(item, str) for item in (*found, *found.values())):
            raise self.error(name, "expected a mapping of strings; put other values in quotes")
        return dict(found)

    def choice(self, name: str, choices: Collection[str], default: str | None = None) -> str:
        """Return a field whose value must be among the given choices."""
        if (value := self.take(name, str, default)) not in choices:
            raise self.error(name, f"{shown(value)} is not supported; use {', '.join(choices)}")
        return str(value)

    def child(self, name: str) -> "Fields":
        """Return a ``Fields`` reader for the nested mapping in the field ``name``."""
        return Fields(self.take(name, dict), self._below(name), self)

    def children(self, name: str) -> list["Fields"]:
        """Return a ``Fields`` reader for each mapping in the optional list field ``name``."""
        items = enumerate(self.take(name, list, []))
        return [Fields(item, f"{self._below(name)}[{index}]", self) for index, item in items]

    def seconds(self, name: str, default: float | None = None, *, signed: bool = False) -> float:
        """Return the field ``name``, a Go duration such as ``1m30s``, in seconds."""
        if default is not None and name not in self:
            return default
        text = str(self.take(name, object))
        try:
            duration_s = parse_duration(text)
        except Malformed:
            problem = f"expected a duration such as 1m30s, got {shown(text)}"
            raise self.error(name, problem) from None
        if duration_s < 0 and not signed:
            raise self.error(name, "the duration must not be negative")
        return duration_s

    def share(self, name: str, default: int | None = None) -> float:
        """Return the field ``name``, a percentage, as a number from 0 to 1."""
        text = str(self.take(name, object, default)).removesuffix("%")
        if not re.fullmatch(r"[0-9]{1,3}(\.[0-9]+)?", text) or float(text) > 100:
            raise self.error(name, f"expected a percentage from 0 to 100, got {shown(text)}")
        return float(text) / 100

    def finish(self) -> None:
        """Reject unsupported fields: raise Malformed for the first field that was never read.

        The fields of nested mappings are checked too.
        """
        for name in (name for name in self._values if name not in self._read):
            similar = get_close_matches(name, self._known - {name}, 1)
            remedy = f"did you mean {similar[0]}?" if similar else "remove it"
            raise self.error(name, f"this field is not supported; {remedy}")
        for child in self._children:
            child.finish()
