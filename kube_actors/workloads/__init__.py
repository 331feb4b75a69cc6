"""Workloads: what the clients of the lab and of a chaos test ask, and how the replies are checked.

A ``Workload`` is a generator and a checker, and one instance serves one run. ``Request.apply``
executes the requests of the built-in ones, so a replicated state machine runs them all.
"""

from kube_actors.checkers.consistency import Anomaly, Call
from kube_actors.workloads.catalogue import (
    WORKLOADS,
    find_workload,
    is_register,
    load_class,
    model_of,
    require_register,
    workload_of,
)
from kube_actors.workloads.linearizable import LinearizableWorkload, LockWorkload
from kube_actors.workloads.log import LogWorkload
from kube_actors.workloads.workload import Mix, Undecided, Workload, run_checker

__all__ = [
    "Anomaly",
    "Call",
    "LinearizableWorkload",
    "LockWorkload",
    "LogWorkload",
    "Mix",
    "Undecided",
    "Workload",
]
