"""Puts the judge's diagnoses into words, with a remedy for each cause. Pure.

Nothing here decides on a cause. A harm without a cause is worded as its evidence alone.
"""

from kube_actors.chaos.report.causes.sentences import describe_state
from kube_actors.chaos.report.causes.settings import why_not_ready
from kube_actors.chaos.report.causes.weaknesses import Kind, Weakness, weaknesses_of

__all__ = ["Kind", "Weakness", "describe_state", "weaknesses_of", "why_not_ready"]
