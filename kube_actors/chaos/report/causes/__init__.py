"""Explains what a run cost each Service, and proposes remedies. Pure.

An explanation is advice: it has no effect on whether a run passes.
"""

from kube_actors.chaos.report.causes.dependencies import find_dependencies
from kube_actors.chaos.report.causes.diagnosis import Weakness, diagnose, why_not_ready
from kube_actors.chaos.report.causes.hazards import find_hazards
from kube_actors.chaos.report.causes.outage_causes import Kind, describe_state
from kube_actors.chaos.report.causes.remedies import Remedy, as_written
from kube_actors.chaos.report.causes.signals import read_signals

__all__ = [
    "Kind",
    "Remedy",
    "Weakness",
    "as_written",
    "describe_state",
    "diagnose",
    "find_dependencies",
    "find_hazards",
    "read_signals",
    "why_not_ready",
]
