"""Generated values that an operator copies to several objects. Pure.

Such a value differs between any two runs, so it is masked. But copies that agree in every
fault-free run, such as a server's and its client's password, must agree after a fault too.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from kube_actors.operators.judge.constants import is_setting, lines_of
from kube_actors.operators.judge.names import Names
from kube_actors.operators.judge.patterns import is_ignored
from kube_actors.operators.judge.provenance import is_assigned
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.fields import Copy, Difference, fields_of, is_annotation
from kube_actors.operators.record.record import (
    WORD,
    OperatorRecord,
    digest,
    find_volatile,
    has_time,
    is_custom,
    written,
)

Field = tuple[Key, str]
Copies = frozenset[tuple[Field, ...]]
"""The groups of fields, by alias and path, that hold one generated value."""

_LENGTH_MIN = 8
"""The least length of a value that counts as a copy; shorter values may be equal by chance."""
_NTH_WORD = " word "
"""Joins a field's path and the index of a word in that field."""
_DIGITS = re.compile(r"\d+")


class _Value(NamedTuple):
    """A field's value. For a Secret, ``text`` is None, since a record has only the ``hash``."""

    hash: str
    text: str | None


def find_copies(records: Sequence[OperatorRecord], names: Names) -> Copies:
    """Find the fields of several objects that share a value within a run, but not between runs."""
    ends = [_End(record, names) for record in records]
    groups: dict[tuple[str, ...], list[Field]] = defaultdict(list)
    for field in sorted(ends[0].values):
        if all(field in end.values for end in ends):
            groups[tuple(end.values[field].hash for end in ends)].append(field)
    return frozenset(
        tuple(fields)
        for hashes, fields in groups.items()
        if len(set(hashes)) == len(ends) and len({key for key, _ in fields}) > 1
        if all(_is_generated(field, ends) for field in fields)
    )


def diverged_copies(
    copies: Copies,
    record: OperatorRecord,
    expected: OperatorRecord,
    names: Names,
    ignored: Collection[str],
) -> Iterator[Difference]:
    """Yield the copies of a generated value that end unequal in ``record``.

    Only copies that agree at the end of the run ``expected`` are checked.
    """
    keys = {key for group in copies for key, _ in group}
    values, usual = (_End(run, names, keys).values if keys else {} for run in (record, expected))
    for group in sorted(copies):
        fields = [
            (key, path)
            for key, path in group
            if (key, path) in values and (key, path) in usual
            if not is_ignored(key, path.partition(_NTH_WORD)[0], ignored)
        ]
        if len({usual[field].hash for field in fields}) == 1:
            yield from _disagreements({field: values[field] for field in fields})


def _disagreements(values: dict[Field, _Value]) -> Iterator[Difference]:
    """Yield the objects whose copy of a value differs from the first object's copy.

    One write sets all fields of an object, so no fault can separate them. If such fields differ, as
    a first and a latest ID may, any of them may be the copy.
    """
    hashes: dict[Key, set[str]] = defaultdict(set)
    for (key, _), value in values.items():
        hashes[key].add(value.hash)
    is_secret = any(value.text is None for value in values.values())
    shown = {field: value.hash if is_secret else str(value.text) for field, value in values.items()}
    source, *others = values
    for key, path in others:
        if hashes[key].isdisjoint(hashes[source[0]]):
            yield Difference(key, path, shown[key, path], Copy(shown[source], *source))


def _is_generated(field: Field, ends: Sequence["_End"]) -> bool:
    """Check that a field varies between runs by chance, not due to the clock or the cluster.

    Times, revisions, counters and addresses differ only in their digits.
    """
    values = [end.values[field] for end in ends]
    if any(end.is_issued(value) for end, value in zip(ends, values, strict=True)):
        return False
    texts = [value.text for value in values if value.text is not None]
    if any(len(text) < _LENGTH_MIN or has_time(text, ()) for text in texts):
        return False
    return not texts or 2 * len({_DIGITS.sub("0", text) for text in texts}) > len(texts)


class _End:
    """The final values of the string fields that may hold copies of a generated value.

    The fields are those of the objects ``keys``, or else of the resources that the operator wrote.
    """

    def __init__(self, record: OperatorRecord, names: Names, keys: Collection[Key] = ()) -> None:
        self._objects = record.objects
        self._aliases = names.aliases(self._objects)
        resources = written(record)
        counts = Counter(self._aliases[key] for key in record.end)
        self.values: dict[Field, _Value] = {}
        for key, obj in record.end.items():
            alias = self._aliases[key]
            if counts[alias] == 1 and (alias in keys if keys else key.resource in resources):
                for path, text in fields_of(obj):
                    if isinstance(text, str) and _may_be_copy(key, path):
                        self.values[alias, path] = value = _read(key, path, text)
                        for index, word in enumerate(_words(path, value, record)):
                            self.values[alias, f"{path}{_NTH_WORD}{index}"] = word

    def is_issued(self, value: _Value) -> bool:
        """Check whether a value contains a UID, name or address that the cluster generated."""
        if value.text is None:
            return any(digest(word.encode()) == value.hash for word in self._issued)
        return any(word in value.text for word in self._issued if len(word) >= _LENGTH_MIN)

    @cached_property
    def _issued(self) -> set[str]:
        words = {key.name for key, alias in self._aliases.items() if key.name != alias.name}
        for key, obj in self._objects.items():
            words |= {
                str(value)
                for path, value in fields_of(obj)
                if path == ".metadata.uid"
                or (is_assigned(key, path) and not path.startswith(".metadata."))
            }
        return words


def _may_be_copy(key: Key, path: str) -> bool:
    """Check whether a field may hold a generated value that is copied to other objects.

    Annotations and lists in a status do not, as they hold histories or IDs of single reconciles.
    """
    if path.startswith(".status."):
        return is_custom(key) and "[" not in path and not is_annotation(path)
    if path.startswith(".metadata."):
        return path.startswith(".metadata.labels.")
    return not is_annotation(path)


def _read(key: Key, path: str, text: str) -> _Value:
    """Return a field's value, or only the UUID if the value contains exactly one.

    ``_words`` does not find such a UUID in a status, or inside a word such as ``id-<UUID>``.
    """
    if key[:2] == ("", "secrets") and path.startswith(".data."):
        return _Value(text, None)
    uuids = [found for found in find_volatile(text) if not has_time(found, ())]
    text = uuids[0] if len(uuids) == 1 else text
    return _Value(digest(text.encode()), text)


def _words(path: str, value: _Value, record: OperatorRecord) -> list[_Value]:
    """Split a ``data`` or ``spec`` value, such as a config file or a URL, into its words."""
    text = "\n".join(lines_of(value.text or value.hash, record.secret_lines))
    words = WORD.findall(text)
    if not is_setting(path) or words == [value.text or value.hash]:
        return []
    return [
        _Value(digest(word.encode()), word) if value.text else _Value(word, None) for word in words
    ]
