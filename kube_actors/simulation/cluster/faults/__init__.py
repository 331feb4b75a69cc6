"""Faults of a simulated cluster. A schedule is generated before the run, then injected
and healed.
"""

from kube_actors.simulation.cluster.faults.clocks import MachineClocks
from kube_actors.simulation.cluster.faults.generator import VERBS, Shape, draw_schedule
from kube_actors.simulation.cluster.faults.injection import ClusterInjector

__all__ = ["ClusterInjector", "MachineClocks", "Shape", "VERBS", "draw_schedule"]
