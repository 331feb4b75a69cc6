"""The third stage: derives differences, unmet goals, causes and exemptions from records.

Everything here is a pure function of records, so its tests need no cluster. It imports neither the
code that makes a run nor that which shows the result.
"""

from kube_actors.operators.judge import exemptions
from kube_actors.operators.judge.bookkeeping import is_bookkeeping
from kube_actors.operators.judge.causes import Cause
from kube_actors.operators.judge.comparison import Mask
from kube_actors.operators.judge.drift import DRIFT, Drift, is_repaired
from kube_actors.operators.judge.exemptions import (
    BOOKKEEPING,
    BY_DESIGN,
    NEEDS_SERVER,
    NEVER_REPAIRED,
    NOT_REPEATED,
    OTHER_INPUT,
    SLOW,
    VARIES,
)
from kube_actors.operators.judge.failures import Failure, Trigger, add_finding, index_of_cause
from kube_actors.operators.judge.goal import (
    Sign,
    Unmet,
    lack_of_progress,
    obstacles,
    optional_failures,
    outside_calls,
    unfinished_work,
    unmet_goals,
    without_probes,
    wrote_recently,
)
from kube_actors.operators.judge.losses import Loss, loss
from kube_actors.operators.judge.names import Names
from kube_actors.operators.judge.paths import (
    ORACLE,
    agreed_fields,
    cannot_satisfy,
    compare_paths,
    dependent_fields,
    exempted_paths,
    has_consumed,
)
from kube_actors.operators.judge.patterns import matched_patterns, unmatched_patterns
from kube_actors.operators.judge.review import (
    Gap,
    exempted_against,
    exempted_by_mask,
    exempted_by_rerun,
    exempted_in,
    find_gap,
    without_reported,
)
from kube_actors.operators.judge.work import Work, real_work

__all__ = [
    "BOOKKEEPING",
    "BY_DESIGN",
    "Cause",
    "DRIFT",
    "Drift",
    "Failure",
    "Gap",
    "Loss",
    "Mask",
    "NEEDS_SERVER",
    "NEVER_REPAIRED",
    "NOT_REPEATED",
    "Names",
    "ORACLE",
    "OTHER_INPUT",
    "SLOW",
    "Sign",
    "Trigger",
    "Unmet",
    "VARIES",
    "Work",
    "add_finding",
    "agreed_fields",
    "cannot_satisfy",
    "compare_paths",
    "without_reported",
    "dependent_fields",
    "exempted_against",
    "exempted_by_mask",
    "exempted_by_rerun",
    "exempted_in",
    "exempted_paths",
    "exemptions",
    "find_gap",
    "has_consumed",
    "index_of_cause",
    "is_bookkeeping",
    "is_repaired",
    "lack_of_progress",
    "loss",
    "matched_patterns",
    "optional_failures",
    "obstacles",
    "outside_calls",
    "real_work",
    "unfinished_work",
    "unmatched_patterns",
    "unmet_goals",
    "without_probes",
    "wrote_recently",
]
