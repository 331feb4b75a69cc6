"""Pod workers: per-pod state, and execution of the plans from ``lifecycle``.

The worker executes a pod's plan with the starter, mounter and prober, and reports its status; the
queue schedules syncs. They share a ``NodeContext`` and do not depend on the kubelet.
"""

from kube_actors.node.pods.allocator import Allocator
from kube_actors.node.pods.context import NodeContext
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.events import Events
from kube_actors.node.pods.faults import PodCondition, PodFaults
from kube_actors.node.pods.metrics import MEANINGS as POD_MEANINGS
from kube_actors.node.pods.metrics import PodWorkerMetrics
from kube_actors.node.pods.queue import PodQueue
from kube_actors.node.pods.worker import PodWorker

__all__ = [
    "Allocator",
    "Events",
    "NodeContext",
    "POD_MEANINGS",
    "PodCondition",
    "PodEntry",
    "PodFaults",
    "PodWorkerMetrics",
    "PodQueue",
    "PodWorker",
]
