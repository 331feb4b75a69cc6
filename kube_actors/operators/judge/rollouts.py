"""Finds the rollouts of workloads in a run. Pure.

Comparing final states often misses a rollout, since the time or checksum that triggers it is
masked.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from kube_actors.api import Object
from kube_actors.operators.record.events import Change, Key, Moment
from kube_actors.operators.record.fields import Difference, Fields, Renewed, differing, fields_of
from kube_actors.operators.record.record import OperatorRecord

_WORKLOADS = {("apps", name) for name in ("deployments", "statefulsets", "daemonsets")}
_CONFIGS = {("", "configmaps"), ("", "secrets")}


class Rollout(NamedTuple):
    """An update of a workload's pod template; ``difference`` is the first changed field."""

    at_s: float
    change: Change
    difference: Difference


def rollouts(moments: Sequence[Moment]) -> Iterator[Rollout]:
    """Yield the workload rollouts in a sequence of recorded events."""
    for at_s, _, change in moments:
        if not (isinstance(change, Change) and change.key[:2] in _WORKLOADS):
            continue
        old, new = (_template(obj) for obj in (change.before, change.after))
        if old and new and (paths := differing(old, new)):
            path = paths[0]
            yield Rollout(at_s, change, Difference(change.key, path, new.get(path), old.get(path)))


def _template(workload: Object | None) -> Fields:
    template = (workload or {}).get("spec", {}).get("template")
    return dict(fields_of({"spec": {"template": template}})) if template else {}


def missed_rollouts(
    record: OperatorRecord, expected: OperatorRecord, matters: Callable[[Change], bool]
) -> Iterator[Difference]:
    """Yield the workloads that got new configuration but no rollout, although ``expected`` has one.

    ``matters`` says whether a change alters a field that is compared between runs. Rollouts that do
    so are left to the final-state check.
    """
    usual = [each for each in rollouts(expected.moments) if each.change.key in record.end]
    for key, (_, last, (_, path, *_)) in {each.change.key: each for each in usual}.items():
        actual = [each.change for each in rollouts(record.moments) if each.change.key == key]
        if len(actual) >= sum(each.change.key == key for each in usual) or matters(last):
            continue
        actual += (each for each in record.changes if each.key == key and not each.before)
        started = max((change.revision for change in actual), default=0)
        updates = _config_updates(record)
        for config, revision in _config_updates(expected).items():
            if revision < last.revision and updates.get(config, 0) > started:
                yield Difference(key, path, _template(record.end[key]).get(path), Renewed(config))
                break


def _config_updates(record: OperatorRecord) -> dict[Key, int]:
    """Return the revision at which the data of each ConfigMap and Secret last changed."""
    return {
        change.key: change.revision
        for change in record.changes
        if change.key[:2] in _CONFIGS and change.before and change.after
        if change.before.get("data") != change.after.get("data")
    }
