"""Scheduler cache: the cluster's state, updated incrementally and never rescanned.

``Snapshot`` holds the nodes and their pods. Its ``census`` counts pods per topology domain for each
queried rule, and its ``answers`` cache per-node plugin results for pods of one template. Every
scheduling decision reads the cache and updates it immediately.
"""

from kube_actors.scheduler.picture.answers import Answer, Answers, Misfit
from kube_actors.scheduler.picture.budgets import Budget, project_budget
from kube_actors.scheduler.picture.census import Carried, Question
from kube_actors.scheduler.picture.domains import Span, Tally
from kube_actors.scheduler.picture.node import NodeInfo, NodeState, project_node
from kube_actors.scheduler.picture.services import project_service
from kube_actors.scheduler.picture.snapshot import Snapshot
from kube_actors.scheduler.picture.storage import (
    Capacity,
    Storage,
    project_capacity,
    project_driver,
    project_limits,
)

__all__ = [
    "project_service",
    "Answer",
    "Answers",
    "Budget",
    "Capacity",
    "Carried",
    "Misfit",
    "NodeInfo",
    "NodeState",
    "Question",
    "Snapshot",
    "Span",
    "Storage",
    "Tally",
    "project_budget",
    "project_capacity",
    "project_driver",
    "project_limits",
    "project_node",
]
