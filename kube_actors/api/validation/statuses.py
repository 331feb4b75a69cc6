"""Validation of status updates: consistent counts and valid addresses."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.cluster import node
from kube_actors.api.validation.numbers import (
    each_at,
    named,
    none_negative,
    one_of,
    quantity,
    repeated,
    required,
    unchanged,
    unique_items,
)

_OF_ALL_REPLICAS = (
    "fullyLabeledReplicas",
    "currentReplicas",
    "updatedReplicas",
    "readyReplicas",
    "availableReplicas",
)


def counts(new: Tree, old: Tree) -> Causes:
    """Check that status counters are not negative and that collisionCount never decreases."""
    status = new["status"]
    yield from none_negative(
        status, tuple(key for key in status if type(status[key]) is int), "status"
    )
    if "collisionCount" in (before := old.get("status") or {}):
        found = status.get("collisionCount", 0)
        if found < before["collisionCount"]:
            yield Cause.invalid("status.collisionCount", found, "cannot be decremented")


def replicas(new: Tree, old: Tree) -> Causes:
    """Validate the replica counts in a workload's status update.

    No count may exceed ``replicas``, and ``availableReplicas`` may not exceed ``readyReplicas``.
    """
    yield from counts(new, old)
    status = new["status"]
    for key in _OF_ALL_REPLICAS:
        if key in status and status[key] > status.get("replicas", 0):
            yield Cause.invalid(
                f"status.{key}", status[key], "cannot be greater than status.replicas"
            )
    available = status.get("availableReplicas", 0)
    if available > status.get("readyReplicas", 0):
        bound = "status.readyReplicas" if new["kind"] == "StatefulSet" else "readyReplicas"
        yield Cause.invalid(
            "status.availableReplicas", available, f"cannot be greater than {bound}"
        )


def autoscaler(new: Tree, old: Tree) -> Causes:
    """Check that an HPA's status replica counts are not negative.

    Source: Kubernetes' ``ValidateHorizontalPodAutoscalerStatusUpdate``.
    """
    return none_negative(new["status"], ("currentReplicas", "desiredReplicas"), "status")


def disruption_budget(new: Tree, old: Tree) -> Causes:
    """Validate a PodDisruptionBudget's status conditions and counters.

    Source: Kubernetes' ``ValidatePodDisruptionBudgetStatusUpdate``.
    """
    status = new["status"]
    yield from standard_conditions(status)
    counted = ("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods")
    yield from none_negative(status, counted, "status")


def standard_conditions(status: Tree) -> Causes:
    """Validate the conditions of a status that are of the type ``metav1.Condition``."""
    yield from unique_items(status.get("conditions"), "status.conditions", "type")
    for condition, here in each_at(status, "conditions", "status"):
        yield from required(condition, ("type",), here, "is required")
        yield from named(condition["type"] or None, f"{here}.type", names.qualified_name)
        yield from one_of(condition, "status", here, ("False", "True", "Unknown"), required=True)
        yield from required(condition, ("lastTransitionTime", "reason"), here)


def migration(new: Tree, old: Tree) -> Causes:
    """Validate a StorageVersionMigration status; Succeeded and Failed are exclusive and final.

    Source: Kubernetes' ``ValidateStorageVersionMigrationStatusUpdate``.
    """
    status, before = new.get("status") or {}, old.get("status") or {}
    yield from standard_conditions(status)
    if began := before.get("resourceVersion"):
        yield from unchanged(status.get("resourceVersion", ""), began, "status.resourceVersion")
    holds, held = (
        {c["type"] for c in each.get("conditions") or () if c["status"] == "True"}
        for each in (status, before)
    )
    faults = []
    if {"Succeeded", "Failed"} <= holds:
        faults.append("Both success and failed conditions cannot be true at the same time")
    for end, word in (("Succeeded", "success"), ("Failed", "failed")):
        if {end, "Running"} <= holds:
            faults.append(f"Running condition cannot be true when {word} condition is true")
        if end in held - holds:
            faults.append(f"{word.title()} condition cannot be set to false once it is true")
    for fault in faults:
        yield Cause.invalid("status.conditions", status.get("conditions"), fault)


def load_balancer(new: Tree, old: Tree) -> Causes:
    """Check the ``status.loadBalancer`` of a Service or an Ingress."""
    balancer, path = new["status"]["loadBalancer"], "status.loadBalancer"
    if balancer and new["spec"].get("type", "LoadBalancer") != "LoadBalancer":
        yield Cause.forbidden(
            f"{path}.ingress", "may only be used when `spec.type` is 'LoadBalancer'"
        )
        return
    for ingress, here in each_at(balancer, "ingress", path):
        yield from named(ingress.get("ip"), f"{here}.ip", names.ip_address)
        yield from named(ingress.get("hostname"), f"{here}.hostname", names.dns1123_subdomain)
        if "hostname" in ingress and not names.ip_address(ingress["hostname"]):
            detail = "must be a DNS name, not an IP address"
            yield Cause.invalid(f"{here}.hostname", ingress["hostname"], detail)
        if "ipMode" in ingress and "ip" not in ingress:
            yield Cause.forbidden(f"{here}.ipMode", "may not be specified when `ip` is not set")
        else:
            yield from one_of(ingress, "ipMode", here, ("Proxy", "VIP"))


def namespace(new: Tree, old: Tree) -> Causes:
    """Check that a Namespace's phase is Terminating if it is being deleted, else Active.

    Source: Kubernetes' ``ValidateNamespaceStatusUpdate``.
    """
    deleted = "deletionTimestamp" in new["metadata"]
    wanted, why = ("Terminating", "not empty") if deleted else ("Active", "empty")
    if new["status"]["phase"] != wanted:
        detail = f"may only be '{wanted}' if `deletionTimestamp` is {why}"
        yield Cause.invalid("status.Phase", new["status"]["phase"], detail)


def machine(new: Tree, old: Tree) -> Causes:
    """Validate a Node's status: resources, addresses and declared features."""
    yield from node({"status": new["status"]})
    addresses = new["status"].get("addresses") or []
    for index in repeated((each["type"], each["address"]) for each in addresses):
        yield Cause.duplicate(f"status.addresses[{index}]", addresses[index])


def claim(new: Tree, old: Tree) -> Causes:
    """Check that the quantities in a PersistentVolumeClaim's status are not negative."""
    for key in ("capacity", "allocatedResources"):
        for name, amount in (new["status"].get(key) or {}).items():
            yield from quantity(amount, f"status.{key}[{name}]")
