"""Comparison of the final states of runs, without the values that differ between any two. Pure.

Values that a run issued are recognized by ``provenance``, and histories by ``histories``. The rest
is learned from the fault-free runs. Objects with generated names are matched by owner and shape.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from itertools import pairwise
from typing import Any, NamedTuple

import attrs
from attrs import Factory, evolve, frozen

from kube_actors._base.compat_hooks import OldAttribute, accepts_old_keywords
from kube_actors.api import Object
from kube_actors.campaign import Exempted, Exemption
from kube_actors.operators.judge.bookkeeping import incomparable_results, is_redundant
from kube_actors.operators.judge.copies import Copies, diverged_copies, find_copies
from kube_actors.operators.judge.exemptions import (
    BOOKKEEPING,
    HISTORY,
    IGNORED,
    ISSUED,
    LAPSED,
    OPAQUE_FILE,
    VARIES,
)
from kube_actors.operators.judge.goal import GOOD_CONDITIONS
from kube_actors.operators.judge.histories import Histories, find_histories, is_log
from kube_actors.operators.judge.names import Names
from kube_actors.operators.judge.provenance import Issued, is_assigned
from kube_actors.operators.judge.repeats import Lists
from kube_actors.operators.record import (
    COUNT,
    EMPTY_FILE,
    LOG_FILE,
    VOLUME_FILES,
    Change,
    Difference,
    Fields,
    Key,
    Record,
    State,
    clock_of,
    differing,
    field_rank,
    fields_of,
    is_custom,
    is_successful_write,
    is_write,
    key_of,
    mask_volatile,
    written,
)

_RULES = (ISSUED, IGNORED, BOOKKEEPING, HISTORY, LAPSED, OPAQUE_FILE, VARIES)
"""The exemptions that apply to a field, in the order in which they get the credit for it."""
_IDENTITY = re.compile(r"\.metadata\.(uid|creationTimestamp|ownerReferences\[\d+\]\.uid)$")
"""These differ in every object of every run, and no operator can choose them."""
_CONDITION = re.compile(r"\.status\.conditions\[(\w+)\]")
_UNORDERED = re.compile(r"^\.status\.|^\.metadata\.(finalizers|ownerReferences)$")
_UNSORTABLE = re.compile(r"\d+(\.\d+){3}|(?<![\w-])\d+\b")
"""Addresses and revisions differ between runs, so they must not decide the order of a list."""
_KOPF_RETRIES = re.compile(r'(?<="retries":)\d+(?=,"success":)')
_COPIED_TYPE = re.compile(r'(?<=^\{)"kind":"\w+","apiVersion":"[^"]+",(?="metadata":\{.*"uid":)')
"""client-go keeps the type of an object from a list, and clears that of one from a watch."""
_AUTHORITIES = ("kube-root-ca.crt", "extension-apiserver-authentication")
_WORKLOADS = ("ReplicaSet", "Deployment", "StatefulSet", "DaemonSet", "Job", "CronJob")
_BACK_OFF = 2.1
_ALIASED_MIN = 5
"""A shorter generated name is not replaced inside values, where it may occur by chance."""


@frozen
class Mask:
    """The parts of the cluster's state that are ignored when two runs are compared.

    Attributes:
        ignored: The user's patterns, such as ``widgets.status.*``.
        learned: Fields that vary without faults, each an object's alias (its key with ``*`` for
            the generated part of its name) and a field path. A path that ends in ``.*``
            covers a map with generated keys, and ``COUNT`` the whole object.
        nameless: Resources whose names are never compared.
        names: The patterns of generated names.
        leaks: Resources that the operator leaves behind without faults.
        standing: The aliases of objects that it creates for itself, with no step taken.
        given: The values in the user's manifests. No run issued them, so they are compared.
        copies: The fields that share a generated value. It is masked, but they must agree.
        lists: How the histories outside a status vary without faults.
    """

    ignored: tuple[str, ...] = ()
    learned: frozenset[str] = frozenset()
    nameless: frozenset[str] = frozenset()
    names: Names = Factory(Names)
    leaks: frozenset[str] = frozenset()
    standing: frozenset[Key] = frozenset()
    given: frozenset[str] = attrs.field(default=frozenset(), repr=False)
    copies: Copies = attrs.field(default=frozenset(), kw_only=True)
    lists: Lists = attrs.field(factory=Lists, kw_only=True)

    taught = OldAttribute()

    def learn(self, one: Record, other: Record, *more: Record) -> "Mask":
        """Return a mask under which these fault-free runs end in the same state."""
        records = (one, other, *more)
        mask = self.learn_volatile(records)
        return mask.hide(mask.variations(records))

    def learn_volatile(self, records: Sequence[Record]) -> "Mask":
        """Add generated names and map keys, the fields that a timer keeps changing, and copies."""
        mask = evolve(self, names=self.names.learn([record.objects for record in records]))
        mask = mask.hide([field for record in records for field in mask._periodic_fields(record)])
        if len(records) == 1:
            return mask
        lists = mask.lists.learn(records, mask.names, mask.given)
        mask = evolve(mask, copies=find_copies(records, mask.names), lists=lists)
        return mask.hide(_generated_keys(mask.variations(records)))

    def learn_standing(self, record: Record) -> "Mask":
        """Add the objects that were created in a run before its first step."""
        aliases = self.names.aliases(record.objects)
        startup_changes = (
            moment.what
            for moment in record.moments
            if moment.step == 0 and isinstance(moment.what, Change)
        )
        created = (aliases[change.key] for change in startup_changes if change.before is None)
        return evolve(self, standing=self.standing.union(created))

    def may_remain(self, key: Key, state: State) -> bool:
        """Check whether an object is one that outlives the user's objects without faults too."""
        return key.resource in self.leaks or self.names.aliases(state, [key])[key] in self.standing

    def hide(self, fields: Collection[tuple[Key, str]]) -> "Mask":
        """Return a mask that also ignores ``fields``, given as (object alias, field path)."""
        return evolve(self, learned=self.learned.union(f"{key} {path}" for key, path in fields))

    def variations(self, records: Sequence[Record]) -> dict[tuple[Key, str], list[str]]:
        """Return the fields that end differently, with each run's value; "" if it is absent."""
        resources = {resource for record in records for resource in written(record)}
        comparison = _Comparison(self, records, resources)
        final_states = comparison.final_states(_RULES)
        varying = {}
        for key in sorted({key for state in final_states for key in state}):
            if len({len(state[key]) for state in final_states}) > 1:
                varying[key, COUNT] = [str(len(state[key])) for state in final_states]
                continue
            paths = {
                difference.path
                for run in range(1, len(records))
                for difference in comparison.of_alias(key, final_states, run, 0, _RULES)
            }
            for path in sorted(paths):
                values = [
                    ", ".join(sorted(repr(fields[path]) for fields in state[key] if path in fields))
                    for state in final_states
                ]
                if len(set(values)) > 1:
                    varying[key, path] = values
        return varying

    def differences(
        self, state: State, wanted: State, resources: Collection[str]
    ) -> list[Difference]:
        """List how ``state`` differs from ``wanted``, the likeliest causes first.

        Spec, status and data come before metadata and annotations, and workloads before the pods
        that they create.
        """
        return self.between(Record(0, end=state), Record(0, end=wanted), resources)

    def between(
        self, record: Record, expected: Record, resources: Collection[str]
    ) -> list[Difference]:
        """List the ``differences`` between two runs' ends that their records do not explain."""
        return _Comparison(self, (record, expected), resources).differences(_RULES)

    def compare(self, record: Record, expected: Record) -> list[Difference]:
        """List the ``differences`` between the ends of two runs of one scenario.

        kopf stores a handler's result in the status. If the runs did not call the same handlers,
        because one saw two changes at once or was restarted, these results are not comparable.
        """
        differences = self.between(record, expected, written(record) | written(expected))
        results = incomparable_results(record, expected, differences)
        differences = [difference for difference in differences if difference not in results]
        fields = {difference[:2] for difference in differences}
        inconsistent = self.inconsistencies(record, expected)
        return differences + [each for each in inconsistent if each[:2] not in fields]

    def inconsistencies(self, record: Record, expected: Record) -> Iterator[Difference]:
        """Yield what is wrong among masked values: copies that differ, and repeated entries."""
        yield from diverged_copies(self.copies, record, expected, self.names, self.ignored)
        yield from self.lists.repeats(
            record, expected, self.names, self.given, self.ignored, self.learned
        )

    def difference(self, state: State, wanted: State, resources: Collection[str]) -> str:
        """Describe the first of the ``differences``; "" if there is none."""
        return next(map(str, self.differences(state, wanted, resources)), "")

    def matters(self, change: Change) -> bool:
        """Check whether a change alters anything that is compared."""
        if change.before is None or change.after is None:
            return True
        view = _View(self, {change.key: change.after})
        return view.fields(change.key, change.before) != view.fields(change.key, change.after)

    @accepts_old_keywords
    def divergence(
        self, record: Record, fault_free: Record, differences: Sequence[Difference] = ()
    ) -> Change | None:
        """Find the first change that the fault-free run did not make, or not so often.

        With ``differences``, only changes to those fields count.
        """
        resources = written(record) | written(fault_free)
        paths = defaultdict(set)
        for difference in differences:
            paths[difference.key].add(difference.path)

        def effect(view: _View, key: Key, obj: Object | None) -> Fields:
            fields = view.fields(key, obj) | {COUNT: 1} if obj else {}
            compared = paths[view.aliases[key]] if differences else fields
            return {path: value for path, value in fields.items() if path in compared}

        def changes(run: Record) -> Iterator[tuple[Change, str]]:
            view = _View(self, run.objects)
            for change in run.changes:
                if _is_compared(change.key, resources):
                    after = effect(view, change.key, change.after)
                    if after != effect(view, change.key, change.before):
                        yield change, repr((view.aliases[change.key], after))

        unmatched = Counter(text for _, text in changes(fault_free))
        for change, text in changes(record):
            unmatched[text] -= 1
            if unmatched[text] < 0:
                return change
        return None

    def _periodic_fields(self, record: Record) -> Iterator[tuple[Key, str]]:
        """Yield the fields that changed repeatedly in a step, and had not stopped at its end."""
        resources = written(record)
        updates: dict[tuple[int, Key], list[tuple[float, Object, Object]]] = defaultdict(list)
        step_ends_s: dict[int, float] = defaultdict(lambda: record.moments[-1].at_s)
        for earlier, (at_s, step, event) in pairwise(record.moments):
            if step != earlier.step:
                step_ends_s[earlier.step] = at_s
            if isinstance(event, Change) and event.before and event.after:
                updates[step, event.key].append((at_s, event.before, event.after))
        view = None
        for (step, key), changes in updates.items():
            first_s, last_s = changes[0][0], changes[-1][0]
            # Flattening is costly, and most objects change in one burst that ended long before.
            is_burst = step_ends_s[step] - last_s >= _BACK_OFF * (last_s - first_s)
            if len(changes) < 3 or is_burst or not _is_compared(key, resources):
                continue
            view = view or _View(self, record.objects)
            change_times = defaultdict(list)
            for at_s, before, after in changes:
                for path in differing(view.fields(key, before), view.fields(key, after)):
                    change_times[path].append(at_s)
            for path, times_s in change_times.items():
                if _goes_on(times_s, step_ends_s[step]):
                    yield view.aliases[key], path


