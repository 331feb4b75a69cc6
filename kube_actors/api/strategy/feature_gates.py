"""Drops the fields of feature gates that are off.

As in kube-apiserver, this happens after mutating admission and before validation, so any value of
such a field is accepted. An update keeps a gate's fields if the stored object has one of them.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache, partial
from typing import Any, Final

from kube_actors.api.copy_on_write import (
    Edit,
    Tree,
    dropped,
    edited_at,
    edited_each,
    filled,
    replaced,
)
from kube_actors.api.data import definitions
from kube_actors.api.kinds import Kind, Object

_Path = tuple[str, ...]
"""Field names from the root of an object. Lists and maps on the way are a step named ``*``."""

_FIELDS: Final = {
    "APIServerWebhookAuthenticationToken": "authentication.TokenRequestSpec.attestations",
    "AtomicWriteVolumeUserFields": """
        core.ClusterTrustBundleProjection.user core.ConfigMapVolumeSource.defaultUser
        core.DownwardAPIVolumeFile.user core.DownwardAPIVolumeSource.defaultUser core.KeyToPath.user
        core.PodCertificateProjection.user core.ProjectedVolumeSource.defaultUser
        core.SecretVolumeSource.defaultUser core.ServiceAccountTokenProjection.user""",
    "CSIServiceAccountTokenSecrets": "storage.CSIDriverSpec.serviceAccountTokenInSecrets",
    "CSIVolumeHealth": """
        core.PersistentVolumeClaimStatus.healthStatus core.PodStatus.volumeHealth
        storage.CSINodeStatus.storageHealth""",
    "ClusterTrustBundleProjection": "core.VolumeProjection.clusterTrustBundle",
    "ContainerStopSignals": "core.Lifecycle.stopSignal",
    "CoordinatedLeaderElection": """
        coordination.LeaseSpec.strategy coordination.LeaseSpec.preferredHolder""",
    "DRAConsumableCapacity": """
        resource.Device.allowMultipleAllocations resource.DeviceCapacity.requestPolicy
        resource.DeviceConstraint.distinctAttribute resource.DeviceSubRequest.capacity
        resource.ExactDeviceRequest.capacity resource.AllocatedDeviceStatus.shareID
        resource.DeviceRequestAllocationResult.consumedCapacity
        resource.DeviceRequestAllocationResult.shareID""",
    "DRADerivedAttributes": """
        resource.DeviceSubRequest.derivedAttributes
        resource.ExactDeviceRequest.derivedAttributes""",
    "DRADeviceBindingConditions": """
        resource.Device.bindsToNode resource.Device.bindingConditions
        resource.Device.bindingFailureConditions resource.AllocationResult.allocationTimestamp
        resource.DeviceRequestAllocationResult.bindingConditions
        resource.DeviceRequestAllocationResult.bindingFailureConditions""",
    "DRADeviceCompatibilityGroups": "resource.DeviceCounterConsumption.compatibilityGroups",
    "DRADeviceTaints": """
        resource.Device.taints resource.DeviceRequestAllocationResult.tolerations
        resource.DeviceSubRequest.tolerations resource.ExactDeviceRequest.tolerations""",
    "DRAExtendedResource": """
        core.PodStatus.extendedResourceClaimStatus resource.DeviceClassSpec.extendedResourceName""",
    "DRAListTypeAttributes": """
        resource.DeviceAttribute.bools resource.DeviceAttribute.ints
        resource.DeviceAttribute.strings resource.DeviceAttribute.versions""",
    "DRANodeAllocatableResources": """
        core.PodStatus.nodeAllocatableResourceClaimStatuses
        resource.Device.nodeAllocatableResources""",
    "DRAOptionalNodeOperations": """
        resource.DeviceRequestAllocationResult.skipNodeOperations
        resource.ResourceSliceSpec.skipNodeOperations""",
    "DRAPartitionableDevices": """
        resource.Device.allNodes resource.Device.consumesCounters resource.Device.nodeName
        resource.Device.nodeSelector resource.ResourceSliceSpec.perDeviceNodeSelection
        resource.ResourceSliceSpec.sharedCounters""",
    "DRAPartitionableDevicesType": "resource.ResourceSliceSpec.partitionTypeAttribute",
    "DeploymentReplicaSetTerminatingReplicas": """
        apps.DeploymentStatus.terminatingReplicas apps.ReplicaSetStatus.terminatingReplicas""",
    # Kubernetes has removed this gate, and still drops its fields.
    "DynamicKubeletConfig": "core.NodeSpec.configSource core.NodeStatus.config",
    "EmptyDirVolumeMode": "core.EmptyDirVolumeSource.mode",
    "EnvFiles": "core.EnvVarSource.fileKeyRef",
    "EvictionRequestAPI": "core.PodSpec.evictionResponders",
    "GRPCContainerProbeTLS": "core.GRPCAction.mode",
    "GenericWorkload": "core.PodSpec.schedulingGroup",
    "H2CContainerProbe": "core.HTTPGetAction.protocol",
    "HPAConfigurableTolerance": "autoscaling.HPAScalingRules.tolerance",
    "HostnameOverride": "core.PodSpec.hostnameOverride",
    "ImageVolumeWithDigest": "core.VolumeMountStatus.volumeStatus",
    "InPlacePodLevelResourcesVerticalScaling": """
        core.PodStatus.allocatedResources core.PodStatus.resources""",
    "InPlacePodVerticalScalingSchedulerPreemption": "core.NodeSpec.podPreemptionPolicy",
    "MaxUnavailableStatefulSet": "apps.RollingUpdateStatefulSetStrategy.maxUnavailable",
    "MutableCSINodeAllocatableCount": """
        storage.CSIDriverSpec.nodeAllocatableUpdatePeriodSeconds storage.VolumeError.errorCode""",
    "NodeDeclaredFeatures": "core.NodeStatus.declaredFeatures",
    "PodCertificateRequest": "core.VolumeProjection.podCertificate",
    "ResourceHealthStatus": "core.ContainerStatus.allocatedResourcesStatus",
    "VolumeBindMountOptions": "core.VolumeMount.bindMountOptions",
    "VolumeLimitScaling": "storage.CSIDriverSpec.preventPodSchedulingIfMissing",
    "WorkloadWithJob": "batch.JobSpec.scheduling",
}
"""The fields of each gate, as GROUP.TYPE.FIELD."""
_GATE_OF: Final = {name: gate for gate, names in _FIELDS.items() for name in names.split()}
_POD_SPEC: Final = "io.k8s.api.core.v1.PodSpec"
_CONTAINER_LISTS: Final = ("initContainers", "containers", "ephemeralContainers")


class _GateTree:
    """A node in the trie of feature-gated field paths; ``gate`` is "" if the field has none."""

    def __init__(self) -> None:
        self.gate = ""
        self.below: dict[str, _GateTree] = {}


def apply_feature_gates(
    kind: Kind, new: Object, old: Object | None, enabled: Collection[str]
) -> Object:
    """Return ``new`` without the fields of disabled gates.

    ``old`` is the stored object, or None for a create. ``enabled`` names the gates that are on.
    """
    if kind.definition is not None:
        return new
    used = set(_POD_EDITS)  # These edits drop no single field, so the trie cannot find them.
    _find_gates(new, _gate_tree(kind.schema), used)
    for gate, edits in _edits_by_gate(kind.schema).items():
        if gate in used and gate not in enabled:
            pruned = _edited_by(new, edits)
            if pruned is not new and (old is None or _edited_by(old, edits) is old):
                new = pruned
    return new


def gated_defaults(kind: Kind, obj: Object, enabled: Collection[str]) -> Object:
    """Return ``obj`` with the defaults of the fields of the ``enabled`` gates."""
    gate, path, defaults = _DEFAULTS.get(kind.group_resource, ("", (), {}))
    return edited_at(obj, path, lambda each: filled(each, defaults)) if gate in enabled else obj


def _without_image_volumes(spec: Tree) -> Tree:
    names = {volume["name"] for volume in spec.get("volumes") or () if "image" in volume}
    if not names:
        return spec

    def without_names(tree: Tree, key: str) -> Tree:
        kept = [each for each in tree.get(key) or () if each["name"] not in names]
        return {**tree, key: kept} if kept else dropped(tree, key)

    for key in _CONTAINER_LISTS:
        spec = edited_each(spec, key, lambda each: without_names(each, "volumeMounts"))
    return without_names(spec, "volumes")


def _without_restart_rules(spec: Tree) -> Tree:
    def plain(key: str, container: Tree) -> Tree:
        is_sidecar = key == "initContainers" and container.get("restartPolicy") == "Always"
        return dropped(container, "restartPolicyRules", *(() if is_sidecar else ("restartPolicy",)))

    for key in _CONTAINER_LISTS:
        spec = edited_each(spec, key, partial(plain, key))
    return spec


_POD_EDITS: Final = {
    "ContainerRestartRules": _without_restart_rules,
    "ImageVolume": _without_image_volumes,
}
"""The gates that remove more from a pod's spec than a field."""
_DEFAULTS: Final[dict[str, tuple[str, _Path, Tree]]] = {
    "csidrivers.storage.k8s.io": (
        "VolumeLimitScaling",
        ("spec",),
        {"preventPodSchedulingIfMissing": False},
    ),
    "statefulsets.apps": (
        "MaxUnavailableStatefulSet",
        ("spec", "updateStrategy", "rollingUpdate"),
        {"maxUnavailable": 1},
    ),
}
"""By resource: a gate, and the defaults that it adds to the object at a path."""


