"""Analyses recorded operator runs: finds violations, their causes, and reasons to excuse them.

A ``Symptom`` is one way in which a run violated an invariant, and a ``JudgedRecord`` is a record
with its symptoms. A ``Failure`` is one cause of failed runs, and a ``Tally`` holds the failures and
counts of a whole search.

Everything here is a pure function of records, so its tests need no cluster. The package imports
neither ``run`` nor ``report``.
"""

from kube_actors.operators.judge import exemptions, reruns, review, schedules, updates
from kube_actors.operators.judge.causes import Cause
from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.judge.drift import DRIFT, Drift, is_repaired, judge_repair
from kube_actors.operators.judge.failures import (
    Failure,
    Trigger,
    add_finding,
    index_of_cause,
    is_doubted,
)
from kube_actors.operators.judge.goal import (
    optional_failures,
    outside_calls,
    unfinished_work,
    unmet_goals,
    without_probes,
)
from kube_actors.operators.judge.judged_record import JudgedRecord
from kube_actors.operators.judge.names import Names
from kube_actors.operators.judge.paths import (
    ORACLE,
    cannot_satisfy,
    does_less_work,
    judge_path_dependence,
    with_direct_values,
)
from kube_actors.operators.judge.patterns import matched_patterns
from kube_actors.operators.judge.review import Gap
from kube_actors.operators.judge.runs import Expectations
from kube_actors.operators.judge.symptoms import (
    Doubt,
    Symptom,
    SymptomType,
    Weight,
)
from kube_actors.operators.judge.tally import RunResult, Tally
from kube_actors.operators.judge.unmet import Unmet, UnmetType
from kube_actors.operators.judge.work import Work, real_work

__all__ = [
    "Cause",
    "DRIFT",
    "Doubt",
    "Drift",
    "Expectations",
    "Failure",
    "SymptomType",
    "Gap",
    "JudgedRecord",
    "Mask",
    "RunResult",
    "Tally",
    "Names",
    "ORACLE",
    "UnmetType",
    "Symptom",
    "Trigger",
    "Unmet",
    "Weight",
    "Work",
    "add_finding",
    "cannot_satisfy",
    "does_less_work",
    "exemptions",
    "index_of_cause",
    "is_doubted",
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
    "unfinished_work",
    "unmet_goals",
    "updates",
    "with_direct_values",
    "without_probes",
]