def _goes_on(times_s: Sequence[float], end_s: float) -> bool:
    """Check whether changes at these times repeat, and another may follow after ``end_s``."""
    if len(times_s) < 3:
        return False
    # The factors allow for exponential back-off, but not for a burst and one late write.
    gap_s, previous_gap_s = times_s[-1] - times_s[-2], times_s[-2] - times_s[-3]
    return end_s - times_s[-1] < _BACK_OFF * gap_s and 3 * previous_gap_s > gap_s


def exempted_differences(
    mask: Mask, record: Record, expected: Record, resources: Collection[str]
) -> Iterator[Exempted]:
    """Yield each difference that ``Mask.between`` leaves out, with the first rule that hides it."""
    comparison = _Comparison(mask, (record, expected), resources)
    remaining = {
        f"{key} {path}" for key, path, *_ in comparison.differences(()) if not _IDENTITY.match(path)
    }
    for count, rule in enumerate(_RULES, 1):
        if not remaining:
            return
        visible = {f"{key} {path}" for key, path, *_ in comparison.differences(_RULES[:count])}
        yield from (Exempted(rule, field) for field in sorted(remaining - visible))
        remaining = visible


def is_checked(mask: Mask, change: Change, objects: State) -> bool:
    """Check whether a mask leaves anything to compare of a change to one of a run's ``objects``."""
    alias = mask.names.aliases(objects, [change.key])[change.key]
    return f"{alias} {COUNT}" not in mask.learned and mask.matters(change)


