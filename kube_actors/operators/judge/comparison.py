"""The ``Mask``: which values differ between any two runs, and so are not compared. Pure.

Values that the cluster assigned are recognized by ``provenance``, and histories by ``histories``.
All other varying values are learned from the fault-free runs. Objects with generated names are
matched by owner and shape.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import pairwise

import attrs
from attrs import Factory, evolve, frozen

from kube_actors.api import Object
from kube_actors.campaign import Exempted
from kube_actors.operators.judge.bookkeeping import incomparable_results
from kube_actors.operators.judge.constants import (
    VaryingLines,
    constant_values,
    is_setting,
    lines_of,
    varying_lines,
)
from kube_actors.operators.judge.copies import Copies, diverged_copies, find_copies
from kube_actors.operators.judge.final_states import Comparison
from kube_actors.operators.judge.names import Names
from kube_actors.operators.judge.passwords import lost_values
from kube_actors.operators.judge.patterns import is_ignored, is_insisted_on
from kube_actors.operators.judge.repeats import Lists
from kube_actors.operators.judge.rollouts import missed_rollouts
from kube_actors.operators.judge.view import RULES, View, is_compared
from kube_actors.operators.record.events import Change, Key, State
from kube_actors.operators.record.fields import COUNT, Difference, Fields, differing
from kube_actors.operators.record.record import OperatorRecord, written

_IDENTITY = re.compile(r"\.metadata\.(uid|creationTimestamp|ownerReferences\[\d+\]\.uid)$")
"""Matches the UIDs and creation times, which differ in every run whatever the operator does."""
_BACK_OFF = 2.1


@frozen
class Mask:
    """The parts of the cluster's state that are ignored when two runs are compared.

    Attributes:
        ignored: The user's patterns, such as ``widgets.status.*``. A pattern that begins with
            ``!`` keeps its fields from being ignored or learned.
        learned: Fields that vary without faults, each an object's alias (its key with ``*`` for
            the generated part of its name) and a field path. A path that ends in ``.*``
            covers a map with generated keys, and ``COUNT`` all such objects that still have an
            owner.
        nameless: Resources whose names are never compared.
        names: The patterns of generated names.
        leaks: Resources that the operator leaves behind without faults.
        leaked: The aliases of the objects that the operator leaves behind. If a resource has such
            aliases, its other objects must go.
        standing: The aliases of objects that the operator creates before the user's first step.
        given: The times and UUIDs in the user's manifests, or in every fault-free run. These values
            do not vary, so they are compared.
        copies: The fields that share a generated value. The value is masked, but the fields must
            agree.
        lists: How the history lists (lists that only grow) outside ``status`` vary without faults.
        reported: Fields, in the form of ``learned``, that are reported to be in a race. No fault
            is blamed for these fields.
        alternatives: Fields, each with the ``repr`` of another final value that a run without
            faults has reached. No fault is blamed for that value, but for any other.
        varying_lines: For each text field in ``learned``, the parts of its text that stay constant,
            if any.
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
    reported: frozenset[str] = attrs.field(default=frozenset(), kw_only=True)
    varying_lines: VaryingLines = attrs.field(factory=dict, kw_only=True, hash=False)
    leaked: frozenset[Key] = attrs.field(default=frozenset(), kw_only=True)
    alternatives: frozenset[tuple[Key, str, str]] = attrs.field(default=frozenset(), kw_only=True)

    def learn(self, one: OperatorRecord, other: OperatorRecord, *more: OperatorRecord) -> "Mask":
        """Return a mask under which these fault-free runs end in the same state."""
        records = (one, other, *more)
        mask = self.learn_volatile(records)
        return mask.hide(mask.variations(records), records)

    def learn_volatile(self, records: Sequence[OperatorRecord]) -> "Mask":
        """Return a mask that also hides the values which are volatile in these runs.

        These are generated names, generated map keys and values, and fields that a timer keeps
        changing.
        """
        mask = evolve(self, names=self.names.learn([record.objects for record in records]))
        mask = mask.hide([field for record in records for field in mask._periodic_fields(record)])
        if len(records) == 1:
            return mask
        mask = evolve(mask, given=mask.given | constant_values(records))
        lists = mask.lists.learn(records, mask.names, mask.given)
        mask = evolve(mask, copies=find_copies(records, mask.names), lists=lists)
        return mask.hide(_generated_keys(mask.variations(records)))

    def learn_standing(self, record: OperatorRecord) -> "Mask":
        """Return a mask that also lists the objects created before the user's first step."""
        aliases = self.names.aliases(record.objects)
        startup_changes = (
            moment.what
            for moment in record.moments
            if moment.step == 0 and isinstance(moment.what, Change)
        )
        created = (aliases[change.key] for change in startup_changes if change.before is None)
        return evolve(self, standing=self.standing.union(created))

    def learn_leaks(self, runs: Sequence[OperatorRecord]) -> "Mask":
        """Return a mask that lets only those objects remain that the fault-free runs have left.

        If the runs leave different objects of a resource, any object of the resource may remain.
        """
        left = [set(self.names.aliases(run.objects, run.remaining).values()) for run in runs]
        leaked = set().union(*left) - self.standing
        varying = {key.resource for key in leaked - leaked.intersection(*left)}
        constant = frozenset(key for key in leaked if key.resource not in varying)
        return evolve(self, leaks=frozenset(key.resource for key in leaked), leaked=constant)

    def may_remain(self, key: Key, state: State) -> bool:
        """Check whether an object may remain after the clean-up, as it does in fault-free runs."""
        if key.resource in self.leaks - {alias.resource for alias in self.leaked}:
            return True
        return self.names.aliases(state, [key])[key] in self.standing | self.leaked

    def hide(
        self, fields: Collection[tuple[Key, str]], records: Sequence[OperatorRecord] = ()
    ) -> "Mask":
        """Return a mask that also ignores ``fields``, given as (object alias, field path).

        The parts of a text on which all ``records`` agree are still compared.
        """
        hidden = [field for field in fields if not is_insisted_on(*field, self.ignored)]
        unlearned = evolve(self, learned=frozenset())
        resources = {key.resource for key, _ in hidden}
        ends = Comparison(unlearned, records, resources).final_states(RULES) if records else []
        lines = dict(self.varying_lines)
        for key, path in hidden:
            texts = [
                lines_of(end[key][0].get(path, "") if len(end[key]) == 1 else "", run.secret_lines)
                for end, run in zip(ends, records, strict=True)
            ]
            field = f"{key} {path}"
            lines[field] = varying_lines(texts, by_word=is_setting(path), known=lines.get(field))
        learned = self.learned.union(f"{key} {path}" for key, path in hidden)
        return evolve(self, learned=learned, varying_lines=lines)

    def with_reported(self, fields: Iterable[tuple[Key, str]]) -> "Mask":
        """Return a mask that marks fields as already reported, so no fault is blamed for them."""
        return evolve(self, reported=self.reported.union(f"{key} {path}" for key, path in fields))

    def with_alternatives(self, values: Iterable[tuple[Key, str, object]]) -> "Mask":
        """Return a mask that lets fields, given as (alias, path, value), end with these values."""
        added = ((key, path, repr(value)) for key, path, value in values)
        return evolve(self, alternatives=self.alternatives.union(added))

    def variations(self, records: Sequence[OperatorRecord]) -> dict[tuple[Key, str], list[str]]:
        """Return the fields whose final values differ between runs, with each run's value or ""."""
        resources = {resource for record in records for resource in written(record)}
        comparison = Comparison(self, records, resources)
        final_states = comparison.final_states(RULES)
        varying = {}
        for key in sorted({key for state in final_states for key in state}):
            if len({len(state[key]) for state in final_states}) > 1:
                varying[key, COUNT] = [str(len(state[key])) for state in final_states]
                continue
            paths = {
                difference.path
                for run in range(1, len(records))
                for difference in comparison.of_alias(key, final_states, run, 0, RULES)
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
        return self.between(OperatorRecord(0, end=state), OperatorRecord(0, end=wanted), resources)

    def between(
        self, record: OperatorRecord, expected: OperatorRecord, resources: Collection[str]
    ) -> list[Difference]:
        """List how ``resources`` differ at the end of two runs, omitting tolerated differences."""
        return Comparison(self, (record, expected), resources).differences(RULES)

    def compare(self, record: OperatorRecord, expected: OperatorRecord) -> list[Difference]:
        """List the ``differences`` between the final states of two runs of one scenario.

        kopf stores a handler's result in the status. If the runs did not call the same handlers,
        because a run saw two changes at once or was restarted, these results are not comparable.
        """
        differences = self.between(record, expected, written(record) | written(expected))
        results = incomparable_results(record, expected, differences)
        differences = [difference for difference in differences if difference not in results]
        fields = {difference[:2] for difference in differences}
        inconsistent = self.inconsistencies(record, expected)
        return differences + [each for each in inconsistent if each[:2] not in fields]

    def inconsistencies(
        self, record: OperatorRecord, expected: OperatorRecord
    ) -> Iterator[Difference]:
        """Yield the errors in a run's masked fields, which the final-state comparison cannot see.

        The errors are unequal copies of a generated value, repeated list entries, emptied values
        and missed rollouts.
        """
        yield from diverged_copies(self.copies, record, expected, self.names, self.ignored)
        yield from self.lists.repeats(
            record, expected, self.names, self.given, self.ignored, self.learned | self.reported
        )
        for difference in lost_values(record, expected, self.names) if self.learned else ():
            is_masked = f"{difference.key} {difference.path}" in self.learned - self.reported
            if is_masked and not is_ignored(*difference[:2], self.ignored):
                yield difference
        for difference in missed_rollouts(record, expected, self.matters):
            is_reported = f"{difference.key} {difference.path}" in self.reported
            if not (is_reported or is_ignored(*difference[:2], self.ignored)):
                yield difference

    def difference(self, state: State, wanted: State, resources: Collection[str]) -> str:
        """Describe the first difference between two final states; "" if there is none."""
        return next(map(str, self.differences(state, wanted, resources)), "")

    def matters(self, change: Change) -> bool:
        """Check whether a change of an object alters any field that is compared between runs."""
        if change.before is None or change.after is None:
            return True
        view = View(self, {change.key: change.after})
        return view.fields(change.key, change.before) != view.fields(change.key, change.after)

    def divergence(
        self,
        record: OperatorRecord,
        fault_free: OperatorRecord,
        differences: Sequence[Difference] = (),
    ) -> Change | None:
        """Find a run's first change that the fault-free run did not make, or made less often.

        With ``differences``, only changes to those fields count.
        """
        resources = written(record) | written(fault_free)
        paths = defaultdict(set)
        for difference in differences:
            paths[difference.key].add(difference.path)

        def effect(view: View, key: Key, obj: Object | None) -> Fields:
            fields = view.fields(key, obj) | {COUNT: 1} if obj else {}
            compared = paths[view.aliases[key]] if differences else fields
            return {path: value for path, value in fields.items() if path in compared}

        def changes(run: OperatorRecord) -> Iterator[tuple[Change, str]]:
            view = View(self, run.objects)
            for change in run.changes:
                if is_compared(change.key, resources):
                    after = effect(view, change.key, change.after)
                    if after != effect(view, change.key, change.before):
                        yield change, repr((view.aliases[change.key], after))

        unmatched = Counter(text for _, text in changes(fault_free))
        for change, text in changes(record):
            unmatched[text] -= 1
            if unmatched[text] < 0:
                return change
        return None

    def _periodic_fields(self, record: OperatorRecord) -> Iterator[tuple[Key, str]]:
        """Yield the fields that were still changing periodically when a test step ended."""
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
            if len(changes) < 3 or is_burst or not is_compared(key, resources):
                continue
            view = view or View(self, record.objects)
            change_times = defaultdict(list)
            for at_s, before, after in changes:
                for path in differing(view.fields(key, before), view.fields(key, after)):
                    change_times[path].append(at_s)
            for path, times_s in change_times.items():
                if _goes_on(times_s, step_ends_s[step]):
                    yield view.aliases[key], path


def _goes_on(times_s: Sequence[float], end_s: float) -> bool:
    """Check whether a field that changed at ``times_s`` is still changing at ``end_s``.

    It is if the changes are periodic, allowing for exponential back-off.
    """
    if len(times_s) < 3:
        return False
    # The factors allow for exponential back-off, but not for a burst and one late write.
    gap_s, previous_gap_s = times_s[-1] - times_s[-2], times_s[-2] - times_s[-3]
    return end_s - times_s[-1] < _BACK_OFF * gap_s and 3 * previous_gap_s > gap_s


def exempted_differences(
    mask: Mask, record: OperatorRecord, expected: OperatorRecord, resources: Collection[str]
) -> Iterator[Exempted]:
    """Yield each difference between two runs that the mask hides, with the reason for hiding it."""
    comparison = Comparison(mask, (record, expected), resources)
    remaining = {
        f"{key} {path}" for key, path, *_ in comparison.differences(()) if not _IDENTITY.match(path)
    }
    for count, rule in enumerate(RULES, 1):
        if not remaining:
            return
        visible = {f"{key} {path}" for key, path, *_ in comparison.differences(RULES[:count])}
        yield from (Exempted(rule, field) for field in sorted(remaining - visible))
        remaining = visible


def is_checked(mask: Mask, change: Change, objects: State) -> bool:
    """Check whether a change of an object alters any field that the mask does not hide."""
    alias = mask.names.aliases(objects, [change.key])[change.key]
    return f"{alias} {COUNT}" not in mask.learned | mask.reported and mask.matters(change)


def _generated_keys(variations: Mapping[tuple[Key, str], list[str]]) -> list[tuple[Key, str]]:
    """Find the map fields with generated keys: every run has a key that no other run has."""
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
