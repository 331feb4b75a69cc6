"""API Priority and Fairness (flow control): decides which request runs next under overload.

A FlowSchema assigns a request to a priority level and a flow; a PriorityLevelConfiguration sets the
level's seats and queue lengths. Everything here is pure and decides at once; the HTTP transport
does the waiting. Source: KEP-1040.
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
