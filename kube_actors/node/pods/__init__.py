"""Pod workers: keep each pod's state, and carry out the actions that ``lifecycle`` computes.

They mount volumes, start and probe containers and report the pod's status, whenever a work queue
says that a pod needs a sync. They share their state through a ``NodeContext`` and do not depend on
the kubelet class.
"""

from kube_actors.node.pods.allocator import Allocator
from kube_actors.node.pods.context import NodeContext
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.events import Events
from kube_actors.node.pods.faults import PodCondition, PodFaults
from kube_actors.node.pods.metrics import HELP_TEXTS as POD_HELP_TEXTS
from kube_actors.node.pods.metrics import PodWorkerMetrics
from kube_actors.node.pods.queue import PodQueue
from kube_actors.node.pods.required_objects import missing_references, mounted_volumes
from kube_actors.node.pods.worker import PodWorker

__all__ = [
    "Allocator",
    "Events",
    "NodeContext",
    "POD_HELP_TEXTS",
    "PodCondition",
    "PodEntry",
    "PodFaults",
    "PodWorkerMetrics",
    "missing_references",
    "mounted_volumes",
    "PodQueue",
    "PodWorker",
]
