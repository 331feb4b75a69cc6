"""Checkers of the store's invariants, which use only responses and the history.

A check waits until the history has reached its revision.
"""

from kube_actors.selftest.store.checkers.files import SEGMENT_BYTES, differs_in_files
from kube_actors.selftest.store.checkers.leases import LEASES, Held, LeaseChecker
from kube_actors.selftest.store.checkers.responses import ResponseChecker
from kube_actors.selftest.store.checkers.watching import WatchChecker
from kube_actors.selftest.store.checkers.write_once import WriteOnceChecker

__all__ = [
    "ResponseChecker",
    "WriteOnceChecker",
    "Held",
    "LEASES",
    "LeaseChecker",
    "SEGMENT_BYTES",
    "WatchChecker",
    "differs_in_files",
]
