"""The scheduler's cache of the cluster's state, updated incrementally and never rescanned.

``Snapshot`` holds the nodes and their pods, the pod counts per topology domain, and the plugin
results that pods of one template can share. Every scheduling decision reads the cache and updates
it immediately.

It tracks volumes and disruption budgets too.
"""

from kube_actors.scheduler.cache.budgets import project_budget
from kube_actors.scheduler.cache.domains import DomainCounter, TopologySpec
from kube_actors.scheduler.cache.equivalence import FilterFailure, NodeResult, NodeResults
from kube_actors.scheduler.cache.node import NodeInfo, NodeState, project_node
from kube_actors.scheduler.cache.services import project_service
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.cache.storage import (
    Capacity,
    Storage,
    project_capacity,
    project_driver,
    project_limits,
)
from kube_actors.scheduler.cache.topology_counts import CountQuery

__all__ = [
    "project_service",
    "NodeResult",
    "NodeResults",
    "Capacity",
    "FilterFailure",
    "NodeInfo",
    "NodeState",
    "CountQuery",
    "Snapshot",
    "TopologySpec",
    "Storage",
    "DomainCounter",
    "project_budget",
    "project_capacity",
    "project_driver",
    "project_limits",
    "project_node",
]
