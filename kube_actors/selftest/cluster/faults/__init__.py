"""Faults of a simulated cluster. A schedule is generated before the run, then injected
through ``Cluster.faults``.
"""

from kube_actors.selftest.cluster.faults.clocks import ClockHistory
from kube_actors.selftest.cluster.faults.generator import (
    PATTERNS,
    Shape,
    draw_schedule,
    one_drift_at_a_time,
)
from kube_actors.selftest.cluster.faults.injection import ClusterInjector

__all__ = [
    "ClockHistory",
    "ClusterInjector",
    "Shape",
    "PATTERNS",
    "draw_schedule",
    "one_drift_at_a_time",
]
