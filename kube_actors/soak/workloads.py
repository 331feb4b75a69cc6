"""Replica counts of workloads, and the pod selectors that faults use to reach them. Pure."""

from collections.abc import Iterator, Mapping
from typing import Final

from kube_actors.api import Object

Objects = Mapping[str, list[Object]]
_KINDS: Final = ("deployments", "statefulsets", "daemonsets", "replicasets", "pods")


def _workloads(objects: Objects) -> Iterator[Object]:
    for obj in (obj for plural in _KINDS for obj in objects.get(plural, ())):
        if not obj["metadata"].get("ownerReferences"):
            yield obj


def replicas(objects: Objects) -> dict[str, tuple[int, int]]:
    """Return the ready and the desired replicas of each workload that has no owner."""
    found = {}
    for obj in _workloads(objects):
        status, meta = obj.get("status", {}), obj["metadata"]
        counts = status.get("readyReplicas", 0), obj["spec"].get("replicas", 1)
        if obj["kind"] == "DaemonSet":
            counts = status.get("numberReady", 0), status.get("desiredNumberScheduled", 0)
        if obj["kind"] == "Pod":
            true = {
                each["type"] for each in status.get("conditions", ()) if each["status"] == "True"
            }
            counts = int("Ready" in true or status.get("phase") == "Succeeded"), 1
        found[f"{obj['kind'].lower()}/{meta['namespace']}/{meta['name']}"] = counts
    return found


def pod_selectors(objects: Objects) -> tuple[str, ...]:
    """Return, for each workload, a target selector with which faults can address its pods."""
    found = []
    for obj in _workloads(objects):
        meta = obj["metadata"]
        if obj["kind"] == "Pod":
            found.append(f"pod/{meta['namespace']}/{meta['name']}")
        elif labels := obj["spec"]["template"]["metadata"].get("labels"):
            text = ",".join(f"{key}={value}" for key, value in labels.items())
            found.append(f"pod/{meta['namespace']}/*[{text}]")
    return tuple(sorted(found))
