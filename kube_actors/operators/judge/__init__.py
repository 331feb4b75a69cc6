"""Analyses recorded operator runs: finds violations, their causes, and reasons to excuse them.

Everything here is a pure function of records, so its tests need no cluster. The package imports
neither ``run`` nor ``report``.
"""

from kube_actors.operators.judge import exemptions, reruns, review, schedules, updates
from kube_actors.operators.judge.causes import Cause
from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.judge.drift import DRIFT, Drift, is_repaired, judge_repair
from kube_actors.operators.judge.failures import Failure, Trigger, add_finding, index_of_cause
from kube_actors.operators.judge.goal import (
    optional_failures,
    outside_calls,
    unfinished_work,
    unmet_goals,
    without_probes,
)
from kube_actors.operators.judge.names import Names
from kube_actors.operators.judge.paths import (
    ORACLE,
    cannot_satisfy,
    dependent_fields,
    judge_path_dependence,
)
from kube_actors.operators.judge.patterns import matched_patterns, unmatched_patterns
from kube_actors.operators.judge.review import Gap
from kube_actors.operators.judge.runs import Expectations
from kube_actors.operators.judge.signs import Sign, Unmet
from kube_actors.operators.judge.symptoms import (
    Doubt,
    Flaw,
    JudgedViolation,
    Ruling,
    Symptom,
    symptom_of,
)
from kube_actors.operators.judge.work import Work, has_done_main_job, real_work

__all__ = [
    "Cause",
    "DRIFT",
    "Doubt",
    "Drift",
    "Expectations",
    "Failure",
    "Flaw",
    "Gap",
    "JudgedViolation",
    "Mask",
    "Names",
    "ORACLE",
    "Ruling",
    "Sign",
    "Symptom",
    "Trigger",
    "Unmet",
    "Work",
    "add_finding",
    "cannot_satisfy",
    "dependent_fields",
    "exemptions",
    "has_done_main_job",
    "index_of_cause",
    "is_repaired",
    "judge_path_dependence",
    "judge_repair",
    "matched_patterns",
    "optional_failures",
    "outside_calls",
    "real_work",
    "reruns",
    "review",
    "schedules",
    "symptom_of",
    "unfinished_work",
    "unmatched_patterns",
    "unmet_goals",
    "updates",
    "without_probes",
]
