"""Find the secrets, config maps and claims that pods and volumes reference. Pure.

Source: the fields of core/v1's PodSpec and PersistentVolumeSpec.
"""

from collections.abc import Iterator
from typing import Any

from kube_actors.api import Object, containers_of
from kube_actors.api.validation import MIRROR

_SECRET_REFERENCES = (
    "cephfs",
    "cinder",
    "flexVolume",
    "iscsi",
    "rbd",
    "scaleIO",
    "storageos",
)
# The CSI secrets that the kubelet passes to the driver; only controllers use the others.
_CSI_SECRETS = ("nodeStageSecretRef", "nodePublishSecretRef", "nodeExpandSecretRef")


def is_mirror(pod: Object) -> bool:
    """Check whether a pod is a mirror pod, the API's copy of a kubelet's static pod."""
    return MIRROR in (pod["metadata"].get("annotations") or {})


def secrets_of(pod: Object) -> Iterator[str]:
    """Yield the names of the secrets that a pod refers to, some more than once."""
    spec = pod.get("spec") or {}
    yield from _names(spec.get("imagePullSecrets"))
    yield from _from_environment(spec, "secretRef", "secretKeyRef")
    for volume in spec.get("volumes") or ():
        yield from _named(volume.get("secret"), "secretName")
        yield from _named(volume.get("azureFile"), "secretName")
        yield from _named((volume.get("csi") or {}).get("nodePublishSecretRef"))
        for source in _SECRET_REFERENCES:
            yield from _named((volume.get(source) or {}).get("secretRef"))
        for projected in _projected(volume):
            yield from _named(projected.get("secret"))


def config_maps_of(pod: Object) -> Iterator[str]:
    """Yield the names of the config maps that a pod refers to, some more than once."""
    spec = pod.get("spec") or {}
    yield from _from_environment(spec, "configMapRef", "configMapKeyRef")
    for volume in spec.get("volumes") or ():
        yield from _named(volume.get("configMap"))
        for projected in _projected(volume):
            yield from _named(projected.get("configMap"))


def volume_claims_of(pod: Object) -> Iterator[str]:
    """Yield the names of a pod's PersistentVolumeClaims, including those of ephemeral volumes."""
    for volume in (pod.get("spec") or {}).get("volumes") or ():
        yield from _named(volume.get("persistentVolumeClaim"), "claimName")
        if volume.get("ephemeral") is not None:
            yield f"{pod['metadata']['name']}-{volume['name']}"


def resource_claims_of(pod: Object) -> Iterator[str]:
    """Yield the names of a pod's ResourceClaims, from its spec and its status."""
    for claim in (pod.get("spec") or {}).get("resourceClaims") or ():
        yield from _named(claim, "resourceClaimName")
    status = pod.get("status") or {}
    for claim in status.get("resourceClaimStatuses") or ():
        yield from _named(claim, "resourceClaimName")
    yield from _named(status.get("extendedResourceClaimStatus"), "resourceClaimName")


def token_audiences_of(pod: Object) -> Iterator[str]:
    """Yield the audiences of a pod's projected service account tokens; "" means the API server."""
    for volume in (pod.get("spec") or {}).get("volumes") or ():
        for projected in _projected(volume):
            token = projected.get("serviceAccountToken")
            if token is not None:
                yield token.get("audience") or ""


def csi_drivers_of(pod: Object) -> Iterator[str]:
    """Yield the driver names of a pod's inline CSI volumes."""
    for volume in (pod.get("spec") or {}).get("volumes") or ():
        yield from _named(volume.get("csi"), "driver")


def secrets_of_volume(volume: Object) -> Iterator[tuple[str, str]]:
    """Yield (namespace, name) of each secret needed to mount a PersistentVolume."""
    spec = volume.get("spec") or {}
    claimed = (spec.get("claimRef") or {}).get("namespace", "")
    azure = spec.get("azureFile") or {}
    for name in _named(azure, "secretName"):
        yield azure.get("secretNamespace") or claimed, name
    found = [(spec.get(source) or {}).get("secretRef") for source in _SECRET_REFERENCES]
    found += [(spec.get("csi") or {}).get(field) for field in _CSI_SECRETS]
    for reference in found:
        for name in _named(reference):
            yield (reference or {}).get("namespace") or claimed, name


def _from_environment(spec: Object, whole: str, key: str) -> Iterator[str]:
    for container in containers_of(spec, ephemeral=True):
        for source in container.get("envFrom") or ():
            yield from _named(source.get(whole))
        for variable in container.get("env") or ():
            yield from _named((variable.get("valueFrom") or {}).get(key))


def _projected(volume: Object) -> list[dict[str, Any]]:
    return list((volume.get("projected") or {}).get("sources") or ())


def _names(references: Any) -> Iterator[str]:
    for reference in references or ():
        yield from _named(reference)


def _named(reference: Any, field: str = "name") -> Iterator[str]:
    name = (reference or {}).get(field)
    if name:
        yield name