@cache
def _edits_by_gate(schema_name: str) -> Mapping[str, Sequence[tuple[_Path, Edit]]]:
    found: dict[str, list[tuple[_Path, Edit]]] = {}
    if schema_name in definitions():
        for gate, path, edit in _gated({"$ref": schema_name}, ()):
            found.setdefault(gate, []).append((path, edit))
    return found


@cache
def _gate_tree(schema_name: str) -> _GateTree:
    """Merge the paths of all gated fields of a kind, so that one walk finds those in use."""
    root = _GateTree()
    for gate, edits in _edits_by_gate(schema_name).items():
        for path, edit in edits:
            if isinstance(edit, partial):  # It drops one field, which is its argument.
                node = root
                for key in (*path, *edit.args):
                    node = node.below.setdefault(key, _GateTree())
                node.gate = gate
    return root


def _find_gates(value: Any, node: _GateTree, found: set[str]) -> None:
    """Collect in ``found`` the feature gates of all gated fields that are set in ``value``."""
    found.add(node.gate)
    if not (value and node.below):
        return
    if "*" in node.below:
        for item in value.values() if isinstance(value, dict) else value:
            _find_gates(item, node.below["*"], found)
    else:
        for key in value.keys() & node.below.keys():
            _find_gates(value[key], node.below[key], found)


