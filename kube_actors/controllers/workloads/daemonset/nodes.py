"""DaemonSet node eligibility: where a daemon pod should run and where it may keep running.

A node is eligible when it matches the template's node selector and affinity, and the template
tolerates its taints. The default DaemonSet tolerations cover unreachable, not-ready, pressured and
cordoned nodes. Of the taints, only NoExecute removes a running pod.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, Taint, repelled, taints_of, tolerations_of
from kube_actors.api.selectors import allows, required_terms
from kube_actors.controllers.loop import CachedObject, identity, labels_of
from kube_actors.controllers.objects.pods import PodRecord, pod_record

_TOLERATED = (
    ("node.kubernetes.io/not-ready", "NoExecute"),
    ("node.kubernetes.io/unreachable", "NoExecute"),
    ("node.kubernetes.io/disk-pressure", "NoSchedule"),
    ("node.kubernetes.io/memory-pressure", "NoSchedule"),
    ("node.kubernetes.io/pid-pressure", "NoSchedule"),
    ("node.kubernetes.io/unschedulable", "NoSchedule"),
)
_TOLERATED_BY_THE_HOST = ("node.kubernetes.io/network-unavailable", "NoSchedule")


@frozen
class DaemonNode(CachedObject):
    """A cached Node's labels and taints, which decide its eligibility for a DaemonSet."""

    labels: Mapping[str, str]
    taints: tuple[Taint, ...]


@frozen
class EligibleNodes:
    """Names of the nodes that should get a daemon pod, and of those that may keep one."""

    wanted: frozenset[str]
    kept: frozenset[str]


def daemon_node(obj: Object) -> DaemonNode:
    """Build a Node's cache record with its labels and taints."""
    return DaemonNode(*identity(obj), labels=labels_of(obj), taints=taints_of(obj))


def daemon_pod(obj: Object) -> PodRecord:
    """Build a pod's cache record, taking an unscheduled pod's node from its node affinity."""
    record = pod_record(obj)
    if record.node or not record.owner_uid:
        return record
    affinity = ((obj.get("spec") or {}).get("affinity") or {}).get("nodeAffinity") or {}
    required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or {}
    for term in required.get("nodeSelectorTerms") or ():
        for field in term.get("matchFields") or ():
            if field.get("key") == "metadata.name" and field.get("values"):
                return evolve(record, node=field["values"][0])
    return record


def tolerations(spec: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the template's tolerations plus the default DaemonSet tolerations."""
    everyone = [*_TOLERATED, *([_TOLERATED_BY_THE_HOST] if spec.get("hostNetwork") else [])]
    given = [{"key": key, "operator": "Exists", "effect": effect} for key, effect in everyone]
    return [*(spec.get("tolerations") or ()), *given]


def eligible_nodes(template: Mapping[str, Any], nodes: Sequence[DaemonNode]) -> EligibleNodes:
    """Return the eligible nodes; resource fit is left to the scheduler."""
    spec = template.get("spec") or {}
    selector, terms = spec.get("nodeSelector") or {}, required_terms(spec)
    tolerated = tolerations_of({"tolerations": tolerations(spec)})
    wanted, kept = [], []
    for node in nodes:
        if spec.get("nodeName") not in (None, "", node.name):
            continue
        if not allows(selector, terms, node.labels, node.name):
            continue
        if not repelled(tolerated, node.taints):
            wanted.append(node.name)
        if not repelled(tolerated, (one for one in node.taints if one.effect == "NoExecute")):
            kept.append(node.name)
    return EligibleNodes(frozenset(wanted), frozenset(kept))
