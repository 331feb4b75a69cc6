"""A test reports an operator's pod that a cluster would never start."""

from typing import Any

import anyio
import pytest

from kube_actors.operators import OperatorTest, Program, read_deployment, run_once
from kube_actors.operators.report import describe

CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
MOUNT = {"volumeMounts": [{"name": "data", "mountPath": "/data"}]}
OWN_NAME = {"env": [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}]}
RESTRICTED = {"pod-security.kubernetes.io/enforce": "restricted"}
WEBHOOK = {
    "apiVersion": "admissionregistration.k8s.io/v1",
    "kind": "MutatingWebhookConfiguration",
    "metadata": {"name": "pods"},
    "webhooks": [
        {
            "name": "pods.shop.example",
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
            "clientConfig": {"service": {"name": "shop", "namespace": "shop"}},
            "rules": [
                {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}
                | {"operations": ["CREATE"]}
            ],
        }
    ],
}


def core(kind: str, name: str, labels: Any = None, **spec: Any) -> Any:
    metadata = {"name": name, "labels": labels or {}}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": spec}


SERVICE = core("Service", "shop", selector={"app": "shop"}, ports=[{"port": 443}])


def workload(kind: str = "Deployment", pod: Any = (), container: Any = (), **spec: Any) -> Any:
    containers = [{"name": "operator", "image": "", **dict(container)}]
    template = {"metadata": {"labels": {"app": "shop"}}, "spec": dict(pod, containers=containers)}
    spec |= {"selector": {"matchLabels": {"app": "shop"}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "shop"}, "spec": spec}


def with_volume(**source: Any) -> Any:
    return workload(pod={"volumes": [{"name": "data", **source}]}, container=MOUNT)


async def operator() -> None:
    await anyio.sleep_forever()


def obstacle(*objects: Any) -> str:
    deployment = read_deployment(list(objects), namespace="shop")
    test = OperatorTest(Program(operator), deployment=deployment, without=["idempotent", "alive"])
    violations = run_once(test, 0).symptoms
    assert violations.keys() <= {"goal"}
    return describe(violations["goal"]) if violations else ""


@pytest.mark.parametrize(
    ("objects", "reason"),
    [
        ([with_volume(persistentVolumeClaim={"claimName": "typo"})], "PersistentVolumeClaim typo"),
        ([workload(pod={"priorityClassName": "typo"})], "no PriorityClass with name typo"),
        ([workload(replicas=0)], "replicas: 0"),
        ([workload(), core("ResourceQuota", "none", hard={"pods": "0"})], "exceeded quota"),
        ([workload(), core("ResourceQuota", "cpu", hard={"cpu": "1"})], "must specify cpu"),
        (
            [workload(), core("Namespace", "shop", RESTRICTED), WEBHOOK, SERVICE],
            "violates PodSecurity",
        ),
    ],
)
def test_an_operator_pod_that_could_not_start_gets_a_finding_with_the_reason(
    objects: Any, reason: str
) -> None:
    assert reason in obstacle(*objects)


@pytest.mark.parametrize(
    "objects",
    [
        [workload(pod={"priorityClassName": "system-cluster-critical"}, replicas="${REPLICAS}")],
        [with_volume(ephemeral={"volumeClaimTemplate": {"spec": CLAIM}})],
        [
            with_volume(persistentVolumeClaim={"claimName": "data"}),
            core("PersistentVolumeClaim", "data", **CLAIM),
        ],
        [
            workload(
                "StatefulSet",
                container=MOUNT,
                volumeClaimTemplates=[{"metadata": {"name": "data"}, "spec": CLAIM}],
            )
        ],
        [workload(container=OWN_NAME), core("ResourceQuota", "one", hard={"pods": "1"})],
    ],
)
def test_an_operator_pod_that_could_start_gets_no_finding(objects: Any) -> None:
    assert obstacle(*objects) == ""
