"""Decides whether the manifests are to blame for a missing Secret or ConfigMap. Pure."""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from kube_actors.api import BUILTIN, Object
from kube_actors.chaos.judge.findings import MissingObject, RunFinding, Unstartable
from kube_actors.chaos.plan import Plan, input_objects, name_of
from kube_actors.chaos.record import HookFails, Record
from kube_actors.node.env import Reference
from kube_actors.node.pods import missing_references

_WRITING_ROLES: Final = ("cluster-admin", "admin", "edit")


def find_unprovided(plan: Plan, record: Record) -> Unstartable | None:
    """Return a pod that waits for an object, unless the manifests are to blame for any such wait.

    They are not if they permit a simulated hook or controller to write such an object, or if one of
    their custom resources names it, as a Certificate does.
    """
    stored = _stored(record)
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
    if not all(_may_be_provided(reference, plan, record) for _, _, reference in waits):
        return None
    return Unstartable(waits[0][0], "not provided", waits[0][1])


def judge_cron_jobs(plan: Plan, record: Record) -> Iterator[RunFinding]:
    """Yield a finding for each CronJob whose pods would wait for an object that nothing creates."""
    for job in record.objects.get("cronjobs", ()):
        if job["apiVersion"] != "batch/v1" or job["spec"].get("suspend"):
            continue
        spec = job["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        missing = missing_references({"metadata": job["metadata"], "spec": spec}, _stored(record))
        for message, reference in missing.items():
            if not _may_be_provided(reference, plan, record):
                yield RunFinding("start", name_of(job), 0, MissingObject(message))
                break


def _stored(record: Record) -> list[Object]:
    return [*record.objects.get("configmaps", ()), *record.objects.get("secrets", ())]


def _may_be_provided(reference: Reference, plan: Plan, record: Record) -> bool:
    inputs, exists = input_objects(plan), _is_among(reference, _stored(record))
    if not exists and _is_among(reference, inputs):
        return False  # The manifests create it too late, or delete it.
    verbs = {"*", "update", "patch"} if exists else {"*", "create"}
    if any(_permits(obj, verbs, f"{reference.kind.lower()}s") for obj in inputs):
        has_idle_hooks = not plan.real_time and any(chart.hooks for chart in plan.charts)
        return bool(record.scripted) or plan.scripts_real_pods or has_idle_hooks
    return not exists and any(_names(obj, reference.name) for obj in filter(_is_custom, inputs))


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
