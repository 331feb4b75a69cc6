"""Drops the fields of feature gates that are off by default in Kubernetes 1.36.

As in kube-apiserver, this happens after mutating admission and before validation, so any value of
such a field is accepted. An update keeps a gate's fields if the stored object has one of them.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cache
from typing import Any, Final

from kube_actors.api.copy_on_write import Tree, dropped, edited_at, filled, replaced
from kube_actors.api.data import definitions
from kube_actors.api.kinds import Kind, Object

_Path = tuple[str, ...]
"""Field names from the root of an object. Lists and maps on the way are a step named ``*``."""

_FIELDS: Final = {
    "ClusterTrustBundleProjection": ("core.v1.VolumeProjection.clusterTrustBundle",),
    "ContainerStopSignals": ("core.v1.Lifecycle.stopSignal",),
    "CoordinatedLeaderElection": (
        "coordination.v1.LeaseSpec.strategy",
        "coordination.v1.LeaseSpec.preferredHolder",
    ),
    "DRAListTypeAttributes": tuple(
        f"resource.v1.DeviceAttribute.{name}" for name in ("bools", "ints", "strings", "versions")
    ),
    "DRANodeAllocatableResources": (
        "core.v1.PodStatus.nodeAllocatableResourceClaimStatuses",
        "resource.v1.Device.nodeAllocatableResourceMappings",
    ),
    # Kubernetes has removed this gate, and still drops its fields.
    "DynamicKubeletConfig": ("core.v1.NodeSpec.configSource", "core.v1.NodeStatus.config"),
    "GenericWorkload": ("core.v1.PodSpec.schedulingGroup",),
    "ImageVolumeWithDigest": ("core.v1.VolumeMountStatus.volumeStatus",),
    "MaxUnavailableStatefulSet": ("apps.v1.RollingUpdateStatefulSetStrategy.maxUnavailable",),
    "PodCertificateRequest": ("core.v1.VolumeProjection.podCertificate",),
    "VolumeLimitScaling": ("storage.v1.CSIDriverSpec.preventPodSchedulingIfMissing",),
}
"""The fields of each gate, after the name of their schema without ``io.k8s.api.``."""
_GATE_OF: Final = {f"io.k8s.api.{name}": gate for gate, names in _FIELDS.items() for name in names}
_ROLLING_UPDATE: Final = ("spec", "updateStrategy", "rollingUpdate")


def apply_feature_gates(
    kind: Kind, new: Object, old: Object | None, enabled: Collection[str]
) -> Object:
    """Return ``new`` without the fields of disabled gates, and with the defaults of enabled ones.

    ``old`` is the stored object, or None for a create. ``enabled`` names the gates that are on
    although Kubernetes has them off by default.
    """
    if kind.definition is not None:
        return new
    for gate, paths in _paths_by_gate(kind.schema).items():
        if gate not in enabled:
            pruned = _without_all(new, paths)
            if pruned is not new and (old is None or _without_all(old, paths) is old):
                new = pruned
        elif gate == "MaxUnavailableStatefulSet":
            new = edited_at(new, _ROLLING_UPDATE, lambda each: filled(each, {"maxUnavailable": 1}))
    return new


@cache
def _paths_by_gate(schema_name: str) -> Mapping[str, Sequence[_Path]]:
    found: dict[str, list[_Path]] = {}
    if schema_name in definitions():
        for gate, path in _gated({"$ref": schema_name}, ()):
            found.setdefault(gate, []).append(path)
    return found


def _gated(schema: Tree, path: _Path) -> Iterator[tuple[str, _Path]]:
    # Other packages have no gated fields, and the schemas of CRDs are recursive.
    if (name := schema.get("$ref", "")).startswith("io.k8s.api."):
        for key, inner in definitions()[name].get("properties", {}).items():
            if gate := _GATE_OF.get(f"{name}.{key}"):
                yield gate, (*path, key)
            else:
                yield from _gated(inner, (*path, key))
    elif isinstance(item := schema.get("items") or schema.get("additionalProperties"), dict):
        yield from _gated(item, (*path, "*"))


def _without_all(obj: Object, paths: Sequence[_Path]) -> Object:
    for path in paths:
        obj = _without(obj, path)
    return obj


def _without(tree: Any, path: _Path) -> Any:
    """Return ``tree`` without the fields at ``path``, or the same object if it has none."""
    if not tree:
        return tree
    key, rest = path[0], path[1:]
    if not rest:
        return dropped(tree, key)
    if key != "*":
        return replaced(tree, key, _without(tree[key], rest)) if key in tree else tree
    if isinstance(tree, dict):
        values = {name: _without(each, rest) for name, each in tree.items()}
        return tree if values == tree else values
    items = [_without(each, rest) for each in tree]
    return tree if items == tree else items
