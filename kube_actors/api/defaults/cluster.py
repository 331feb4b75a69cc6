"""Defaults for storage, configuration, RBAC, extension, flow control and other cluster kinds.

The rules are those of each API group's defaults in Kubernetes.
"""

import base64
from typing import Any

from kube_actors.api.copy_on_write import (
    Edit,
    Tree,
    dropped,
    edited,
    edited_at,
    edited_each,
    filled,
    nonzero,
    replaced,
)
from kube_actors.api.defaults.pods import claim_spec, volume_source

RBAC_GROUP = "rbac.authorization.k8s.io"


def _filling(**defaults: Any) -> Edit:
    return lambda tree: filled(tree, defaults)


def _with_phase(tree: Tree, phase: str) -> Tree:
    return replaced(tree, "status", filled(tree.get("status") or {}, {"phase": phase}))


def secret(tree: Tree) -> Tree:
    """Apply a Secret's defaults: merge ``stringData`` into ``data``, and use the type Opaque."""
    texts = tree.get("stringData")
    if texts is not None:
        encoded = {key: base64.b64encode(text.encode()).decode() for key, text in texts.items()}
        tree = dropped(tree, "stringData")
        tree = {**tree, "data": {**(tree.get("data") or {}), **encoded}} if encoded else tree
    return filled(tree, {"type": "Opaque"})


def namespace(tree: Tree) -> Tree:
    """Label a Namespace with its own name, and default its phase to Active."""
    metadata = tree.get("metadata") or {}
    name = metadata.get("name")
    labels = metadata.get("labels") or {}
    if name and labels.get("kubernetes.io/metadata.name") != name:
        labels = {**labels, "kubernetes.io/metadata.name": name}
        tree = {**tree, "metadata": {**metadata, "labels": labels}}
    return _with_phase(tree, "Active")


def node(tree: Tree) -> Tree:
    """Apply a Node's defaults: ``allocatable`` is its capacity, and the pod CIDR fields agree."""

    def status(each: Tree) -> Tree:
        capacity = each.get("capacity")
        return filled(each, {"allocatable": capacity}) if capacity else each

    return edited(edited(tree, "status", status), "spec", _pod_blocks)


def _pod_blocks(spec: Tree) -> Tree:
    """Sync ``podCIDR`` and ``podCIDRs``; the former wins, because old clients set only that."""
    first, blocks = spec.get("podCIDR"), spec.get("podCIDRs") or []
    if first and blocks[:1] != [first]:
        return {**spec, "podCIDRs": [first]}
    return filled(spec, {"podCIDR": blocks[0]}) if blocks else spec


def _volume_spec(spec: Tree) -> Tree:
    spec = filled(spec, {"persistentVolumeReclaimPolicy": "Retain", "volumeMode": "Filesystem"})
    return volume_source(spec)


def persistent_volume(tree: Tree) -> Tree:
    """Apply a PersistentVolume's defaults.

    These are the reclaim policy Retain, the volume mode Filesystem and the phase Pending.
    """
    return _with_phase(edited(tree, "spec", _volume_spec), "Pending")


def persistent_volume_claim(tree: Tree) -> Tree:
    """Apply a PersistentVolumeClaim's defaults: volume mode Filesystem and phase Pending.

    The default storage class is set later, by admission.
    """
    return _with_phase(edited(tree, "spec", claim_spec), "Pending")


def storage_class(tree: Tree) -> Tree:
    """Default a StorageClass: reclaim policy Delete, binding mode Immediate."""
    return filled(tree, {"reclaimPolicy": "Delete", "volumeBindingMode": "Immediate"})


def csi_driver(tree: Tree) -> Tree:
    """Fill in the unset fields of a CSIDriver's spec, so that validation can require them."""
    fill = _filling(
        attachRequired=True,
        podInfoOnMount=False,
        storageCapacity=False,
        fsGroupPolicy="ReadWriteOnceWithFSType",
        volumeLifecycleModes=["Persistent"],
        requiresRepublish=False,
        seLinuxMount=False,
    )
    return edited(tree, "spec", fill)


def priority_class(tree: Tree) -> Tree:
    """Default a PriorityClass's ``preemptionPolicy`` to PreemptLowerPriority."""
    return filled(tree, {"preemptionPolicy": "PreemptLowerPriority"})


def _limit(tree: Tree) -> Tree:
    if tree.get("type") != "Container":
        return tree
    default = {**tree.get("max", {}), **tree.get("default", {})}
    request = {**tree.get("min", {}), **default, **tree.get("defaultRequest", {})}
    new = {"default": default, "defaultRequest": request}
    wanted = {key: value for key, value in new.items() if value and tree.get(key) != value}
    return {**tree, **wanted} if wanted else tree


def limit_range(tree: Tree) -> Tree:
    """Default the container limits of a LimitRange.

    A missing ``default`` is taken from ``max``, and a missing ``defaultRequest`` from ``default``.
    """
    return edited(tree, "spec", lambda spec: edited_each(spec, "limits", _limit))


