"""Finds a missing Secret or ConfigMap that software which did not run may have provided. Pure."""

from collections.abc import Sequence
from typing import Any, Final

from kube_actors.api import BUILTIN, Object
from kube_actors.chaos.judge.findings import Unstartable
from kube_actors.chaos.plan import Plan, input_objects
from kube_actors.chaos.record import HookFails, Record
from kube_actors.node.env import Reference
from kube_actors.node.pods import missing_references

_WRITING_ROLES: Final = ("cluster-admin", "admin", "edit")


def find_unprovided(plan: Plan, record: Record) -> Unstartable | None:
    """Return a pod that waits for an object, unless the manifests are to blame for any such wait.

    They are not if they permit a simulated hook or controller to write such an object, or if one of
    their custom resources names it, as a Certificate does.
    """
    stored = [*record.objects.get("configmaps", ()), *record.objects.get("secrets", ())]
    problem = record.stop and record.stop.problem
    of_hook = problem.pods if isinstance(problem, HookFails) else ()
    waits = [
        (pod["metadata"]["name"], message, reference)
        for pod in (*of_hook, *record.objects.get("pods", ()))
        if pod["status"].get("phase") == "Pending"
        for message, reference in missing_references(pod, stored).items()
    ]
    if not waits:
        return None
    inputs = input_objects(plan)
    has_idle_hooks = not plan.real_time and any(chart.hooks for chart in plan.charts)
    is_simulated = bool(record.scripted) or plan.scripts_real_pods or has_idle_hooks

    def may_be_provided(reference: Reference) -> bool:
        exists = _is_among(reference, stored)
        if not exists and _is_among(reference, inputs):
            return False  # The manifests create it too late, or delete it.
        verbs = {"*", "update", "patch"} if exists else {"*", "create"}
        if any(_permits(obj, verbs, f"{reference.kind.lower()}s") for obj in inputs):
            return is_simulated
        return not exists and any(_names(obj, reference.name) for obj in filter(_is_custom, inputs))

    if not all(may_be_provided(reference) for _, _, reference in waits):
        return None
    return Unstartable(waits[0][0], "not provided", waits[0][1])


def _is_among(reference: Reference, objects: Sequence[Object]) -> bool:
    names = ((obj.get("kind"), (obj.get("metadata") or {}).get("name")) for obj in objects)
    return (reference.kind, reference.name) in names


def _permits(obj: Object, verbs: set[str], plural: str) -> bool:
    """Check whether an object is a role or a binding that permits one of the ``verbs``."""
    if obj.get("kind") not in ("Role", "ClusterRole"):
        return (obj.get("roleRef") or {}).get("name") in _WRITING_ROLES
    return any(
        verbs.intersection(rule.get("verbs") or ())
        and {"*", ""}.intersection(rule.get("apiGroups") or ())
        and {"*", plural}.intersection(rule.get("resources") or ())
        for rule in obj.get("rules") or ()
    )


def _is_custom(obj: Object) -> bool:
    return str(obj.get("apiVersion")).rpartition("/")[0] not in {k.group for k in BUILTIN.all()}


def _names(value: Any, name: str) -> bool:
    """Check whether a custom resource has the name, or the stem from which it is derived."""
    if isinstance(value, dict):
        own = (value.get("metadata") or {}).get("name") if "apiVersion" in value else None
        return f"{name}-".startswith(f"{own}-") or _names(list(value.values()), name)
    return any(_names(each, name) for each in value) if isinstance(value, list) else value == name
