"""Controllers whose requests are rejected: what they report, and what they still get done.

The conditions and events are worded as those of kube-controller-manager 1.34.
"""

from functools import partial
from typing import Any

import anyio
import pytest

from tests.controllers.plane import Plane, plane

pytestmark = pytest.mark.anyio
ADMISSION, DEFINITIONS = "admissionregistration.k8s.io/v1", "customresourcedefinitions"
DENIED = "ValidatingAdmissionPolicy 'p' with binding 'p' denied request: no"
POD = {"containers": [{"name": "a", "image": "a"}]}
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}}
WORKLOAD = {
    "selector": {"matchLabels": {"a": "b"}},
    "template": {"metadata": {"labels": {"a": "b"}}, "spec": POD},
}
GONE = {"namespace": "default", "name": "gone"}


async def make(
    p: Plane, api: str, kind: str, name: str, at: str = "default", **members: Any
) -> None:
    metadata = {"name": name, "namespace": at} if at else {"name": name}
    await p.client.create({"apiVersion": api, "kind": kind, "metadata": metadata, **members})


async def deny(p: Plane, operation: str, *resources: str, unless: str = "false") -> None:
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": [operation]}
    spec = {
        "matchConstraints": {"resourceRules": [rule | {"resources": resources}]},
        "validations": [{"expression": unless, "message": "no"}],
    }
    await make(p, ADMISSION, "ValidatingAdmissionPolicy", "p", "", spec=spec)
    binding = {"policyName": "p", "validationActions": ["Deny"]}
    await make(p, ADMISSION, "ValidatingAdmissionPolicyBinding", "p", "", spec=binding)
    await anyio.sleep(1)


async def names(p: Plane, kind: str, namespace: str = "default") -> list[str]:
    return [each["metadata"]["name"] for each in (await p.client.list(kind, namespace))["items"]]


async def true_conditions(p: Plane, *where: str) -> dict[str, tuple[str, str]]:
    conditions = (await p.client.get(*where))["status"].get("conditions", ())
    return {c["type"]: (c["reason"], c["message"]) for c in conditions if c["status"] == "True"}


async def warnings(p: Plane, reason: str) -> list[str]:
    events = (await p.client.list("events"))["items"]
    return [e["message"] for e in events if (e["type"], e["reason"]) == ("Warning", reason)]