def _subject(tree: Tree) -> Tree:
    if tree.get("kind") in {"User", "Group"}:
        return filled(tree, {"apiGroup": RBAC_GROUP})
    return tree


def role_binding(tree: Tree) -> Tree:
    """Default the API group of ``roleRef`` and of User and Group subjects."""
    tree = edited(tree, "roleRef", lambda ref: nonzero(ref, {"apiGroup": RBAC_GROUP}))
    return edited_each(tree, "subjects", _subject)


def _webhook(tree: Tree) -> Tree:
    tree = filled(
        tree,
        {
            "failurePolicy": "Fail",
            "matchPolicy": "Equivalent",
            "namespaceSelector": {},
            "objectSelector": {},
            "timeoutSeconds": 10,
        },
    )
    tree = edited_at(tree, ("clientConfig", "service"), _filling(port=443))
    return edited_each(tree, "rules", _filling(scope="*"))


def _mutating_webhook(tree: Tree) -> Tree:
    return filled(_webhook(tree), {"reinvocationPolicy": "Never"})


def mutating_webhooks(tree: Tree) -> Tree:
    """Default each mutating webhook, including ``reinvocationPolicy: Never``."""
    return edited_each(tree, "webhooks", _mutating_webhook)


def validating_webhooks(tree: Tree) -> Tree:
    """Apply the defaults of a ValidatingWebhookConfiguration's webhooks.

    They include ``failurePolicy: Fail`` and a timeout of ten seconds.
    """
    return edited_each(tree, "webhooks", _webhook)


def _constraints(tree: Tree) -> Tree:
    tree = filled(
        tree, {"matchPolicy": "Equivalent", "namespaceSelector": {}, "objectSelector": {}}
    )
    for rules in ("resourceRules", "excludeResourceRules"):
        tree = edited_each(tree, rules, _filling(scope="*"))
    return tree


def admission_policy(tree: Tree) -> Tree:
    """Apply an admission policy's defaults: ``failurePolicy`` Fail, ``matchPolicy`` Equivalent."""
    tree = edited(tree, "spec", _filling(failurePolicy="Fail"))
    return edited_at(tree, ("spec", "matchConstraints"), _constraints)


def admission_policy_binding(tree: Tree) -> Tree:
    """Default a policy binding's ``matchResources``, if it has any."""
    return edited_at(tree, ("spec", "matchResources"), _constraints)


def definition_spec(spec: Tree) -> Tree:
    """Default a CRD's singular name and list kind, and its conversion strategy to None."""
    names = spec.get("names") or {}
    kind = names.get("kind", "")
    if kind:
        full = filled(names, {"singular": kind.lower(), "listKind": f"{kind}List"})
        spec = replaced(spec, "names", full)
    if spec.get("conversion") is None:
        spec = replaced(spec, "conversion", {"strategy": "None"})
    return edited_at(spec, ("conversion", "webhook", "clientConfig", "service"), _filling(port=443))


def api_service(tree: Tree) -> Tree:
    """Default the port of an APIService's service, if it has one."""
    return edited_at(tree, ("spec", "service"), _filling(port=443))


def flow_schema(tree: Tree) -> Tree:
    """Default a FlowSchema's ``matchingPrecedence`` to 1000."""
    return edited(tree, "spec", lambda spec: nonzero(spec, {"matchingPrecedence": 1000}))


def priority_level_spec(spec: Tree) -> Tree:
    """Default a PriorityLevelConfiguration's shares and queuing parameters."""
    spec = edited(spec, "limited", _filling(nominalConcurrencyShares=30, lendablePercent=0))
    spec = edited(spec, "exempt", _filling(nominalConcurrencyShares=0, lendablePercent=0))
    return edited_at(
        spec,
        ("limited", "limitResponse", "queuing"),
        lambda each: nonzero(each, {"queues": 64, "handSize": 8, "queueLengthLimit": 50}),
    )


def _device_request(tree: Tree) -> Tree:
    def exactly(each: Tree) -> Tree:
        each = edited_each(each, "tolerations", _filling(operator="Equal"))
        each = filled(each, {"allocationMode": "ExactCount"})
        return filled(each, {"count": 1}) if each["allocationMode"] == "ExactCount" else each

    tree = edited(tree, "exactly", exactly)
    return edited_each(tree, "firstAvailable", exactly)


def _claim_devices(spec: Tree) -> Tree:
    return edited(spec, "devices", lambda each: edited_each(each, "requests", _device_request))


def resource_claim(tree: Tree) -> Tree:
    """Apply a ResourceClaim's defaults: a device request without a count asks for one device."""
    return edited(tree, "spec", _claim_devices)


def resource_claim_template(tree: Tree) -> Tree:
    """Default the claim spec in a ResourceClaimTemplate."""
    return edited_at(tree, ("spec", "spec"), _claim_devices)
