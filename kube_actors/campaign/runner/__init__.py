"""The runner of a cluster under faults, on which ``sim``, ``chaos run`` and ``test`` are built.

A ``ClusterRun`` owns the event loop, the cluster, the order of the phases and the record of what
was injected. A campaign adds only its workload and its checkers. ``Forks`` forks many runs from
their common beginning, where the platform allows it.
"""

from kube_actors.campaign.runner.cluster_run import ClusterRun, settle
from kube_actors.campaign.runner.coalescing import CoalescingLoop
from kube_actors.campaign.runner.forks import Forks, can_fork

__all__ = ["ClusterRun", "CoalescingLoop", "Forks", "can_fork", "settle"]