class _Comparison:
    """The ends of several runs, compared under some of the ``_RULES``."""

    def __init__(self, mask: Mask, records: Sequence[Record], resources: Collection[str]) -> None:
        self._mask = mask
        self._records = records
        self._resources = resources
        self._histories = find_histories(records, resources, mask.given)
        self._issued = [Issued(record, mask.names) for record in records]

    def final_states(self, rules: Collection[Exemption]) -> list[dict[Key, list[Fields]]]:
        """Group each run's compared fields by alias, which several generated names may share."""
        states = []
        for record in self._records:
            view = _View(self._mask, record.end, self._histories, rules, clock_of(record.end))
            by_alias: dict[Key, list[Fields]] = defaultdict(list)
            for key, obj in record.end.items():
                alias = view.aliases[key]
                varies = VARIES in rules and f"{alias} {COUNT}" in self._mask.learned
                if _is_compared(key, self._resources) and not varies:
                    by_alias[alias].append(view.fields(key, obj))
            states.append(by_alias)
        return states

    def differences(self, rules: Collection[Exemption]) -> list[Difference]:
        """List how the first of two runs differs from the second, the likeliest causes first."""
        actual, expected = states = self.final_states(rules)
        ranked = []
        for key in sorted(actual | expected):
            owner_kind = (actual[key] or expected[key])[0].get(".metadata.ownerReferences[0].kind")
            if len(actual[key]) != len(expected[key]):
                differences = [Difference(key, COUNT, len(actual[key]), len(expected[key]))]
            else:
                differences = list(self.of_alias(key, states, 0, 1, rules))
            for difference in differences:
                path = difference.path
                rank = (field_rank(path), owner_kind in _WORKLOADS, path != COUNT)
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
        """Pair up the objects that have an alias in two runs, and yield the fields that differ."""
        issued, given = self._issued, self._mask.given
        for fields, expected in _match_objects(states[run][key], states[other][key]):
            ends = (fields, self._records[run]), (expected, self._records[other])
            for path in differing(fields, expected):
                difference = Difference(key, path, fields.get(path), expected.get(path))
                if LAPSED in rules and _has_lapsed(key, path, ends):
                    continue
                if OPAQUE_FILE in rules and _is_unused_log(difference):
                    continue
                if not (ISSUED in rules and issued[run].explains(difference, issued[other], given)):
                    yield difference


