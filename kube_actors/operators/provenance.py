"""Recognizes the values that a run issued, in whichever field an operator stores them. Pure.

Revisions, generations and addresses differ between two correct runs. Two values are equivalent if
they differ only in words that each run issued for the same purpose, such as two revisions of one
Secret. A small number may equal a generation by chance, so the field's earlier values must fit too.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping
from functools import cached_property
from typing import Any

from kube_actors.api import Object
from kube_actors.operators.fields import Difference, field_rank, fields_of
from kube_actors.operators.names import Names
from kube_actors.operators.record import Key, Record, find_volatile, is_custom, key_of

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
    if _SERVER_FIELDS.search(path):
        return True
    return not is_custom(key) and (path == ".status.observedGeneration" or _hands_out(key, path))


def _hands_out(key: Key, path: str) -> bool:
    return key.resource in _ASSIGNED and bool(re.fullmatch(_ASSIGNED[key.resource], path))


def given_values(objects: Iterable[Object]) -> frozenset[str]:
    """Return the values in the user's manifests, and the times and UUIDs inside them."""
    plain = (obj for obj in objects if obj.get("kind") != "CustomResourceDefinition")
    values = {str(value) for obj in plain for _, value in fields_of(obj)}
    return frozenset(values.union(*map(find_volatile, values)))


def past_values(record: Record, resource: str, path: str) -> Iterator[tuple[int, Any]]:
    """Yield the revision and a field's value, or None, for each write to one of ``resource``."""
    # The lists of a status are sorted for comparison, so their indexes mean nothing.
    in_status = path.startswith(".status.")
    wanted = _INDEX.sub("", path) if in_status else path
    for change in record.changes:
        if change.key.resource == resource and change.after:
            fields = fields_of(change.after)
            values = [v for p, v in fields if (_INDEX.sub("", p) if in_status else p) == wanted]
            yield from ((change.revision, value) for value in values or [None])


class Issued:
    """The values that the cluster issued in one run."""

    def __init__(self, record: Record, names: Names) -> None:
        self._record, self._names = record, names

    def explains(self, difference: Difference, other: "Issued", given: Collection[str]) -> bool:
        """Check whether this run's actual value is equivalent to the one that ``other`` expects."""
        key, path, *values = difference
        texts = [str(value) for value in values]
        if not all(map(_NUMBER.search, texts)):
            return False
        is_given = all(text in given for text in texts)
        if not is_given:
            texts = self._without_assigned(other, *texts)
        mine, theirs = map(_NUMBER.split, texts)
        if type(values[0]) is not type(values[1]) or mine[::2] != theirs[::2]:
            return False
        return all(
            mine[n] == theirs[n]
            or (not is_given and self._revised(mine[n]) & other._revised(theirs[n]))
            or self._generations(key, path, mine, n) & other._generations(key, path, theirs, n)
            for n in range(1, len(mine), 2)
        )

    def _without_assigned(self, other: "Issued", one: str, another: str) -> list[str]:
        """Replace the words that both runs assigned for the same purpose with ``*``."""
        known = {word for word in (*self._assigned, *other._assigned) if word in one + another}
        words = "|".join((*map(re.escape, sorted(known, key=len, reverse=True)), _WORD))
        mine, theirs = (re.split(rf"\b({words})\b", text) for text in (one, another))
        for n in range(1, min(len(mine), len(theirs)), 2):
            if self._assigned.get(mine[n], set()) & other._assigned.get(theirs[n], set()):
                mine[n] = theirs[n] = "*"
        return ["".join(mine), "".join(theirs)]

    @cached_property
    def _assigned(self) -> Mapping[str, set[Hashable]]:
        """The purposes of each value. A deleted pod's address is not as good as a current one."""
        current = set(_assignments(self._record.end.items()))
        past = _assignments((change.key, change.before or {}) for change in self._record.changes)
        found: dict[str, set[Hashable]] = defaultdict(set)
        for value, purpose in current.union(past):
            found[value].add((purpose, (value, purpose) in current))
        return found

    @cached_property
    def _aliases(self) -> Mapping[Key, Key]:
        return self._names.aliases(self._record.objects)

    def _revised(self, number: str) -> set[Key]:
        """Return the objects and lists, of resources that the operator uses, with this revision."""
        lines = self._record.lines
        keys = {key_of(line) for line in lines if line.version and str(line.version) == number}
        key = self._record.revisions.get(number)
        if key and any(line.resource == key.resource for line in lines):
            keys.add(key)
        return {self._aliases.get(key, key) for key in keys}

    def _generations(self, key: Key, path: str, parts: list[str], index: int) -> set[Key]:
        """Return the objects whose latest spec has the generation ``parts[index]``."""
        end, changes = self._record.end, self._record.changes
        versions = [(c.revision, c.key, c.after) for c in changes if c.after]
        sources = {
            source
            for _, source, obj in (*versions, *((0, *item) for item in end.items()))
            if str(obj["metadata"].get("generation")) == parts[index]
            and (is_custom(source) or is_custom(key) or field_rank(path))
            and source in end
            and _spec(obj) == _spec(end[source])
        }
        issued: dict[tuple[str, str], int] = {}
        for revision, source, obj in versions:
            issued.setdefault((source.resource, str(obj["metadata"].get("generation"))), revision)
        for revision, value in past_values(self._record, key.resource, path) if sources else ():
            past = _NUMBER.split(str(value))
            if past[::2] == parts[::2] and past[index] != "0":
                since = {s: issued.get((s.resource, past[index]), revision + 1) for s in sources}
                sources = {s for s in sources if since[s] <= revision or past[index] == "1"}
        return {self._aliases[source] for source in sources}


def _assignments(objects: Iterable[tuple[Key, Object]]) -> Iterator[tuple[str, str]]:
    for key, obj in objects:
        if uid := obj.get("metadata", {}).get("uid"):
            for spelling in (uid[:8], uid.replace("-", "")):
                yield spelling, f"{key.resource} uid"
        if key.resource in _ASSIGNED and not is_custom(key):
            yield from ((str(v), path) for path, v in fields_of(obj) if v and _hands_out(key, path))


def _spec(obj: Object) -> Object:
    return {name: value for name, value in obj.items() if name not in ("metadata", "status")}
