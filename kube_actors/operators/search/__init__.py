"""Searches for operator bugs: plans runs, executes them, and has them judged and reported.

Fault-free runs come first, and define the expected state. A run with faults that fails for a new
cause is shrunk and confirmed before it becomes a finding.
"""

from kube_actors.operators.search import baseline, checkpoints, confirmation
from kube_actors.operators.search.acceptance import accepted_ids, conclude, count_new, is_accepted
from kube_actors.operators.search.baseline import Baseline
from kube_actors.operators.search.checkpoints import SEED, Checkpoints, can_fork
from kube_actors.operators.search.confirmation import Attempt
from kube_actors.operators.search.exploration import (
    Progress,
    confirm,
    default_jobs,
    note_gap,
    search,
)
from kube_actors.operators.search.single_run import check_start, draft_stand_ins, run_once

__all__ = [
    "Attempt",
    "Baseline",
    "Checkpoints",
    "Progress",
    "SEED",
    "accepted_ids",
    "baseline",
    "can_fork",
    "check_start",
    "checkpoints",
    "conclude",
    "confirm",
    "confirmation",
    "count_new",
    "default_jobs",
    "draft_stand_ins",
    "is_accepted",
    "note_gap",
    "run_once",
    "search",
]
