"""Finds entries that an operator has appended to a list more often than without faults. Pure.

A list whose entries have times is compared as a history, by its newest entry. Outside a status,
such a list may also be a ledger, in which a repeated entry is work that was done twice.
"""

import json
import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import Any

from attrs import frozen

from kube_actors.api import Object
from kube_actors.operators.judge.histories import Histories, entries_in, find_histories, is_log
from kube_actors.operators.judge.names import Names
from kube_actors.operators.judge.patterns import is_ignored
from kube_actors.operators.record.events import Change, Key
from kube_actors.operators.record.fields import COUNT, Difference, Repeated, fields_of
from kube_actors.operators.record.record import OperatorRecord, mask_volatile, written

Field = tuple[Key, str]
_NAME = re.compile(r"[a-z0-9-]+")
_WORD = re.compile(r"[\w+/-]+")


@frozen
class Lists:
    """How the history lists outside ``status`` vary between the fault-free runs.

    Attributes:
        uneven: The histories whose entries vary in number, as when a timer adds them.
        vocabularies: For histories with generated words, such as ids, the words that every run has.
    """

    uneven: frozenset[Field] = frozenset()
    vocabularies: frozenset[tuple[Field, frozenset[str]]] = frozenset()

    def learn(
        self, records: Sequence[OperatorRecord], names: Names, given: Collection[str]
    ) -> "Lists":
        """Learn how history lists vary between several fault-free runs of one scenario."""
        ends = _Ledgers(records, names, given, ()).ends
        uneven, vocabularies = set(self.uneven), dict(self.vocabularies)
        for field in {field for end in ends for field in end}:
            lists = [end.get(field, []) for end in ends]
            words = [frozenset(_WORD.findall(" ".join(entries))) for entries in lists]
            common = frozenset.intersection(*words)
            if len(set(words)) > 1:
                vocabularies[field] = common
            if len({tuple(sorted(_only(common, entries))) for entries in lists}) > 1:
                uneven.add(field)
        return Lists(frozenset(uneven), frozenset(vocabularies.items()))

    def repeats(
        self,
        record: OperatorRecord,
        expected: OperatorRecord,
        names: Names,
        given: Collection[str],
        ignored: Collection[str],
        learned: Collection[str],
    ) -> Iterator[Difference]:
        """Yield for each history list the first entry that ``record`` repeats too often.

        The run ``expected`` sets the allowed number.

        An entry that the operator adds as it starts is expected again after a restart. ``learned``
        has the fields that vary without faults. Such a list is checked only if nothing but its
        generated words varies.
        """
        ledgers = _Ledgers((record, expected), names, given, ignored)
        actual, usual = ledgers.ends
        for field in sorted(actual.keys() & usual.keys() - self.uneven):
            key, path = field
            words = dict(self.vocabularies).get(field)
            if f"{key} {COUNT}" in learned or (words is None and f"{key} {path}" in learned):
                continue
            allowed = Counter(_only(words, usual[field]))
            counts = _uninterrupted_counts(_only(words, actual[field]), allowed)
            for entry in (entry for entry, count in counts.items() if count > allowed[entry]):
                if entry not in _only(words, ledgers.at_start(expected, field)):
                    yield Difference(key, path, Repeated(entry, counts[entry]), allowed[entry])
                    break


def _only(words: Collection[str] | None, entries: list[str]) -> list[str]:
    """Replace each word of ``entries`` that is not in ``words`` with ``*``; None keeps them all."""
    if words is None:
        return entries
    return [_WORD.sub(lambda word: word[0] if word[0] in words else "*", each) for each in entries]


def _uninterrupted_counts(entries: Sequence[str], known: Collection[str]) -> Counter[str]:
    """Count how often each ``known`` entry is repeated in a list with no unknown entry in between.

    If only ``up`` is known, ``up, down, up`` counts once, and so is not a repeat.
    """
    highest: Counter[str] = Counter()
    counts: Counter[str] = Counter()
    for entry in entries:
        if entry in known:
            counts[entry] += 1
            highest[entry] = max(highest[entry], counts[entry])
        else:
            counts.clear()
    return highest


class _Ledgers:
    """The history lists outside ``status`` at the end of several runs, prepared for comparison.

    Times and generated words are removed from their entries.
    """

    def __init__(
        self,
        records: Sequence[OperatorRecord],
        names: Names,
        given: Collection[str],
        ignored: Collection[str],
    ) -> None:
        self._names, self._given, self._ignored = names, given, ignored
        self._resources = {resource for record in records for resource in written(record)}
        self._histories: Histories = find_histories(records, self._resources, given)
        self.ends = [self._read(record, list(record.end.items())) for record in records]

    def at_start(self, record: OperatorRecord, field: Field) -> list[str]:
        """Return the entries that a history list had before the user's first step."""
        changes = (moment.what for moment in record.moments if moment.step == 0)
        latest = {each.key: each.after for each in changes if isinstance(each, Change)}
        objects = [(key, obj) for key, obj in latest.items() if obj]
        return self._read(record, objects).get(field, [])

    def _read(
        self, record: OperatorRecord, objects: Sequence[tuple[Key, Object]]
    ) -> dict[Field, list[str]]:
        found = [
            (key, path, value)
            for key, obj in objects
            if key.resource in self._resources
            for path, value in self._lists(key, obj, "")
            if not any(is_ignored(key, leaf, self._ignored) for leaf, _ in fields_of(value, path))
        ]
        aliases = self._names.aliases(record.objects) if found else {}
        renamed = {key.name: alias.name for key, alias in aliases.items() if key != alias}
        ledgers: dict[Field, list[str]] = {}
        for key, path, value in found:
            history = self._histories.get((key.resource, path))
            texts = (_text(each, history.relative if history else ()) for each in entries_in(value))
            texts = (_NAME.sub(lambda word: renamed.get(word[0], word[0]), text) for text in texts)
            entries = ledgers.setdefault((aliases[key], path), [])
            entries += (mask_volatile(text, self._given) for text in texts)
        return ledgers

    def _lists(self, key: Key, value: Any, path: str) -> Iterator[tuple[str, Any]]:
        if (key.resource, path) in self._histories or is_log(value, path, self._given):
            yield path, value
        elif isinstance(value, dict):
            for name, item in value.items():
                if path or name != "status":
                    yield from self._lists(key, item, f"{path}.{name}")


def _text(entry: Any, relative: Collection[str]) -> str:
    if isinstance(entry, dict):
        entry = {name: part for name, part in entry.items() if name not in relative}
    if isinstance(entry, str):
        return entry
    return json.dumps(entry, ensure_ascii=False, sort_keys=True)
