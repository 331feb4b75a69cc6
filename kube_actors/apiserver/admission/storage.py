"""Storage admission plugins: claim resize and in-use protection."""

from kube_actors.api import Object
from kube_actors.api.storage import size_of
from kube_actors.apiserver.admission.attributes import Admission

PROTECTED = {
    "persistentvolumeclaims": "kubernetes.io/pvc-protection",
    "persistentvolumes": "kubernetes.io/pv-protection",
    "volumeattributesclasses.storage.k8s.io": "kubernetes.io/vac-protection",
}
"""The in-use protection finalizer of each storage resource."""


def admit_growth(admission: Admission, claim: Object) -> None:
    """Raise ``StatusError`` 403 if a bound PVC grows and its StorageClass allows no expansion.

    This is the PersistentVolumeClaimResize plugin.
    """
    if (old := admission.old) is None:
        return
    requested, had = (size_of(each["spec"]["resources"].get("requests")) for each in (claim, old))
    if requested <= had or old["status"].get("phase") != "Bound":
        return
    classes = admission.cache.resource("storage.k8s.io", "storageclasses")
    entry = classes.get("", old["spec"].get("storageClassName", ""))
    if entry is None or not entry.decode().get("allowVolumeExpansion"):
        text = (
            "only dynamically provisioned pvc can be resized and the storageclass that provisions "
            "the pvc must support resize"
        )
        raise admission.forbidden(old, text)


def protect(admission: Admission, obj: Object) -> None:
    """Add the StorageObjectInUseProtection finalizer, which a controller removes later."""
    finalizer = PROTECTED[admission.kind.group_resource]
    finalizers = obj["metadata"].get("finalizers") or []
    if finalizer not in finalizers:
        obj["metadata"]["finalizers"] = [*finalizers, finalizer]
