"""The scheduler's picture of the cluster, told changes and never looked through.

``Snapshot`` holds nodes and the pods on them; its ``census`` counts pods by domain for every rule
that has been asked about, its ``answers`` keep what nodes have said to pods of one template. Every
decision is made on it, and every decision changes it at once.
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
