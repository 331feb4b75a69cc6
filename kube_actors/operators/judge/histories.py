"""Recognizes the histories that an operator keeps in objects, by the way they grow. Pure.

A history is a list that records how a state was reached. Faults legitimately change such a list, so
only its newest entry is compared between runs. A history gains entries at one end and keeps its
older entries. A list of members may grow like that too, so the entries must also have times, or
follow another field such as ``status.state``.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

import orjson

from kube_actors.operators.record.fields import fields_of
from kube_actors.operators.record.record import OperatorRecord, has_time, is_custom

_LOG_LINE = re.compile(r"\d\d:\d\d:\d\d\S* .*[a-z]{3}")
_LEADING_TIME = re.compile(r"(\w+=)?([^a-z]|(?<=[A-Z])[a-z]{2}\b)*\d\d:\d\d:\d\d")
"""Matches a line that starts with a time of day, after at most a date, level or ``time=`` key."""


class History(NamedTuple):
    """How to compare a history list between runs.

    It has the index of the list's newest entry, and the fields of that entry to ignore.
    """

    newest: int
    relative: frozenset[str] = frozenset()

    def latest(self, value: Any) -> Any:
        """Return a history's newest entry, without the fields that depend on earlier entries."""
        if not (entries := entries_in(value)):
            return value
        entry = entries[self.newest]
        if isinstance(entry, dict):
            entry = {name: part for name, part in entry.items() if name not in self.relative}
        return [entry]


Histories = Mapping[tuple[str, str], History]
"""The list fields that only grow at one end, by resource and field path."""


class _Version(NamedTuple):
    entries: list[Any]
    parent: dict[str, Any]


def find_histories(
    records: Iterable[OperatorRecord], resources: Collection[str], given: Collection[str]
) -> Histories:
    """Find the list fields that are histories: they grew at one end, and no run rewrote them."""
    histories: dict[tuple[str, str], History] = {}
    rewritten = set()
    for record in records:
        names = {change.key.name for change in record.changes}
        for change in record.changes:
            if change.key.resource not in resources:
                continue
            skipped = (".spec",) if is_custom(change.key) else (".spec", ".status")
            for path, old, new in _changed_lists(change.before, change.after, "", skipped):
                field = change.key.resource, path
                if (end := _growing_end(old.entries, new.entries)) is None:
                    if not _is_amended(old.entries, new.entries):
                        rewritten.add(field)
                elif _is_history(old, new, end, given, names - {change.key.name}):
                    relative = _relative_fields(old.entries[end], new.entries[end])
                    if field in histories:
                        relative |= histories[field].relative
                    histories[field] = History(end, relative)
    return {field: history for field, history in histories.items() if field not in rewritten}


def is_log(value: Any, path: str, given: Collection[str]) -> bool:
    """Check whether a list holds timestamped log lines, and so is compared as a history.

    Each line begins with its time. In a status, a date from the clock may be anywhere in the line.
    """

    def is_line(line: Any) -> bool:
        if not (isinstance(line, str) and _LOG_LINE.search(line)) or line in given:
            return False
        if has_time(line, given):
            return path.startswith(".status.") or bool(_LEADING_TIME.match(line))
        return bool(_LEADING_TIME.match(line)) and not has_time(line, ())

    return isinstance(value, list) and bool(value) and all(map(is_line, value))


def entries_in(value: Any) -> list[Any]:
    """Return the entries of a list, or of a string with a JSON list or one entry per line."""
    if not isinstance(value, str):
        return value if isinstance(value, list) else []
    with suppress(ValueError):
        if value.startswith("["):
            return list(orjson.loads(value))
    return value.splitlines()


def _changed_lists(
    before: Any, after: Any, path: str, skipped: Collection[str]
) -> Iterator[tuple[str, _Version, _Version]]:
    """Yield the path and both versions of each list that changed, outside the ``skipped`` paths.

    A string counts as a list, as ``entries_in`` reads it. Neither version may be empty.
    """
    if not (isinstance(before, dict) and isinstance(after, dict)) or path in skipped:
        return
    for name, value in after.items():
        if value != before.get(name):
            yield from _changed_lists(before.get(name), value, f"{path}.{name}", skipped)
            if (old := entries_in(before.get(name))) and (new := entries_in(value)):
                yield f"{path}.{name}", _Version(old, before), _Version(new, after)


def _growing_end(old: list[Any], new: list[Any]) -> int | None:
    """Return the end at which a list grew: -1 for appended entries, 0 for prepended, else None.

    Entries may have been dropped at the other end, as in a history of limited length.
    """
    for dropped in range(len(old)):
        overlap = len(old) - dropped
        if len(new) > overlap and len(new) >= len(old):
            if new[:overlap] == old[dropped:]:
                return -1
            if new[-overlap:] == old[:overlap]:
                return 0
    return None


def _is_amended(old: list[Any], new: list[Any]) -> bool:
    """Check whether only a list's newest entry changed, as when it gets a result or a new time."""
    overlap = len(old) - 1
    return len(new) > overlap and (
        new[:overlap] == old[:-1] or new[len(new) - overlap :] == old[1:]
    )


def _is_history(
    old: _Version, new: _Version, end: int, given: Collection[str], names: set[str]
) -> bool:
    """Check whether a list that grew at ``end`` is a history rather than a list of members."""
    entries = new.entries
    names_by_entry = [frozenset(_strings(entry) & names) for entry in entries]
    if all(names_by_entry) and len(set(names_by_entry)) == len(entries):
        return False  # It lists objects, and none of them may be missing.
    mirrored = _mirrored_fields(old, end) & _mirrored_fields(new, end)
    if any(old.parent[name] != new.parent[name] for name in mirrored):
        return True
    if all(isinstance(entry, dict) and {"type", "status"} <= entry.keys() for entry in entries):
        # By the API conventions, all conditions of distinct types hold at once.
        return len({str(entry["type"]) for entry in entries}) < len(entries)
    return all(has_time(str(entry), given) for entry in entries)


def _strings(entry: Any) -> set[str]:
    return {value for _, value in fields_of(entry) if isinstance(value, str)}


def _mirrored_fields(version: _Version, end: int) -> set[str]:
    """Name the sibling fields of a list whose values its newest entry repeats.

    For example, the entry ``ClusterReady`` repeats ``state: ready``.
    """
    texts = [text.lower() for text in _strings(version.entries[end])]
    return {
        name
        for name, value in version.parent.items()
        if isinstance(value, str) and value.isalpha()
        if any(text.endswith(value.lower()) for text in texts)
    }


def _relative_fields(previous: Any, entry: Any) -> frozenset[str]:
    """Name the fields of a history's entry that depend on the previous entry.

    These are sequence numbers, and fields that repeat the previous state.
    """
    if not (isinstance(previous, dict) and isinstance(entry, dict)):
        return frozenset()
    return frozenset(
        name
        for name, value in entry.items()
        if (type(value) is int and previous.get(name) == value - 1)
        or (value and value != previous.get(name) and value in previous.values())
    )