class _View:
    """One run's objects, without the names and fields that a ``Mask`` ignores."""

    def __init__(
        self,
        mask: Mask,
        objects: State,
        histories: Histories | None = None,
        rules: Collection[Exemption] = _RULES,
        clock_s: int | None = None,
    ) -> None:
        self._mask = mask
        self._clock_s = clock_s
        self._hides_issued = ISSUED in rules
        self._hides_ignored = IGNORED in rules
        self._hides_bookkeeping = BOOKKEEPING in rules
        self._hides_history = HISTORY in rules
        self._hides_varying = VARIES in rules
        self._histories = (histories or {}) if self._hides_history else {}
        self.aliases = {
            key: alias._replace(name="*") if key.resource in mask.nameless else alias
            for key, alias in mask.names.aliases(objects).items()
        }
        self._renamed = {
            key.name: alias.name
            for key, alias in self.aliases.items()
            if key.name != alias.name and len(key.name) >= _ALIASED_MIN
        }
        longest_first = sorted(self._renamed, key=len, reverse=True)
        self._generated = re.compile("|".join(map(re.escape, longest_first)) or "(?!)")
        self._maps = tuple(field[:-1] for field in mask.learned if field.endswith(".*"))
        self._texts: dict[str, str] = {}

    def fields(self, key: Key, obj: Object) -> Fields:
        """Flatten an object to normalized values by path, without the fields that are ignored."""
        mask = self._mask
        alias = self.aliases[key]
        normal = self._normalize(obj, key.resource, "")
        ignored = mask.ignored if self._hides_ignored else ()
        compared = {}
        for path, value in sorted(fields_of(normal), key=lambda field: field[0]):
            if self._hides_issued and is_assigned(key, path):
                continue
            if self._hides_bookkeeping and is_redundant(path):
                continue
            field = f"{alias} {path}"
            if self._hides_varying and (field in mask.learned or field.startswith(self._maps)):
                continue
            if not any(fnmatchcase(key.resource + path, pattern) for pattern in ignored):
                compared[path] = value
        return compared

    def _normalize(self, value: Any, resource: str, path: str) -> Any:
        """Replace volatile values with ``*``, and sort the lists whose order has no meaning."""
        if history := self._histories.get((resource, path)):
            value = history.latest(value)
        if isinstance(value, dict):
            normal: dict[str, Any] = {}
            for name, item in value.items():
                alias = self._normalize(name, "", "")
                while alias in normal:  # Several generated keys have the same alias.
                    alias += "'"
                normal[alias] = self._normalize(item, resource, f"{path}.{name}")
            return normal
        if isinstance(value, list):
            # Outside a status a history may be a ledger, whose newest line must not get lost.
            may_be_log = self._hides_history and (not history or path.startswith(".status."))
            if may_be_log and is_log(value, path, self._mask.given):
                return "*"
            items = [self._normalize(item, resource, f"{path}[]") for item in value]
            is_unordered = self._hides_history and _UNORDERED.search(path)
            return sorted(items, key=_sort_key) if is_unordered else items
        if isinstance(value, str):
            return self._normalize_text(value)
        is_issued = self._hides_issued and self._without_volatile(str(value)) == "*"
        return "*" if is_issued else value

    def _without_volatile(self, text: str) -> str:
        return mask_volatile(text, self._mask.given, self._clock_s)

    def _normalize_text(self, text: str) -> str:
        if text not in self._texts:
            normal = text
            if self._hides_bookkeeping:
                normal = _COPIED_TYPE.sub("", _KOPF_RETRIES.sub("*", normal))
            if self._hides_issued:
                normal = self._generated.sub(lambda match: self._renamed[match[0]], normal)
                normal = self._without_volatile(normal)
            self._texts[text] = normal
        return self._texts[text]


