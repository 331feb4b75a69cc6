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
from kube_actors.operators.judge.histories import Histories, find_histories
from kube_actors.operators.judge.names import Names
from kube_actors.operators.judge.provenance import Issued, is_assigned
from kube_actors.operators.record import (
    COUNT,
    Change,
    Difference,
    Fields,
    Key,
    Record,
    State,
    differing,
    field_rank,
    fields_of,
    is_successful_write,
    key_of,
    mask_volatile,
    written,
)

_FRAMEWORK_FIELDS = re.compile(
    # kopf's and kubectl's copies of the object would repeat every difference, also ignored ones.
    r"[./]last-(handled|applied)-configuration(-\w+)?$|/touch-dummy$|^\.status\.kopf\.dummy$"
    r"|^\.status\.kopf\.progress\..*\.retries$"
)
_UNORDERED = re.compile(r"^\.status\.|^\.metadata\.(finalizers|ownerReferences)$")
_UNSORTABLE = re.compile(r"\d+(\.\d+){3}|(?<![\w-])\d+\b")
"""Addresses and revisions differ between runs, so they must not decide the order of a list."""
_LOG_LINE = re.compile(r"\d\d:\d\d:\d\d\S* .*[a-z]{3}")
"""A list of these is a log: it records the way to a state, which faults do change."""
_KOPF_RETRIES = re.compile(r'(?<="retries":)\d+(?=,"success":)')
_COPIED_TYPE = re.compile(r'(?<=^\{)"kind":"\w+","apiVersion":"[^"]+",(?="metadata":\{.*"uid":)')
"""client-go keeps the type of an object from a list, and clears that of one from a watch."""
_KOPF_HANDLER = re.compile(r"Handler '([^']+)' (?:succeeded|failed)")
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
    """

    ignored: tuple[str, ...] = ()
    learned: frozenset[str] = frozenset()
    nameless: frozenset[str] = frozenset()
    names: Names = Factory(Names)
    leaks: frozenset[str] = frozenset()
    standing: frozenset[Key] = frozenset()
    given: frozenset[str] = attrs.field(default=frozenset(), repr=False)

    taught = OldAttribute()

    def learn(self, one: Record, other: Record, *more: Record) -> "Mask":
        """Return a mask under which these fault-free runs end in the same state."""
        records = (one, other, *more)
        mask = self.learn_volatile(records)
        return mask.hide(mask.variations(records))

    def learn_volatile(self, records: Sequence[Record]) -> "Mask":
        """Add generated names and map keys, and the fields that a timer keeps changing."""
        mask = evolve(self, names=self.names.learn([record.objects for record in records]))
        mask = mask.hide([field for record in records for field in mask._periodic_fields(record)])
        return mask.hide(_generated_keys(mask.variations(records))) if len(records) > 1 else mask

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
        histories = find_histories(records, resources, self.given)
        final_states = [
            self._fields_by_alias(record.end, resources, histories) for record in records
        ]
        issued = [Issued(record, self.names) for record in records]
        varying = {}
        for key in sorted({key for state in final_states for key in state}):
            if len({len(state[key]) for state in final_states}) > 1:
                varying[key, COUNT] = [str(len(state[key])) for state in final_states]
                continue
            paths = {
                difference.path
                for state, run_issued in zip(final_states[1:], issued[1:], strict=True)
                for difference in self._unexplained_differences(
                    key, state[key], final_states[0][key], run_issued, issued[0]
                )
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
        runs = record, expected
        histories = find_histories(runs, resources, self.given)
        actual_objects, expected_objects = (
            self._fields_by_alias(run.end, resources, histories) for run in runs
        )
        issued = [Issued(run, self.names) for run in runs]
        ranked = []
        for key in sorted(actual_objects | expected_objects):
            owner_kind = (actual_objects[key] or expected_objects[key])[0].get(
                ".metadata.ownerReferences[0].kind"
            )
            if len(actual_objects[key]) != len(expected_objects[key]):
                differences = [
                    Difference(key, COUNT, len(actual_objects[key]), len(expected_objects[key]))
                ]
            else:
                differences = list(
                    self._unexplained_differences(
                        key, actual_objects[key], expected_objects[key], *issued
                    )
                )
            for difference in differences:
                path = difference.path
                rank = (field_rank(path), owner_kind in _WORKLOADS, path != COUNT)
                ranked.append((rank, difference))
        ranked.sort(key=lambda pair: pair[0])
        return [difference for _, difference in ranked]

    def compare(self, record: Record, expected: Record) -> list[Difference]:
        """List the ``differences`` between the ends of two runs.

        kopf stores a handler's result in the status. If the runs did not call the same handlers,
        because one saw two changes at once or was restarted, these results are not comparable.
        """
        differences = self.between(record, expected, written(record) | written(expected))
        handlers, expected_handlers = (
            set(_KOPF_HANDLER.findall(run.log)) for run in (record, expected)
        )
        if handlers == expected_handlers:
            return differences
        result_paths = tuple(f".status.{name}." for name in handlers | expected_handlers)
        return [
            difference
            for difference in differences
            if not f"{difference.path}.".replace("[", ".").startswith(result_paths)
        ]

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

    def _unexplained_differences(
        self,
        key: Key,
        actual: list[Fields],
        expected: list[Fields],
        issued: Issued,
        expected_issued: Issued,
    ) -> Iterator[Difference]:
        """Pair up two runs' objects with the alias ``key``, and yield the fields that differ.

        Left out are equivalent values that the cluster issued, such as revisions, and conditions
        that are False in one run and absent in the other.
        """
        for fields, expected_fields in _match_objects(actual, expected):
            for path in differing(fields, expected_fields):
                difference = Difference(key, path, fields.get(path), expected_fields.get(path))
                lapsed = _is_lapsed_condition(path, fields, expected_fields)
                if not (lapsed or issued.explains(difference, expected_issued, self.given)):
                    yield difference

    def _fields_by_alias(
        self, state: State, resources: Collection[str], histories: Histories
    ) -> dict[Key, list[Fields]]:
        """Group the objects' compared fields by alias, which several generated names may share."""
        view = _View(self, state, histories)
        by_alias = defaultdict(list)
        for key, obj in state.items():
            alias = view.aliases[key]
            if _is_compared(key, resources) and f"{alias} {COUNT}" not in self.learned:
                by_alias[alias].append(view.fields(key, obj))
        return by_alias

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


