"""The scheduler: scheduling queue, filter and score plugins, preemption and binding.

``schedule`` and its parts are pure; ``run_scheduler`` is the actor ``scheduler/N``. Each
kube-scheduler plugin is a file in ``plugins`` and reads an incrementally updated cache.

The top-level modules also hold queueing hints, watches, rate-limited writes and extenders.
"""

from kube_actors.scheduler.actor import SchedulerConfig, run_scheduler
from kube_actors.scheduler.cache.node import NodeState, project_node
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.configuration.file import (
    SchedulerConfiguration,
    load_scheduler,
    read_scheduler,
)
from kube_actors.scheduler.cycle import Placement, Unschedulable, schedule
from kube_actors.scheduler.plugins.custom import NodeView, SchedulerPlugin
from kube_actors.scheduler.plugins.profile import Profile
from kube_actors.scheduler.pods.pod import project_pod
from kube_actors.scheduler.queue import QueueTimes, SchedulingFailure, SchedulingQueue

__all__ = [
    "NodeState",
    "NodeView",
    "Placement",
    "SchedulerPlugin",
    "Profile",
    "QueueTimes",
    "SchedulingFailure",
    "SchedulerConfig",
    "SchedulerConfiguration",
    "SchedulingQueue",
    "Snapshot",
    "Unschedulable",
    "load_scheduler",
    "project_node",
    "project_pod",
    "read_scheduler",
    "run_scheduler",
    "schedule",
]
