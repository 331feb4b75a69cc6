"""Checkers of the store's invariants, which use only responses and the history.

A check waits until the history has reached its revision.
"""

from kube_actors.simulation.store.judges.answers import Answers
from kube_actors.simulation.store.judges.fates import Fates
from kube_actors.simulation.store.judges.files import SEGMENT_BYTES, differs_in_files
from kube_actors.simulation.store.judges.leases import LEASES, Held, LeaseJudge
from kube_actors.simulation.store.judges.watching import WatchJudge

__all__ = [
    "Answers",
    "Fates",
    "Held",
    "LEASES",
    "LeaseJudge",
    "SEGMENT_BYTES",
    "WatchJudge",
    "differs_in_files",
]
