"""Derives the cause of each harm that a run did, from a chain of recorded events. Pure.

A chain leads from faults through the pods that they took out of service to the failed requests. Its
shape decides the cause. A harm without a complete chain has no cause, only its evidence. Causes
have no effect on whether a run passes.
"""

from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.judge.causes.kinds import Diagnosis
from kube_actors.chaos.judge.causes.losses import pods_at, victims
from kube_actors.chaos.judge.causes.obstacles import Blocker, Obstacle, final_obstacles
from kube_actors.chaos.judge.causes.signals import SCHEDULING, Signal, owner_by_name, signals_of
from kube_actors.chaos.judge.causes.workloads import diagnose

__all__ = [
    "SCHEDULING",
    "Blocker",
    "Diagnosis",
    "Obstacle",
    "Signal",
    "diagnose",
    "final_obstacles",
    "kinds",
    "owner_by_name",
    "pods_at",
    "signals_of",
    "victims",
]
