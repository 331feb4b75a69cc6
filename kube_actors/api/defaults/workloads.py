"""Defaults for the workload kinds: apps, batch and autoscaling.

The rules are those of ``pkg/apis/apps/v1``, ``batch/v1`` and ``autoscaling`` (defaults).
"""

from typing import Any

from kube_actors.api.copy_on_write import (
    Tree,
    edited,
    edited_at,
    edited_each,
    filled,
    nonzero,
    replaced,
)
from kube_actors.api.defaults.cluster import persistent_volume_claim
from kube_actors.api.defaults.pods import template

_INT32_MAX = 2147483647


def with_template(spec: Tree) -> Tree:
    """Apply the pod template defaults to the ``template`` of a workload spec or a PodTemplate."""
    return edited(spec, "template", template)


def _rolling(strategy: Tree, rolling: dict[str, Any]) -> Tree:
    strategy = filled(strategy, {"type": "RollingUpdate"})
    if strategy["type"] != "RollingUpdate":
        return strategy
    return replaced(strategy, "rollingUpdate", filled(strategy.get("rollingUpdate") or {}, rolling))


def deployment_spec(spec: Tree) -> Tree:
    """Apply a Deployment's defaults.

    They include one replica, a rolling update with 25% ``maxSurge`` and ``maxUnavailable``, and a
    progress deadline of 600 seconds.
    """
    spec = filled(spec, {"replicas": 1, "revisionHistoryLimit": 10, "progressDeadlineSeconds": 600})
    rolling = {"maxUnavailable": "25%", "maxSurge": "25%"}
    strategy = _rolling(spec.get("strategy") or {}, rolling)
    return with_template(replaced(spec, "strategy", strategy))


def replica_set(tree: Tree) -> Tree:
    """Apply a ReplicaSet's defaults: one replica, and the defaults of its pod template."""
    return edited(tree, "spec", lambda spec: with_template(filled(spec, {"replicas": 1})))


def daemon_set_spec(spec: Tree) -> Tree:
    """Apply a DaemonSet's defaults, which include rolling updates of one pod at a time."""
    spec = filled(spec, {"revisionHistoryLimit": 10})
    rolling = {"maxUnavailable": 1, "maxSurge": 0}
    strategy = _rolling(spec.get("updateStrategy") or {}, rolling)
    return with_template(replaced(spec, "updateStrategy", strategy))


def _claim_template(tree: Tree) -> Tree:
    if (tree.get("apiVersion"), tree.get("kind")) != ("v1", "PersistentVolumeClaim"):
        tree = {**tree, "apiVersion": "v1", "kind": "PersistentVolumeClaim"}
    return persistent_volume_claim(tree)


def stateful_set_spec(spec: Tree) -> Tree:
    """Apply a StatefulSet's defaults.

    They include OrderedReady pod management, rolling updates, and retaining its
    PersistentVolumeClaims.
    """
    spec = filled(
        spec,
        {"podManagementPolicy": "OrderedReady", "replicas": 1, "revisionHistoryLimit": 10},
    )
    strategy = spec.get("updateStrategy") or {}
    if not strategy.get("type"):
        strategy = {"rollingUpdate": {}, **strategy, "type": "RollingUpdate"}
    if strategy["type"] == "RollingUpdate":
        strategy = edited(strategy, "rollingUpdate", lambda each: filled(each, {"partition": 0}))
    kept = filled(
        spec.get("persistentVolumeClaimRetentionPolicy") or {},
        {"whenDeleted": "Retain", "whenScaled": "Retain"},
    )
    spec = replaced(spec, "updateStrategy", strategy)
    spec = replaced(spec, "persistentVolumeClaimRetentionPolicy", kept)
    return with_template(edited_each(spec, "volumeClaimTemplates", _claim_template))


def _labels_from_template(tree: Tree) -> Tree:
    found = (tree.get("spec") or {}).get("template") or {}
    labels = (found.get("metadata") or {}).get("labels")
    metadata = tree.get("metadata") or {}
    if not labels or metadata.get("labels"):
        return tree
    return {**tree, "metadata": {**metadata, "labels": labels}}