def _sort_key(item: Any) -> tuple[str, str]:
    return _UNSORTABLE.sub("", repr(item)), repr(item)


def _is_unused_log(difference: Difference) -> bool:
    """Check for a log in which only one run had something to write."""
    key, _, actual, expected = difference
    return key.resource == VOLUME_FILES and {actual, expected} == {EMPTY_FILE, LOG_FILE}


def _has_lapsed(key: Key, path: str, ends: Sequence[tuple[Fields, Record]]) -> bool:
    """Check for a field of a condition that one run has set and cleared, and the other never set.

    A condition such as Progressing ends as False if it was ever true. One such as Ready does not
    lapse: False is a failure. Those that the cluster's own controllers set are not the operator's.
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
        if all(map(fnmatchcase, change.key, key))
    )


def _match_objects(actual: list[Fields], expected: list[Fields]) -> Iterator[tuple[Fields, Fields]]:
    """Match the objects of one alias: equal ones first, then by owner, then by similarity."""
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


def _generated_keys(variations: Mapping[tuple[Key, str], list[str]]) -> list[tuple[Key, str]]:
    """Find the maps in which every run has a key that no other run has."""
    runs_by_map: dict[tuple[Key, str], set[int]] = defaultdict(set)
    run_count = 0
    for (key, path), values in variations.items():
        run_count = len(values)
        present = [run for run, value in enumerate(values) if value]
        if len(present) == 1:
            for dot in re.finditer(r"(?<=.)\.", path):
                runs_by_map[key, path[: dot.end()]].update(present)
    maps = [field for field, runs in runs_by_map.items() if len(runs) == run_count]
    return [
        (key, f"{path}*")
        for key, path in maps
        if not any(
            other_key == key and other_path != path and other_path.startswith(path)
            for other_key, other_path in maps
        )
    ]


def _is_compared(key: Key, resources: Collection[str]) -> bool:
    is_authority = key.resource == "configmaps" and key.name in _AUTHORITIES
    return key.resource in resources and not is_authority


class Loss(NamedTuple):
    """An object that was deleted so many ``times``, and ``allowed`` times without faults."""

    key: Key
    times: int
    allowed: int


def loss(record: Record, fault_free: Record, steps: int, *, real_time: bool = False) -> Loss | None:
    """Find an object that the operator deleted and recreated more often than without faults.

    In ``real_time``, forks of one cluster generate the same names, but for different objects.
    """
    allowed = Counter(
        event.key
        for _, step, event in fault_free.moments
        if isinstance(event, Change) and event.after is None and step <= steps
    )
    deletions = Counter(change.key for change in record.changes if change.after is None)
    writes = filter(is_successful_write, record.lines)
    delete_requests = Counter(key_of(line) for line in writes if line.verb == "delete")
    for key, times in (deletions & delete_requests).items():
        if times > allowed[key] and key in fault_free.end:
            if real_time and "generateName" in fault_free.end[key]["metadata"]:
                continue
            return Loss(key, times, allowed[key])
    return None
