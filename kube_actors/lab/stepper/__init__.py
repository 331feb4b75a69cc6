"""The stepper: a protocol or a model that moves one chosen step at a time.

``Stepper`` is the Python API, and ``Trace`` the file in which findings and sessions are kept.
States are immutable, so going back and branching are cheap. This package also shrinks traces.
"""

from kube_actors.lab.stepper.guard import guarded
from kube_actors.lab.stepper.machines import GroupState, ModelMachine
from kube_actors.lab.stepper.shrinker import shrink_trace
from kube_actors.lab.stepper.stepper import Moment, Stepper, with_slow_disks
from kube_actors.lab.stepper.steps import Step, parse_step
from kube_actors.lab.stepper.trace import Trace

__all__ = [
    "GroupState",
    "ModelMachine",
    "Moment",
    "Step",
    "Stepper",
    "with_slow_disks",
    "Trace",
    "guarded",
    "parse_step",
    "shrink_trace",
]
