"""The scheduler's projection of pods, as frozen values shared by pods of one template.

``NodeRequirements`` holds a pod's requirements on a node, ``InterPodConstraints`` its labels and
inter-pod constraints. Equal values are usually the same object and compare quickly, so results
computed for one pod can be reused for equivalent pods.
"""

from kube_actors.scheduler.pods.affinity import (
    InterPodConstraints,
    Namespaces,
    PodSelector,
    PodTerm,
    SpreadConstraint,
)
from kube_actors.scheduler.pods.pod import PodInfo, project_pod
from kube_actors.scheduler.pods.quantities import amounts
from kube_actors.scheduler.pods.requirements import NodeRequirements
from kube_actors.scheduler.pods.volumes import NO_VOLUMES

__all__ = [
    "InterPodConstraints",
    "NO_VOLUMES",
    "Namespaces",
    "NodeRequirements",
    "PodInfo",
    "PodTerm",
    "PodSelector",
    "SpreadConstraint",
    "amounts",
    "project_pod",
]
