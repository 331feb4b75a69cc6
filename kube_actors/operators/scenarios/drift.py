"""The scenarios that delete or edit an object which the operator has made. Pure.

Each scenario damages a single object, since an operator that notices one damaged object would
reconcile all the others too.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Any

from kube_actors.api import Object
from kube_actors.operators.judge import DRIFT, Drift, Names, real_work
from kube_actors.operators.plan import OperatorTest, Step
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.record import OUTSIDE_API, OperatorRecord
from kube_actors.operators.scenarios.generation import Scenario

_RESOURCES_MAX = 6
_SPARED = ("customresourcedefinitions", "jobs", "namespaces", *OUTSIDE_API)
"""The resources whose objects the drift scenarios do not damage.

A Job runs only once, and deleting a CRD or a namespace would delete the user's objects too.
"""
_EDITED_MAPS = {("", "configmaps"): ("data",), ("", "services"): ("spec", "selector")}
_SCALED = (("apps", "deployments"), ("apps", "statefulsets"))
_EDITED = "edited"


def drift_scenarios(test: OperatorTest, record: OperatorRecord, names: Names) -> list[Scenario]:
    """Return scenarios that delete or edit one object of each resource the operator creates.

    At most ``_RESOURCES_MAX`` resources are covered. An object with finalizers is not deleted.
    """
    if DRIFT in test.without:
        return []
    made: dict[tuple[str, str], Key] = {}
    for key in _created(record, len(test.steps)):
        made.setdefault(key[:2], key)
    aliases = names.aliases(record.objects, islice(made.values(), _RESOURCES_MAX))
    scenarios = []
    for key, alias in aliases.items():
        obj = record.end[key]
        target = key._replace(name=alias.name)
        # A finalizer may keep it for as long as its owner exists.
        if not obj["metadata"].get("finalizers"):
            scenarios.append(_deletion(test, target))
        if drift := _edit_of(target, obj):
            scenarios.append(_edit(test, drift, obj))
    return scenarios


def _created(record: OperatorRecord, steps: int) -> Iterator[Key]:
    """Yield the objects that the operator created during the steps, and that still exist after."""
    for work in real_work([moment for moment in record.moments if 0 < moment.step <= steps]):
        is_new = work.change is not None and work.change.before is None
        is_spared = work.key.resource in _SPARED or work.key in record.supplied
        if is_new and not is_spared and work.key in record.end:
            yield work.key


def _edit_of(key: Key, obj: Object) -> Drift | None:
    if key[:2] in _SCALED:
        return Drift(key, ("spec", "replicas"), obj["spec"]["replicas"] + 1)
    if key[:2] not in _EDITED_MAPS or obj.get("immutable"):
        return None
    path = _EDITED_MAPS[key[:2]]
    entries = obj
    for name in path:
        entries = entries.get(name) or {}
    return Drift(key, (*path, min(entries)), _EDITED) if entries else None


def _deletion(test: OperatorTest, key: Key) -> Scenario:
    target = _resource(key), key.name, key.namespace or None
    step = Step(f"delete {key.resource}/{key.name}", deleted=target, unsatisfiable=True)
    return Scenario(f"drift-delete:{_resource(key)}", [*test.steps, step], drift=Drift(key))


def _edit(test: OperatorTest, drift: Drift, obj: Object) -> Scenario:
    key = drift.key
    fields: Any = drift.value
    for name in reversed(drift.path):
        fields = {name: fields}
    metadata = {"name": key.name, "namespace": key.namespace}
    patch = {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "metadata": metadata, **fields}
    text = f"set {'.'.join(drift.path)} of {key.resource}/{key.name} to {drift.value}"
    step = Step(text, patched=[patch], unsatisfiable=True)
    return Scenario(f"drift-edit:{_resource(key)}", [*test.steps, step], drift=drift)


def _resource(key: Key) -> str:
    return f"{key.resource}.{key.group}" if key.group else key.resource
