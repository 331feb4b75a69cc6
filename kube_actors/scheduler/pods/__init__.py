"""What the scheduler reads of pods, as frozen values that pods of one template share.

``Needs`` is what a pod asks of a node, ``Company`` what it is to other pods and asks of them. Equal
ones are the same object as a rule, and compare quickly, so that everything known of one pod is
known of its like.
"""

from kube_actors.scheduler.pods.company import (
    Company,
    Namespaces,
    PodTerm,
    Scope,
    SpreadConstraint,
)
from kube_actors.scheduler.pods.needs import Needs
from kube_actors.scheduler.pods.pod import PodInfo, project_pod
from kube_actors.scheduler.pods.quantities import Amounts, amounts
from kube_actors.scheduler.pods.volumes import NO_VOLUMES, Disk, PodVolumes

__all__ = [
    "Amounts",
    "Company",
    "Disk",
    "NO_VOLUMES",
    "Namespaces",
    "Needs",
    "PodInfo",
    "PodTerm",
    "PodVolumes",
    "Scope",
    "SpreadConstraint",
    "amounts",
    "project_pod",
]