class _View:
    """One run's objects, without the names and fields that a ``Mask`` ignores."""

    def __init__(self, mask: Mask, objects: State, histories: Histories | None = None) -> None:
        self._mask = mask
        self._histories = histories or {}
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
        compared = {}
        for path, value in sorted(fields_of(normal), key=lambda field: field[0]):
            if is_assigned(key, path) or _FRAMEWORK_FIELDS.search(path):
                continue
            field = f"{alias} {path}"
            if field in mask.learned or field.startswith(self._maps):
                continue
            if not any(fnmatchcase(key.resource + path, pattern) for pattern in mask.ignored):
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
            if value and all(isinstance(item, str) and _LOG_LINE.search(item) for item in value):
                return "*"
            items = [self._normalize(item, resource, f"{path}[]") for item in value]
            return sorted(items, key=_sort_key) if _UNORDERED.search(path) else items
        if isinstance(value, str):
            return self._normalize_text(value)
        return "*" if mask_volatile(str(value), self._mask.given) == "*" else value

    def _normalize_text(self, text: str) -> str:
        if text not in self._texts:
            normal = _COPIED_TYPE.sub("", _KOPF_RETRIES.sub("*", text))
            normal = self._generated.sub(lambda match: self._renamed[match[0]], normal)
            self._texts[text] = mask_volatile(normal, self._mask.given)
        return self._texts[text]


def _sort_key(item: Any) -> tuple[str, str]:
    return _UNSORTABLE.sub("", repr(item)), repr(item)


def _is_lapsed_condition(path: str, fields: Fields, other: Fields) -> bool:
    """Check for a field of a condition that is False in one run and absent in the other.

    A condition such as Progressing ends as False if it was ever true, and is otherwise never set.
    """
    condition = re.match(r"\.status\.conditions\[\w+\]", path)
    status = f"{condition[0]}.status" if condition else ""
    return {fields.get(status), other.get(status)} == {"False", None}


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
    return key.resource in resources and key.name not in _AUTHORITIES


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
