"""Pairs up the final objects of several runs, and lists the fields that differ. Pure."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase

from kube_actors.campaign import Exemption
from kube_actors.operators.judge.exemptions import (
    HISTORY,
    IGNORED,
    ISSUED,
    OPAQUE_FILE,
    REPORTED,
    VARIES,
)
from kube_actors.operators.judge.goal import GOOD_CONDITIONS
from kube_actors.operators.judge.histories import find_histories
from kube_actors.operators.judge.orphans import orphans
from kube_actors.operators.judge.patterns import is_count_ignored, is_insisted_on
from kube_actors.operators.judge.provenance import Issued
from kube_actors.operators.judge.view import Masking, View, is_compared
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.fields import (
    COUNT,
    Difference,
    Fields,
    differing,
    field_rank,
    fields_of,
)
from kube_actors.operators.record.record import (
    EMPTY_FILE,
    LOG_FILE,
    VOLUME_FILES,
    OperatorRecord,
    is_custom,
    is_write,
)

_CONDITION = re.compile(r"\.status\.conditions\[(\w+)\]")
_WORKLOADS = ("ReplicaSet", "Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob")


class Comparison:
    """Compares the final states of several runs, tolerating the differences that ``RULES`` list."""

    def __init__(
        self, mask: Masking, records: Sequence[OperatorRecord], resources: Collection[str]
    ) -> None:
        self._mask = mask
        self._records = records
        self._resources = resources
        self._histories = find_histories(records, resources, mask.given)
        self._issued = [Issued(record, mask.names) for record in records]
        has_varying_counts = any(field.endswith(COUNT) for field in mask.learned)
        self._orphans = [orphans(record) if has_varying_counts else set() for record in records]

    def final_states(self, rules: Collection[Exemption]) -> list[dict[Key, list[Fields]]]:
        """Group each run's final objects by alias: the name with ``*`` for its generated part.

        If the number of such objects varies, only the objects that outlive their owner are kept.
        """
        states = []
        for record, orphaned in zip(self._records, self._orphans, strict=True):
            view = View(self._mask, record.end, self._histories, rules, record)
            by_alias: dict[Key, list[Fields]] = defaultdict(list)
            for key, obj in record.end.items():
                alias = view.aliases[key]
                is_reported = REPORTED in rules and f"{alias} {COUNT}" in self._mask.reported
                if is_reported or not is_compared(key, self._resources):
                    continue
                if not self._count_varies(alias, rules):
                    by_alias[alias].append(view.fields(key, obj))
                elif key in orphaned:
                    by_alias[alias].append({})
            states.append(by_alias)
        return states

    def _count_varies(self, alias: Key, rules: Collection[Exemption]) -> bool:
        return VARIES in rules and f"{alias} {COUNT}" in self._mask.learned

    def differences(self, rules: Collection[Exemption]) -> list[Difference]:
        """List how the first run's final state differs from the second's, likely causes first."""
        actual, expected = states = self.final_states(rules)
        alternatives = self._mask.alternatives if REPORTED in rules else frozenset()
        ranked = []
        for key in sorted(actual | expected):
            if len(actual[key]) < len(expected[key]) and self._count_varies(key, rules):
                continue  # The other run may have ended before its orphans were collected.
            owner_kind = (actual[key] or expected[key])[0].get(".metadata.ownerReferences[0].kind")
            if len(actual[key]) != len(expected[key]):
                if IGNORED in rules and is_count_ignored(key, self._mask.ignored):
                    continue
                differences = [Difference(key, COUNT, len(actual[key]), len(expected[key]))]
            else:
                differences = list(self.of_alias(key, states, 0, 1, rules))
            for difference in differences:
                path = difference.path
                rank = (field_rank(path), owner_kind in _WORKLOADS, path != COUNT)
                if (key, path, repr(difference.actual)) not in alternatives:
                    ranked.append((rank, difference))
        ranked.sort(key=lambda pair: pair[0])
        return [difference for _, difference in ranked]

    def of_alias(
        self,
        key: Key,
        states: Sequence[Mapping[Key, list[Fields]]],
        run: int,
        other: int,
        rules: Collection[Exemption],
    ) -> Iterator[Difference]:
        """Yield the fields in which two runs' objects with the alias ``key`` differ.

        An alias is an object's key with ``*`` for the generated part of its name.
        """
        issued, given, ignored = self._issued, self._mask.given, self._mask.ignored
        for fields, expected in _match_objects(states[run][key], states[other][key]):
            ends = (fields, self._records[run]), (expected, self._records[other])
            for path in differing(fields, expected):
                difference = Difference(key, path, fields.get(path), expected.get(path))
                if HISTORY in rules and (_has_lapsed(key, path, ends) or _is_cleared(difference)):
                    continue
                if OPAQUE_FILE in rules and _is_unused_log(difference):
                    continue
                may_be_issued = ISSUED in rules and not is_insisted_on(key, path, ignored)
                if not (may_be_issued and issued[run].explains(difference, issued[other], given)):
                    yield difference


def _is_unused_log(difference: Difference) -> bool:
    """Check for a log file that is empty in one run, because that run had nothing to log."""
    key, _, actual, expected = difference
    return key.resource == VOLUME_FILES and {actual, expected} == {EMPTY_FILE, LOG_FILE}


def _is_cleared(difference: Difference) -> bool:
    """Check for a custom status field that is "" or 0 in one run, and absent in the other."""
    key, path, actual, expected = difference
    is_empty = {repr(actual), repr(expected)} in ({"''", "None"}, {"0", "None"})
    return is_empty and is_custom(key) and path.startswith(".status.") and "[" not in path


def _has_lapsed(key: Key, path: str, ends: Sequence[tuple[Fields, OperatorRecord]]) -> bool:
    """Check for a field of a condition that one run has set and cleared, and the other never set.

    A condition such as Progressing ends as False if it was ever true. The operator's Ready and
    similar conditions never qualify, since False is a failure. A condition that only the cluster's
    own controllers write qualifies whenever it is False in one run and absent in the other.
    """
    if not (condition := _CONDITION.match(path)):
        return False
    status = f"{condition[0]}.status"
    if {fields.get(status) for fields, _ in ends} != {"False", None}:
        return False
    (record,) = (record for fields, record in ends if status in fields)
    writes = (line.resource for line in record.lines if is_write(line))
    if not is_custom(key) and f"{key.resource}/status" not in writes:
        return True
    return condition[1] not in GOOD_CONDITIONS and any(
        (status, "True") in fields_of(change.before)
        for change in record.changes
        if all(map(fnmatchcase, change.key, key, strict=False))
    )


def _match_objects(actual: list[Fields], expected: list[Fields]) -> Iterator[tuple[Fields, Fields]]:
    """Pair up two runs' objects that have generated names.

    Equal objects are paired first, then objects with the same owner, then similar objects.
    """
    candidates = list(expected)
    unmatched = []
    for fields in actual:
        if fields in candidates:
            candidates.remove(fields)
        else:
            unmatched.append(fields)
    for fields in unmatched:
        distances = [_distance(fields, other) for other in candidates]
        yield fields, candidates.pop(distances.index(min(distances)))


def _distance(fields: Fields, other: Fields) -> tuple[bool, int]:
    paths = differing(fields, other)
    return any(path.startswith(".metadata.ownerReferences") for path in paths), len(paths)
