"""Runs a cluster under faults, for the commands ``sim``, ``chaos run`` and ``test``.

A ``ClusterRun`` owns the event loop, the cluster, the order of the phases and the record of what
was injected. Each command adds only its workload and its checkers. ``Forks`` forks many runs from
their common beginning, where the platform allows it.
"""

from kube_actors.campaign.runner.cluster_log import ClusterLog
from kube_actors.campaign.runner.cluster_run import ClusterRun, settle
from kube_actors.campaign.runner.coalescing import CoalescingLoop
from kube_actors.campaign.runner.forks import Forks, can_fork

__all__ = ["ClusterRun", "CoalescingLoop", "Forks", "ClusterLog", "can_fork", "settle"]
