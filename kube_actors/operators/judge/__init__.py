"""The third stage: derives differences, unmet goals and causes from records.

Everything here is a pure function of records, so its tests need no cluster. It imports neither the
code that makes a run nor that which shows the result.
"""

from kube_actors.operators.judge.causes import Cause
from kube_actors.operators.judge.comparison import Loss, Mask, loss
from kube_actors.operators.judge.failures import Failure, Trigger, add_finding, index_of_cause
from kube_actors.operators.judge.goal import (
    Sign,
    Unmet,
    lack_of_progress,
    outside_calls,
    unfinished_work,
    unmet_goals,
    without_probes,
    wrote_recently,
)
from kube_actors.operators.judge.names import Names
from kube_actors.operators.judge.paths import ORACLE, compare_paths, has_consumed
from kube_actors.operators.judge.work import Work, real_work

__all__ = [
    "Cause",
    "Failure",
    "Loss",
    "Mask",
    "Names",
    "ORACLE",
    "Sign",
    "Trigger",
    "Unmet",
    "Work",
    "add_finding",
    "compare_paths",
    "has_consumed",
    "index_of_cause",
    "lack_of_progress",
    "loss",
    "outside_calls",
    "real_work",
    "unfinished_work",
    "unmet_goals",
    "without_probes",
    "wrote_recently",
]
