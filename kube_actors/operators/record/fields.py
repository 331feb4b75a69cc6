"""The fields of objects by their paths, and the differences between them. Pure."""

import re
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from attrs import frozen

from kube_actors.campaign.redaction import truncated
from kube_actors.operators.record.events import Key, State

_COPIED_VALUE_MAX = 66
COUNT = "(count)"
"""The path that stands for the number of objects with one alias."""

Fields = dict[str, Any]


def fields_of(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    """Yield every leaf field with its path. Conditions are keyed by type, not by index."""
    if isinstance(value, dict):
        for name, item in value.items():
            yield from fields_of(item, f"{path}.{name}")
    elif isinstance(value, list):
        for index, item in enumerate(value):
            typed = path.endswith(".conditions") and isinstance(item, dict)
            yield from fields_of(item, f"{path}[{item.get('type', index) if typed else index}]")
    elif value is not None:
        yield path, value


def is_annotation(path: str) -> bool:
    """Check whether a field is an annotation, or the state that kopf keeps in the status."""
    return ".annotations." in path or path.startswith(".status.kopf.")


def field_rank(path: str) -> int:
    """Rank a field for sorting differences: 2 if an annotation, 1 if other metadata, else 0."""
    if is_annotation(path):
        return 2
    return 1 if path.startswith(".metadata.") else 0


def differing(one: Fields, other: Fields) -> list[str]:
    """Return the field paths whose values differ, with metadata and annotations last."""
    return sorted(
        (path for path in one | other if one.get(path) != other.get(path)), key=field_rank
    )


class Difference(NamedTuple):
    """A field that ends with another value than expected; None stands for an absent field."""

    key: Key
    path: str
    actual: Any
    expected: Any

    def __str__(self) -> str:
        if isinstance(self.expected, Subtree):
            return f"{self.key}: all of {self.path} is missing ({self.expected})"
        if isinstance(self.actual, Subtree):
            return f"{self.key}: all of {self.path} exists, but should not ({self.actual})"
        if isinstance(self.actual, Repeated):
            return f"{self.key}: {self.path} has {self.actual}, not {self.expected}"
        if self.path == COUNT:
            return f"{self.key}: there are {self.actual}, not {self.expected}"
        actual, expected = truncated(repr(self.actual)), truncated(repr(self.expected))
        return f"{self.key}: {self.path} is {actual}, not {expected}"


@frozen(repr=False)
class Subtree:
    """A value in a ``Difference`` that stands for all the fields below a path."""

    fields: int

    def __repr__(self) -> str:
        return f"{self.fields} fields"


@frozen(repr=False)
class Copy:
    """An expected value in a ``Difference``: a copy of the field ``path`` of the object ``key``."""

    value: str
    key: Key
    path: str

    def __repr__(self) -> str:
        return f"{truncated(repr(self.value), _COPIED_VALUE_MAX)} as in {self.key} {self.path}"


@frozen(repr=False)
class Renewed:
    """An expected value in a ``Difference``: any new value, as after a rollout.

    ``key`` is the ConfigMap or Secret whose change should have caused the new value.
    """

    key: Key

    def __repr__(self) -> str:
        return f"a new value since {self.key} changed"


@frozen(repr=False)
class Repeated:
    """The value in a ``Difference`` for a list that contains an entry ``times`` times."""

    entry: str
    times: int

    def __repr__(self) -> str:
        return f"the entry {truncated(self.entry)} {self.times} times"


def collapse(differences: Sequence[Difference], actual: State, expected: State) -> list[Difference]:
    """Merge the differences into a single row wherever a whole subtree is missing or extra."""
    groups: dict[tuple[Key, str, bool], list[Difference]] = {}
    for difference in differences:
        key, path = difference.key, difference.path
        is_missing = difference.actual is None
        if is_missing:
            path = _absent_root(key, path, actual)
        elif difference.expected is None:
            path = _absent_root(key, path, expected)
        groups.setdefault((key, path, is_missing), []).append(difference)
    rows = []
    for (key, path, is_missing), group in groups.items():
        if len(group) == 1 or path == group[0].path:
            rows += group
        elif is_missing:
            rows.append(Difference(key, path, None, Subtree(len(group))))
        else:
            rows.append(Difference(key, path, Subtree(len(group)), None))
    return rows


def _absent_root(alias: Key, path: str, state: State) -> str:
    """Return the shortest prefix of a field path that no object matching ``alias`` has."""
    objects = [obj for key, obj in state.items() if all(map(fnmatchcase, key, alias, strict=False))]
    fields = [field for obj in objects for field, _ in fields_of(obj)]
    present = {root for field in fields for root in _roots(field)}
    return next((root for root in _roots(path) if objects and root not in present), path)


def _roots(path: str) -> Iterator[str]:
    for separator in re.finditer(r"(?<=.)[.\[]", path):
        root = path[: separator.start()]
        yield root
        if root.endswith((".annotations", ".labels", ".data")):
            return  # Their keys contain dots.
