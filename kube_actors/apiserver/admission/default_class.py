"""The plugins DefaultStorageClass and DefaultIngressClass."""

from kube_actors.api import Object
from kube_actors.apiserver.admission.attributes import Admission


def admit_claim(admission: Admission, claim: Object) -> None:
    """Give a PVC the default StorageClass if it names no class. An explicit "" is kept."""
    spec = claim.setdefault("spec", {})
    if "storageClassName" in spec:
        return
    annotation = "storageclass.kubernetes.io/is-default-class"
    if name := _default(admission, "storage.k8s.io", "storageclasses", annotation):
        spec["storageClassName"] = name


def admit_ingress(admission: Admission, ingress: Object) -> None:
    """Give an Ingress the default IngressClass if neither its spec nor an annotation names one."""
    annotations = ingress["metadata"].get("annotations") or {}
    if (
        "ingressClassName" in ingress.get("spec", {})
        or "kubernetes.io/ingress.class" in annotations
    ):
        return
    annotation = "ingressclass.kubernetes.io/is-default-class"
    if name := _default(admission, "networking.k8s.io", "ingressclasses", annotation):
        ingress.setdefault("spec", {})["ingressClassName"] = name


def _default(admission: Admission, group: str, plural: str, annotation: str) -> str | None:
    """Return the newest class that is marked as default; of equally old ones, the first by name."""
    classes = (
        entry.decode()["metadata"] for entry in admission.cache.resource(group, plural).entries()
    )
    marked = [each for each in classes if (each.get("annotations") or {}).get(annotation) == "true"]
    marked.sort(key=lambda each: each["name"])
    return max(marked, key=lambda each: each["creationTimestamp"])["name"] if marked else None
