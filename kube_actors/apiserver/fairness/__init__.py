"""Priority and fairness: whose request is served next when more come than can be.

A FlowSchema says to which level a request belongs and whose flow it is, a
PriorityLevelConfiguration how many seats the level has and how long its queues are. Everything
here is pure and decides at once; a door waits for the turn that it was given. Source: KEP-1040.
"""

from kube_actors.apiserver.fairness.configuration import GROUP, Configured, configured
from kube_actors.apiserver.fairness.queues import Turn
from kube_actors.apiserver.fairness.schemas import Flow
from kube_actors.apiserver.fairness.seats import Seats
from kube_actors.apiserver.fairness.upkeep import dangling, revised

__all__ = [
    "GROUP",
    "Configured",
    "Flow",
    "Seats",
    "Turn",
    "configured",
    "dangling",
    "revised",
]
