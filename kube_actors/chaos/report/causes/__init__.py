"""Describes the root cause of each outage or other harm, and suggests a fix. Pure.

Nothing here decides on a cause. For a harm without a known cause, only the evidence is described.
"""

from kube_actors.chaos.report.causes.sentences import (
    LINGER_MIN_S,
    describe_state,
    word_cause,
    word_wait,
)
from kube_actors.chaos.report.causes.settings import budget_terms, quote, why_not_ready

__all__ = [
    "LINGER_MIN_S",
    "budget_terms",
    "describe_state",
    "quote",
    "why_not_ready",
    "word_cause",
    "word_wait",
]
