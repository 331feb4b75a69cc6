"""Describes the root cause of each outage or other harm, and suggests a fix. Pure.

Nothing here decides on a cause. For a harm without a known cause, only the evidence is described.
"""

from kube_actors.chaos.report.causes.sentences import describe_state
from kube_actors.chaos.report.causes.settings import why_not_ready
from kube_actors.chaos.report.causes.weaknesses import Kind, Weakness, weaknesses_of

__all__ = ["Kind", "Weakness", "describe_state", "weaknesses_of", "why_not_ready"]
