"""PodTopologyLabels admission plugin: copies the node's zone and region labels to a pod, once.

Rules are those of kube-apiserver's plugin (KEP-4742, enabled since 1.35).
"""

from kube_actors.api import Object
from kube_actors.apiserver.admission.attributes import Admission
from kube_actors.apiserver.cache import WatchCache

GATE = "PodTopologyLabelsAdmission"
_LABELS = ("topology.kubernetes.io/zone", "topology.kubernetes.io/region")


def admit(admission: Admission, pod: Object) -> None:
    """Add the node's topology labels to a pod that is created with a ``nodeName``."""
    if GATE in admission.config.feature_gates and (node := (pod.get("spec") or {}).get("nodeName")):
        pod["metadata"] = labelled(admission.cache, pod["metadata"], node)


def labelled(cache: WatchCache, metadata: Object, node: str) -> Object:
    """Return a pod's or binding's ``metadata`` with the node's topology labels added.

    They override existing labels. Nothing is added if the node does not exist.
    """
    entry = cache.resource("", "nodes").get("", node)
    labels = entry.labels if entry is not None else {}
    copied = {key: labels[key] for key in _LABELS if key in labels}
    if not copied:
        return metadata
    return {**metadata, "labels": {**(metadata.get("labels") or {}), **copied}}
