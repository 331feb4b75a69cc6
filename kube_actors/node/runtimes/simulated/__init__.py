"""Simulated runtime: any image, no processes, scripted timing and failures."""

from kube_actors.node.runtimes.simulated.runtime import SimulatedRuntime
from kube_actors.node.runtimes.simulated.script import (
    ANNOTATION_PREFIX,
    Script,
    Stage,
    annotated,
    runs_to_completion,
)
from kube_actors.node.runtimes.simulated.session import SimulatedSession
from kube_actors.node.runtimes.simulated.sleep import sleep_of
from kube_actors.node.runtimes.simulated.usage import simulated_usage

__all__ = [
    "sleep_of",
    "ANNOTATION_PREFIX",
    "Script",
    "SimulatedRuntime",
    "SimulatedSession",
    "Stage",
    "annotated",
    "runs_to_completion",
    "simulated_usage",
]
