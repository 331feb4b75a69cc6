"""Executes one run: drives a fresh cluster, the operator and its faults, and records events.

A run does not know how runs are compared. The search gives it a ``Judge``, which the run asks only
whether to stop waiting for the operator. A run takes the test's steps, unless it is given another
``Workload``.
"""

from kube_actors.operators.run.observer import Observer
from kube_actors.operators.run.operator_run import (
    ForkRequest,
    OperatorRun,
    ServeForks,
    Variant,
    Workload,
)
from kube_actors.operators.run.waiting import START_S

__all__ = ["ForkRequest", "Observer", "OperatorRun", "START_S", "ServeForks", "Variant", "Workload"]