def replication_controller(tree: Tree) -> Tree:
    """Default a ReplicationController's selector and labels to its template's labels."""
    tree = _labels_from_template(tree)

    def spec_of(spec: Tree) -> Tree:
        labels = ((spec.get("template") or {}).get("metadata") or {}).get("labels")
        if labels and not spec.get("selector"):
            spec = {**spec, "selector": labels}
        return with_template(filled(spec, {"replicas": 1}))

    return edited(tree, "spec", spec_of)


def _failure_rule(rule: Tree) -> Tree:
    return edited_each(rule, "onPodConditions", lambda each: nonzero(each, {"status": "True"}))


def _job_spec(spec: Tree) -> Tree:
    if "completions" not in spec and "parallelism" not in spec:
        spec = {**spec, "completions": 1, "parallelism": 1}
    limit = _INT32_MAX if "backoffLimitPerIndex" in spec else 6
    recreated = "Failed" if "podFailurePolicy" in spec else "TerminatingOrFailed"
    spec = filled(
        spec,
        {
            "parallelism": 1,
            "backoffLimit": limit,
            "completionMode": "NonIndexed",
            "suspend": False,
            "podReplacementPolicy": recreated,
            "manualSelector": False,
        },
    )
    return _within_job(spec)


def _within_job(spec: Tree) -> Tree:
    """Default the nested parts of a Job spec, which a CronJob's job template also gets."""
    spec = edited(
        spec, "podFailurePolicy", lambda policy: edited_each(policy, "rules", _failure_rule)
    )
    return with_template(spec)


def job(tree: Tree) -> Tree:
    """Apply a Job's defaults, which include one completion and a ``backoffLimit`` of six.

    With ``backoffLimitPerIndex``, the overall number of retries is unlimited by default.
    """
    return edited(_labels_from_template(tree), "spec", _job_spec)


def cron_job_spec(spec: Tree) -> Tree:
    """Apply a CronJob's defaults.

    Concurrent runs are allowed, and the history keeps three successful Jobs and one failed Job.
    """
    spec = filled(
        spec,
        {
            "concurrencyPolicy": "Allow",
            "suspend": False,
            "successfulJobsHistoryLimit": 3,
            "failedJobsHistoryLimit": 1,
        },
    )
    return edited_at(spec, ("jobTemplate", "spec"), _within_job)


_CPU_METRIC = {
    "type": "Resource",
    "resource": {
        "name": "cpu",
        "target": {"type": "Utilization", "averageUtilization": 80},
    },
}
_SCALE_UP = {
    "stabilizationWindowSeconds": 0,
    "selectPolicy": "Max",
    "policies": [
        {"type": "Pods", "value": 4, "periodSeconds": 15},
        {"type": "Percent", "value": 100, "periodSeconds": 15},
    ],
}
TEMPLATE_GENERATION = "deprecated.daemonset.template.generation"
_SCALE_DOWN = {
    "selectPolicy": "Max",
    "policies": [{"type": "Percent", "value": 100, "periodSeconds": 15}],
}


def _behavior(tree: Tree) -> Tree:
    tree = replaced(tree, "scaleUp", filled(tree.get("scaleUp") or {}, _SCALE_UP))
    return replaced(tree, "scaleDown", filled(tree.get("scaleDown") or {}, _SCALE_DOWN))


def autoscaler_spec(spec: Tree) -> Tree:
    """Apply the defaults of an autoscaling/v2 HorizontalPodAutoscaler.

    Without metrics, it targets 80% CPU utilization. Scaling policies are filled in only if it has a
    ``behavior``.
    """
    spec = filled(spec, {"minReplicas": 1})
    if not spec.get("metrics"):
        spec = {**spec, "metrics": [_CPU_METRIC]}
    return edited(spec, "behavior", _behavior)


def daemon_set(tree: Tree) -> Tree:
    """Default a DaemonSet. Its creator owns the annotation whose value the API server then sets."""
    metadata = tree.get("metadata") or {}
    annotations = filled(metadata.get("annotations") or {}, {TEMPLATE_GENERATION: "0"})
    tree = replaced(tree, "metadata", replaced(metadata, "annotations", annotations))
    return edited(tree, "spec", daemon_set_spec)


def autoscaler_v1(tree: Tree) -> Tree:
    """Default the ``minReplicas`` of an autoscaling/v1 HorizontalPodAutoscaler to 1."""
    return edited(tree, "spec", lambda spec: filled(spec, {"minReplicas": 1}))
