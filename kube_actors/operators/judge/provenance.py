"""Recognizes the values that the cluster issued, in whichever field an operator stores them. Pure.

Revisions, generations and addresses differ between two correct runs. Two values are equivalent if
they differ only in words that each run issued for the same purpose, such as two revisions of one
Secret. A small number may equal a generation by chance, so the field's earlier values must fit too.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping
from functools import cached_property
from math import inf
from typing import Any

from kube_actors.api import Object
from kube_actors.operators.judge.names import Names
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.fields import Difference, field_rank, fields_of
from kube_actors.operators.record.instants import NEAR_S, clock_of, instant_of
from kube_actors.operators.record.record import TIME, OperatorRecord, is_custom, is_given, key_of

_ASSIGNED = {
    "pods": r"\.spec\.nodeName|\.status\.((pod|host)IPs?(\[.*)?|.*\.containerID)",
    "services": r"\.spec\.(clusterIPs?(\[.*)?|.*[nN]odePort)",
    "persistentvolumeclaims": r"\.spec\.volumeName",
    "replicasets": r".*\.pod-template-hash",
}
"""The fields of built-in objects in which the cluster hands out a value."""
_SERVER_FIELDS = re.compile(
    r"^\.metadata\.(name|generateName|namespace|generation|creationTimestamp)$"
    r"|\]\.observedGeneration$|\.deprecated\.daemonset\.template\.generation$"
    r"|\.(resourceVersion|deployment\.kubernetes\.io/revision|pod-template-hash)$"
)
_WORD = r"\d+(?:\.\d+){3}|[0-9a-z]*\d[0-9a-z]*"
_NUMBER = re.compile(r"(\d+)")
_INDEX = re.compile(r"\[[^]]*\]")


def is_assigned(key: Key, path: str) -> bool:
    """Check whether the Kubernetes API defines a field as one whose value the cluster chooses."""
    if _SERVER_FIELDS.search(path) and not path.startswith(".data."):
        return True
    return not is_custom(key) and (path == ".status.observedGeneration" or _is_allocated(key, path))


def _is_allocated(key: Key, path: str) -> bool:
    return key.resource in _ASSIGNED and bool(re.fullmatch(_ASSIGNED[key.resource], path))


def past_values(record: OperatorRecord, resource: str, path: str) -> Iterator[tuple[int, Any]]:
    """Yield the revision of each write to ``resource``, with the value at ``path`` or None."""

    # The lists of a status are sorted for comparison, so their indexes mean nothing.
    def normalize(field_path: str) -> str:
        return _INDEX.sub("", field_path) if path.startswith(".status.") else field_path

    normal_path = normalize(path)
    for change in record.changes:
        if change.key.resource == resource and change.after:
            fields = fields_of(change.after)
            values = [value for field, value in fields if normalize(field) == normal_path]
            for value in values or [None]:
                yield change.revision, value


class Issued:
    """The revisions, generations, UIDs and addresses that the cluster assigned in one run."""

    def __init__(self, record: OperatorRecord, names: Names) -> None:
        self._record = record
        self._names = names

    def explains(self, difference: Difference, other: "Issued", given: Collection[str]) -> bool:
        """Check whether two runs' values differ only in parts that the cluster assigned."""
        key, path, *values = difference
        texts = [str(value) for value in values]
        if not all(map(_NUMBER.search, texts)):
            return False
        are_given = all(text in given for text in texts)
        if not are_given:
            texts = self._without_deadlines(other, texts, given)
            texts = self._without_assigned(other, *texts)
        # The split puts the numbers at the odd indexes, and the text between them at the even.
        parts, other_parts = map(_NUMBER.split, texts)
        if type(values[0]) is not type(values[1]) or parts[::2] != other_parts[::2]:
            return False
        for index in range(1, len(parts), 2):
            number = parts[index]
            other_number = other_parts[index]
            if number == other_number:
                continue
            if not are_given:
                keys = self._keys_with_revision(number)
                if keys & other._keys_with_revision(other_number):
                    continue
            sources = self._keys_with_generation(key, path, parts, index)
            other_sources = other._keys_with_generation(key, path, other_parts, index)
            if sources.isdisjoint(other_sources):
                return False
        return True

    def _without_deadlines(
        self, other: "Issued", texts: list[str], given: Collection[str]
    ) -> list[str]:
        """Replace with ``*`` the timestamps that nearly agree in two runs' ``texts``.

        Timestamps may agree as absolute times, or relative to each run's clock.
        """
        parts, other_parts = (re.split(f"({TIME})", text) for text in texts)
        for index in range(1, min(len(parts), len(other_parts)), 2):
            numbers = parts[index], other_parts[index]
            gap_s = (instant_of(numbers[0]) or 0) - (instant_of(numbers[1]) or 0)
            drift_s = min(abs(gap_s), abs(gap_s - self._clock_s + other._clock_s))
            if drift_s <= NEAR_S and not any(is_given(number, given) for number in numbers):
                parts[index] = other_parts[index] = "*"
        return ["".join(parts), "".join(other_parts)]

    @cached_property
    def _clock_s(self) -> int:
        return clock_of(self._record.end) or 0

    def _without_assigned(self, other: "Issued", actual: str, expected: str) -> list[str]:
        """Replace with ``*`` the UIDs, addresses etc. that play the same role in two runs."""
        known = {word for word in (*self._assigned, *other._assigned) if word in actual + expected}
        words = "|".join((*map(re.escape, sorted(known, key=len, reverse=True)), _WORD))
        parts, other_parts = (re.split(rf"\b({words})\b", text) for text in (actual, expected))
        for index in range(1, min(len(parts), len(other_parts)), 2):
            purposes = self._assigned.get(parts[index], set())
            if purposes & other._assigned.get(other_parts[index], set()):
                parts[index] = other_parts[index] = "*"
        return ["".join(parts), "".join(other_parts)]

    @cached_property
    def _assigned(self) -> Mapping[str, set[Hashable]]:
        """Map each value that the cluster assigned, such as a pod IP, to what it identifies.

        A past assignment and a current assignment count as different.
        """
        current = set(_assignments(self._record.end.items()))
        past = _assignments((change.key, change.before or {}) for change in self._record.changes)
        purposes: dict[str, set[Hashable]] = defaultdict(set)
        for value, purpose in current.union(past):
            purposes[value].add((purpose, (value, purpose) in current))
        return purposes

    @cached_property
    def _aliases(self) -> Mapping[Key, Key]:
        return self._names.aliases(self._record.objects)

    def _keys_with_revision(self, number: str) -> set[Key]:
        """Return the objects and lists that had resourceVersion ``number``.

        Only resources that the operator requested are considered.
        """
        lines = self._record.lines
        keys = {key_of(line) for line in lines if line.version and str(line.version) == number}
        key = self._record.revisions.get(number)
        if key and any(line.resource == key.resource for line in lines):
            keys.add(key)
        return {self._aliases.get(key, key) for key in keys}

    def _keys_with_generation(self, key: Key, path: str, parts: list[str], index: int) -> set[Key]:
        """Return the objects whose ``metadata.generation`` may be the number ``parts[index]``.

        ``parts`` is the value of the field ``path`` of the object ``key``, split at its numbers.
        """
        end, changes = self._record.end, self._record.changes
        versions = [
            (change.revision, change.key, change.after) for change in changes if change.after
        ]
        objects = [(source, obj) for _, source, obj in versions] + list(end.items())
        sources = {
            source
            for source, obj in objects
            if str(obj["metadata"].get("generation")) == parts[index]
            and (is_custom(source) or is_custom(key) or field_rank(path))
            and source in end
            and _spec(obj) == _spec(end[source])
        }
        if not sources:
            return set()
        issued: dict[tuple[str, str], int] = {}
        for revision, source, obj in versions:
            issued.setdefault((source.resource, str(obj["metadata"].get("generation"))), revision)
        # Each earlier value of the field must be a generation that had been issued by then.
        for revision, value in past_values(self._record, key.resource, path):
            past_parts = _NUMBER.split(str(value))
            if past_parts[::2] != parts[::2] or past_parts[index] in ("0", "1"):
                continue
            generation = past_parts[index]
            sources = {
                source
                for source in sources
                if issued.get((source.resource, generation), inf) <= revision
            }
        return {self._aliases[source] for source in sources}


def _assignments(objects: Iterable[tuple[Key, Object]]) -> Iterator[tuple[str, str]]:
    """Yield each value that the cluster assigned, such as a UID, with what the value identifies."""
    for key, obj in objects:
        if uid := obj.get("metadata", {}).get("uid"):
            for spelling in (uid[:8], uid.replace("-", "")):
                yield spelling, f"{key.resource} uid"
        if key.resource in _ASSIGNED and not is_custom(key):
            yield from (
                (str(value), path)
                for path, value in fields_of(obj)
                if value and _is_allocated(key, path)
            )


def _spec(obj: Object) -> Object:
    return {name: value for name, value in obj.items() if name not in ("metadata", "status")}
