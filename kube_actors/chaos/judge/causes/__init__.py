"""Finds the root cause of each outage or other harm in a run, from the recorded events. Pure.

A causal chain leads from the faults, through the pods that they took out of service, to the failed
requests. The shape of the chain decides the cause. If the chain is incomplete, only the evidence is
reported.
"""

from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.judge.causes.kinds import Diagnosis
from kube_actors.chaos.judge.causes.losses import ORDINARY_OPERATIONS, find_losses, pods_at, victims
from kube_actors.chaos.judge.causes.obstacles import Blocker, Obstacle, final_obstacles
from kube_actors.chaos.judge.causes.signals import SCHEDULING, Signal, owner_by_name, signals_of
from kube_actors.chaos.judge.causes.workloads import diagnose

__all__ = [
    "ORDINARY_OPERATIONS",
    "SCHEDULING",
    "Blocker",
    "Diagnosis",
    "Obstacle",
    "Signal",
    "diagnose",
    "final_obstacles",
    "find_losses",
    "kinds",
    "owner_by_name",
    "pods_at",
    "signals_of",
    "victims",
]