def _gated(schema: Tree, path: _Path) -> Iterator[tuple[str, _Path, Edit]]:
    # Other packages have no gated fields, and the schemas of CRDs are recursive.
    if (name := schema.get("$ref", "")).startswith("io.k8s.api."):
        group, _, type_ = name.removeprefix("io.k8s.api.").split(".")
        if name == _POD_SPEC:
            yield from ((gate, path, edit) for gate, edit in _POD_EDITS.items())
        for key, inner in definitions()[name].get("properties", {}).items():
            if gate := _GATE_OF.get(f"{group}.{type_}.{key}"):
                yield gate, path, partial(_without, key)
            yield from _gated(inner, (*path, key))
    elif isinstance(item := schema.get("items") or schema.get("additionalProperties"), dict):
        yield from _gated(item, (*path, "*"))


def _without(key: str, tree: Tree) -> Tree:
    return dropped(tree, key)


def _edited_by(obj: Object, edits: Sequence[tuple[_Path, Edit]]) -> Object:
    for path, edit in edits:
        obj = _edited(obj, path, edit)
    return obj


def _edited(tree: Any, path: _Path, edit: Edit) -> Any:
    """Return ``tree`` with the objects at ``path`` edited, or the same object if none changes."""
    if not tree:
        return tree
    if not path:
        return edit(tree)
    key, rest = path[0], path[1:]
    if key != "*":
        return replaced(tree, key, _edited(tree[key], rest, edit)) if key in tree else tree
    if isinstance(tree, dict):
        values = {name: _edited(each, rest, edit) for name, each in tree.items()}
        return tree if values == tree else values
    items = [_edited(each, rest, edit) for each in tree]
    return tree if items == tree else items
