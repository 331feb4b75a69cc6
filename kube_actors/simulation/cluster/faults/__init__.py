"""Faults of a simulated cluster. A schedule is generated before the run, then injected
and healed.
"""

from kube_actors.simulation.cluster.faults.chaos import Chaos
from kube_actors.simulation.cluster.faults.clocks import MachineClocks
from kube_actors.simulation.cluster.faults.weather import VERBS, Shape, draw_schedule

__all__ = ["Chaos", "MachineClocks", "Shape", "VERBS", "draw_schedule"]
