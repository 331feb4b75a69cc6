"""Warnings for storage and Secrets: fractional bytes, deprecated settings, invalid TLS keys."""

import base64
from collections.abc import Iterator

from kube_actors.api.amounts import read_amounts
from kube_actors.api.causes import Tree, quote
from kube_actors.api.kinds import Object
from kube_actors.api.validation.numbers import each_at
from kube_actors.api.validation.warnings import node_labels

_CLASS = "volume.beta.kubernetes.io/storage-class"
_BYTES = ("memory", "storage", "ephemeral-storage")


def fractions(resources: Tree, path: str) -> Iterator[str]:
    """Warn about fractional byte quantities, such as ``100m`` of memory instead of ``100M``."""
    for side in ("limits", "requests"):
        for name, amount in read_amounts(resources.get(side)).items():
            if name in _BYTES and amount.milli() % 1000:
                yield (
                    f"{path}.{side}[{name}]: fractional byte value {quote(str(amount))} "
                    "is invalid, must be an integer"
                )


def claim_spec(spec: Tree, path: str) -> Iterator[str]:
    """Warn about fractional byte quantities in a PVC spec."""
    return fractions(spec["resources"], f"{path}.resources")


def _class_by_annotation(obj: Object) -> Iterator[str]:
    if _CLASS in (obj["metadata"].get("annotations") or {}):
        yield (
            f"metadata.annotations[{_CLASS}]: deprecated since v1.8; "
            'use "storageClassName" attribute instead'
        )


def claim(obj: Object) -> Iterator[str]:
    """Warn about a PVC's deprecated class annotation and fractional byte quantities."""
    yield from _class_by_annotation(obj)
    yield from claim_spec(obj["spec"], "spec")


def volume(obj: Object) -> Iterator[str]:
    """Warn about a PersistentVolume's deprecated annotation, reclaim policy and node labels."""
    yield from _class_by_annotation(obj)
    if obj["spec"].get("persistentVolumeReclaimPolicy") == "Recycle":
        yield (
            "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. "
            "Instead, the recommended approach is to use dynamic provisioning."
        )
    needed = (obj["spec"].get("nodeAffinity") or {}).get("required") or {}
    for term, here in each_at(needed, "nodeSelectorTerms", "spec.nodeAffinity.required"):
        yield from node_labels.term(term, here)


def storage_class(obj: Object) -> Iterator[str]:
    """Warn about deprecated node labels in a StorageClass's ``allowedTopologies``."""
    for index, term in enumerate(obj.get("allowedTopologies") or ()):
        for each, here in each_at(term, "matchLabelExpressions", f"allowedTopologies[{index}]"):
            yield from node_labels.label(each["key"], f"{here}.key")


def driver(spec: Tree, before: Tree) -> Iterator[str]:
    """Warn about a CSIDriver whose new token requests may end up in logs."""
    requests = spec.get("tokenRequests")
    is_new = requests and requests != before.get("tokenRequests")
    if is_new and "serviceAccountTokenInSecrets" not in spec:
        yield (
            "spec.serviceAccountTokenInSecrets is unset; if supported by this CSI driver, set to "
            "true to prevent possible logging of tokens in volume attributes"
        )


def secret(obj: Object) -> Iterator[str]:
    """Warn about a TLS Secret without PEM data; the certificate and key are not compared."""
    if obj.get("type") == "kubernetes.io/tls":
        for key, noun in (("tls.crt", "certificate"), ("tls.key", "key")):
            if b"-----BEGIN " not in base64.b64decode(obj["data"][key] or ""):
                yield f"tls: failed to find any PEM data in {noun} input"
                return
