"""Validation of cluster-level kinds: Namespaces, Nodes, PriorityClasses, Leases and Events."""

import re

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.metadata import known_finalizer, labels
from kube_actors.api.validation.numbers import (
    named,
    not_negative,
    one_of,
    quantity,
    repeated,
    unchanged,
)
from kube_actors.api.validation.pods.resources import resources
from kube_actors.api.validation.pods.scheduling import taints, tolerations

_USER_PRIORITY_MAX = 1000000000
_SYSTEM_PRIORITIES = {
    "system-node-critical": 2000001000,
    "system-cluster-critical": 2000000000,
}
_FEATURE_NAME = re.compile(r"[A-Z][a-zA-Z0-9]*(/[a-zA-Z][a-zA-Z0-9]*)*")
_TOLERATED = ("key", "operator", "value", "effect")


def namespace(obj: Tree) -> Causes:
    """Validate a Namespace (``ValidateNamespace``): spec finalizers must be qualified names."""
    for finalizer in (obj.get("spec") or {}).get("finalizers") or ():
        yield from named(finalizer, "spec.finalizers", names.qualified_name)
        yield from known_finalizer(finalizer, "spec.finalizers")


def node(obj: Tree) -> Causes:
    """Validate a Node (``ValidateNode``): taints, pod CIDRs, resources and declared features."""
    spec = obj.get("spec") or {}
    if "taints" in spec:
        # Taints were once an annotation, and Kubernetes still reports them under metadata.
        yield from taints(spec["taints"], "metadata.taints")
    for index, block in enumerate(spec.get("podCIDRs") or ()):
        yield from named(block, f"spec.podCIDRs[{index}]", names.cidr)
    blocks = spec.get("podCIDRs") or []
    if len({":" in block for block in blocks}) < len(blocks):
        detail = "may specify no more than one CIDR for each IP family"
        yield Cause.invalid("spec.podCIDRs", blocks, detail)
    status = obj.get("status") or {}
    for side in ("capacity", "allocatable"):
        for name, amount in (status.get(side) or {}).items():
            yield from quantity(amount, f"status.{side}.{name}")
    features = status.get("declaredFeatures") or []
    for index, name in enumerate(features):
        here = f"status.declaredFeatures[{index}]"
        if not _FEATURE_NAME.fullmatch(name):
            yield Cause.invalid(here, name, "must look like MyFeature or MyFeature/mySubFeature")
        if index and name <= features[index - 1]:
            yield Cause.invalid(here, name, "list must be sorted alphabetically, without repeats")


def node_update(new: Tree, old: Tree) -> Causes:
    """Validate a Node update: pod CIDRs and the provider ID cannot change once set.

    Source: Kubernetes' ``ValidateNodeUpdate``.
    """
    spec, before = new.get("spec") or {}, old.get("spec") or {}
    was, now = before.get("podCIDRs") or [], spec.get("podCIDRs") or []
    if was and was != now:
        detail = 'node updates may not change podCIDR except from "" to valid'
        yield Cause.forbidden("spec.podCIDRs", detail)
    if before.get("providerID") and before["providerID"] != spec.get("providerID"):
        change = "modified" if spec.get("providerID") else "cleared"
        yield Cause.invalid("spec.providerID", None, f"field cannot be {change} once set")
    if spec.get("externalID") != before.get("externalID"):
        yield Cause.forbidden("spec.externalID", "may not be updated")


def priority_class(obj: Tree) -> Causes:
    """Validate a PriorityClass; ``system-`` names and very high values are reserved.

    Source: Kubernetes' ``ValidatePriorityClass``.
    """
    name = (obj.get("metadata") or {}).get("name") or ""
    value = obj.get("value", 0)
    if name.startswith("system-"):
        if _SYSTEM_PRIORITIES.get(name) != value:
            detail = (
                "priority class names with 'system-' prefix are reserved for system use only. "
                "error: "
            )
            known = name in _SYSTEM_PRIORITIES
            why = f"value of {name} PriorityClass must be {_SYSTEM_PRIORITIES.get(name)}"
            why = why if known else f"{name} is not a known system priority class"
            yield Cause.forbidden("metadata.name", detail + why)
    elif value > _USER_PRIORITY_MAX:
        detail = f"maximum allowed value of a user defined priority is {_USER_PRIORITY_MAX}"
        yield Cause.forbidden("value", detail)
    yield from one_of(obj, "preemptionPolicy", "", ("PreemptLowerPriority", "Never"), required=True)


def priority_class_update(new: Tree, old: Tree) -> Causes:
    """Validate a PriorityClass update: the value and preemption policy are immutable.

    Source: Kubernetes' ``ValidatePriorityClassUpdate``.
    """
    if new.get("value", 0) != old.get("value", 0):
        yield Cause.forbidden("value", "may not be changed in an update.")
    policy = new.get("preemptionPolicy")
    yield from unchanged(policy, old.get("preemptionPolicy"), "preemptionPolicy")


def lease(obj: Tree) -> Causes:
    """Validate a Lease: the duration must be positive; an empty holder is allowed.

    Source: Kubernetes' ``ValidateLease``.
    """
    spec = obj.get("spec") or {}
    duration = spec.get("leaseDurationSeconds")
    if duration is not None and duration <= 0:
        yield Cause.invalid("spec.leaseDurationSeconds", duration, "must be greater than 0")
    yield from not_negative(spec, "leaseTransitions", "spec")


def runtime_class(obj: Tree) -> Causes:
    """Validate a RuntimeClass: its handler (a DNS label), overhead and scheduling.

    Source: Kubernetes' ``ValidateRuntimeClass``.
    """
    yield from named(obj.get("handler"), "handler", names.dns1123_label, required=True)
    yield from resources({"limits": (obj.get("overhead") or {}).get("podFixed")}, "overhead")
    scheduling = obj.get("scheduling") or {}
    yield from labels(scheduling.get("nodeSelector") or {}, "scheduling.nodeSelector")
    tolerated = scheduling.get("tolerations") or []
    yield from tolerations(tolerated, "scheduling.tolerations")
    for index in repeated(tuple(each.get(key) for key in _TOLERATED) for each in tolerated):
        yield Cause.duplicate(f"scheduling.tolerations[{index}]", tolerated[index])


def binding(obj: Tree) -> Causes:
    """Validate a Binding, whose target must be a Node with a name."""
    target = obj.get("target") or {}
    yield from one_of(target, "kind", "target", ("Node", "<empty>"))
    if not target.get("name"):
        yield Cause.required("target.name")