async def define_widgets(p: Plane, namespace: str) -> None:
    """Define a kind, and create one object of it."""
    schema = {"openAPIV3Schema": {"type": "object"}}
    spec = {
        "group": "a.io",
        "scope": "Namespaced",
        "names": {"plural": "widgets", "kind": "Widget"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
    }
    api = "apiextensions.k8s.io/v1"
    await make(p, api, "CustomResourceDefinition", "widgets.a.io", "", spec=spec)
    await anyio.sleep(2)
    await make(p, "a.io/v1", "Widget", "w", namespace)


async def break_conversion(p: Plane) -> None:
    (v1,) = (await p.client.get(DEFINITIONS, "widgets.a.io"))["spec"]["versions"]
    webhook = {"conversionReviewVersions": ["v1"], "clientConfig": {"service": GONE}}
    spec = {
        "conversion": {"strategy": "Webhook", "webhook": webhook},
        "versions": [v1 | {"served": False, "storage": False}, v1 | {"name": "v2"}],
    }
    await p.client.patch(DEFINITIONS, "widgets.a.io", {"spec": spec})
    await anyio.sleep(2)


async def test_a_namespace_reports_each_kind_that_stays_and_loses_the_others() -> None:
    async with plane() as p:
        p.start_controllers(only=("namespace", "serviceaccount"))
        await make(p, "v1", "Namespace", "n", "")
        await deny(p, "DELETE", "pods", "configmaps")
        await make(p, "v1", "Pod", "a", "n", spec=POD)
        await make(p, "v1", "ConfigMap", "a", "n")
        await make(p, "v1", "Secret", "a", "n")
        await p.client.delete("namespaces", "n")
        await anyio.sleep(2)
        ((type_, (reason, message)),) = (await true_conditions(p, "namespaces", "n")).items()
        assert (type_, reason) == ("NamespaceDeletionContentFailure", "ContentDeletionFailed")
        assert message.startswith("Failed to delete all resource types, 2 remaining: configmaps")
        assert message.count(DENIED) == 2
        assert await names(p, "secrets", "n") == []
        await p.client.delete("validatingadmissionpolicybindings", "p")
        await anyio.sleep(7)
        assert "n" not in await names(p, "namespaces", "")


async def test_an_unavailable_api_service_holds_a_namespace_but_not_its_content() -> None:
    async with plane() as p:
        p.start_controllers(only=("namespace",))
        spec = {"group": "a.io", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1}
        api = "apiregistration.k8s.io/v1"
        await make(p, api, "APIService", "v1.a.io", "", spec=spec | {"service": GONE})
        await make(p, "v1", "Namespace", "n", "")
        await make(p, "v1", "Secret", "a", "n")
        await p.client.delete("namespaces", "n")
        await anyio.sleep(2)
        message = (
            "Discovery failed for some groups, 1 failing: unable to retrieve the complete list of "
            "server APIs: a.io/v1: stale GroupVersion discovery: a.io/v1"
        )
        assert await true_conditions(p, "namespaces", "n") == {
            "NamespaceDeletionDiscoveryFailure": ("DiscoveryFailed", message)
        }
        assert await names(p, "secrets", "n") == []
        await p.client.delete("apiservices", "v1.a.io")
        await anyio.sleep(7)
        assert "n" not in await names(p, "namespaces", "")


async def test_a_kind_that_cannot_be_listed_is_reported_and_stops_nothing_else() -> None:
    async with plane() as p:
        only = ("namespace", "crd-naming", "crd-finalizer", "resourcequota")
        p.start_controllers(only=only)
        await make(p, "v1", "Namespace", "n", "")
        await make(p, "v1", "Secret", "a", "n")
        await define_widgets(p, "n")
        await break_conversion(p)
        hard = {"secrets": "5", "count/widgets.a.io": "5"}
        await make(p, "v1", "ResourceQuota", "q", "n", spec={"hard": hard})
        await anyio.sleep(2)
        assert (await p.client.get("quota", "q", "n"))["status"]["used"]["secrets"] == "1"
        await p.client.delete("namespaces", "n")
        await p.client.delete(DEFINITIONS, "widgets.a.io")
        await anyio.sleep(2)
        conditions = await true_conditions(p, "namespaces", "n")
        assert "1 remaining: conversion webhook" in conditions["NamespaceDeletionContentFailure"][1]
        assert await names(p, "secrets", "n") == []
        reason, message = (await true_conditions(p, DEFINITIONS, "widgets.a.io"))["Terminating"]
        assert reason == "InstanceDeletionFailed"
        assert message.startswith("could not list instances: conversion webhook")


async def test_admission_does_not_keep_the_objects_of_a_deleted_definition() -> None:
    async with plane() as p:
        p.start_controllers(only=("crd-naming", "crd-finalizer"))
        await define_widgets(p, "default")
        await deny(p, "DELETE", "widgets")
        await p.client.delete(DEFINITIONS, "widgets.a.io")
        await anyio.sleep(2)
        assert await names(p, DEFINITIONS, "") == []


async def test_a_replicaset_reports_pods_that_it_cannot_delete() -> None:
    async with plane() as p:
        p.start_controllers(only=("replicaset", "serviceaccount"))
        await make(p, "apps/v1", "ReplicaSet", "r", spec=WORKLOAD)
        await deny(p, "DELETE", "pods")
        (pod,) = await p.until(partial(names, p, "pods"))
        await p.client.patch("replicasets", "r", {"spec": {"replicas": 0}})
        message = f'unable to delete pods: pods "{pod}" is forbidden: {DENIED}'
        found = await p.until(partial(true_conditions, p, "replicasets", "r"))
        assert found == {"ReplicaFailure": ("FailedDelete", message)}


@pytest.mark.parametrize("kind", ["ReplicaSet", "StatefulSet", "DaemonSet"])
async def test_a_rejected_status_does_not_keep_pods_from_being_created(kind: str) -> None:
    async with plane() as p:
        p.start_controllers(only=(kind.lower(), "serviceaccount"))
        await make(p, "v1", "Node", "n", "")
        await p.client.patch("nodes", "n", {"spec": {"taints": None}})
        await deny(p, "UPDATE", f"{kind.lower()}s/status")
        await make(p, "apps/v1", kind, "w", spec=WORKLOAD)
        await anyio.sleep(5)
        assert len(await names(p, "pods")) == 1


async def test_a_parallel_statefulset_finishes_the_batch_of_a_rejected_pod() -> None:
    async with plane() as p:
        p.start_controllers(only=("statefulset", "serviceaccount"))
        await deny(p, "CREATE", "pods", unless="object.metadata.name != 's-1'")
        spec = WORKLOAD | {"replicas": 6, "podManagementPolicy": "Parallel"}
        await make(p, "apps/v1", "StatefulSet", "s", spec=spec)
        await anyio.sleep(2)
        assert await names(p, "pods") == ["s-0", "s-2"]


async def test_a_statefulset_reports_a_pod_that_it_cannot_delete() -> None:
    async with plane() as p:
        p.start_controllers(only=("statefulset", "serviceaccount"))
        await make(p, "apps/v1", "StatefulSet", "s", spec=WORKLOAD)
        await deny(p, "DELETE", "pods")
        await p.until(partial(names, p, "pods"))
        await p.client.patch("statefulsets", "s", {"spec": {"replicas": 0}})
        assert await p.until(partial(warnings, p, "FailedDelete")) == [
            f'delete Pod s-0 in StatefulSet s failed error: pods "s-0" is forbidden: {DENIED}'
        ]


@pytest.mark.system
async def test_a_cronjob_keeps_its_schedule_while_its_history_cannot_be_deleted() -> None:
    async with plane() as p:
        p.start_controllers(only=("cronjob", "job", "serviceaccount"))
        await deny(p, "DELETE", "jobs")
        job = {"completions": 0, "template": {"spec": POD | {"restartPolicy": "Never"}}}
        spec = {"schedule": "* * * * *", "successfulJobsHistoryLimit": 0}
        await make(p, "batch/v1", "CronJob", "c", spec=spec | {"jobTemplate": {"spec": job}})
        await anyio.sleep(185 - p.actor.clock.now() % 60)
        assert len(await names(p, "jobs")) == 3
        assert DENIED in (await warnings(p, "FailedDelete"))[0]


async def test_a_statefulset_reports_every_claim_that_keeps_a_pod_from_starting() -> None:
    async with plane() as p:
        p.start_controllers(only=("statefulset", "serviceaccount"))
        await deny(p, "CREATE", "persistentvolumeclaims")
        templates = [{"metadata": {"name": name}, "spec": CLAIM} for name in "vw"]
        spec = WORKLOAD | {"volumeClaimTemplates": templates}
        await make(p, "apps/v1", "StatefulSet", "s", spec=spec)
        await anyio.sleep(2)
        *claims, pod = sorted(await warnings(p, "FailedCreate"))
        assert [each.split()[2] for each in claims] == ["v-s-0", "w-s-0"]
        assert pod.startswith(
            "create Pod s-0 in StatefulSet s failed error: [failed to create PVC v"
        )
        assert await names(p, "pods") == []


@pytest.mark.system
async def test_a_cronjob_follows_its_jobs_while_it_cannot_create_the_next() -> None:
    async with plane() as p:
        p.start_controllers(only=("cronjob",))
        job = {"spec": {"template": {"spec": POD | {"restartPolicy": "Never"}}}}
        await make(
            p, "batch/v1", "CronJob", "c", spec={"schedule": "* * * * *", "jobTemplate": job}
        )
        (first,) = await p.until(partial(names, p, "jobs"), period_s=1)
        await deny(p, "CREATE", "jobs")
        before = (await p.client.get("cronjobs", "c"))["status"]
        await p.until(partial(warnings, p, "FailedCreate"), period_s=1)
        await p.client.delete("jobs", first, propagation="Background")
        await anyio.sleep(2)
        assert len(before.pop("active")) == 1
        assert (await p.client.get("cronjobs", "c"))["status"] == before


async def test_a_node_that_cannot_be_tainted_does_not_hold_up_the_next() -> None:
    async with plane() as p:
        for name, ready in zip("abcd", ("Unknown", "Unknown", "True", "True"), strict=True):
            status = {"conditions": [{"type": "Ready", "status": ready}]}
            await make(p, "v1", "Node", name, "", status=status)
        await deny(p, "UPDATE", "nodes", unless="object.metadata.name != 'a'")
        p.start_controllers(only=("node-eviction",))
        await anyio.sleep(15)
        assert "NoExecute" in str((await p.client.get("nodes", "b"))["spec"])


async def test_one_orphaned_pod_that_cannot_be_updated_does_not_keep_the_others() -> None:
    async with plane() as p:
        p.start_controllers(only=("pod-garbage-collector", "serviceaccount"))
        await deny(p, "UPDATE", "pods/status", unless="object.metadata.name != 'a'")
        for name in "ab":
            await make(p, "v1", "Pod", name, spec=POD | {"nodeName": "gone"})
        await anyio.sleep(90)
        assert await names(p, "pods") == ["a"]


SERVICE = ("v1", "Service", {"selector": {"a": "b"}, "ports": [{"port": 1}]})
VOLUME = {"name": "v", "ephemeral": {"volumeClaimTemplate": {"spec": CLAIM}}}


@pytest.mark.parametrize(
    ("controller", "resource", "made", "reason", "message"),
    [
        (
            "deployment",
            "replicasets",
            ("apps/v1", "Deployment", WORKLOAD),
            "ReplicaSetCreateError",
            'Failed to create new replica set "x-',
        ),
        (
            "endpoints",
            "endpoints",
            SERVICE,
            "FailedToCreateEndpoint",
            "Failed to create endpoint for service default/x: ",
        ),
        (
            "endpointslice",
            "endpointslices",
            SERVICE,
            "FailedToUpdateEndpointSlices",
            "Error updating Endpoint Slices for Service default/x: failed to create EndpointSlice",
        ),
        (
            "ephemeral-volume",
            "persistentvolumeclaims",
            ("v1", "Pod", POD | {"volumes": [VOLUME]}),
            "FailedBinding",
            "ephemeral volume v: create PVC x-v: ",
        ),
    ],
)
async def test_a_rejected_create_is_a_warning_event(
    controller: str, resource: str, made: Any, reason: str, message: str
) -> None:
    async with plane() as p:
        p.start_controllers(only=(controller, "serviceaccount"))
        await deny(p, "CREATE", resource)
        await make(p, made[0], made[1], "x", spec=made[2])
        first, *_ = await p.until(partial(warnings, p, reason))
        assert (first[: len(message)], first[-len(DENIED) :]) == (message, DENIED)
