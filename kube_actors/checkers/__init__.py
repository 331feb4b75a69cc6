"""Checkers of what a system's clients observed.

Each is a pure function, and reports only what no outcome of the unanswered requests can explain.
This package imports nothing of Kubernetes, and no event loop. ``delta_debugging`` is the
engine of every shrinker.
"""

from kube_actors.checkers.delta_debugging import Minimized, coarse_sizes, minimize, remove_chunks
from kube_actors.checkers.reads import ReadAudit, SetRead, audit_reads
from kube_actors.checkers.writes import Write, WriteAudit, audit_writes

__all__ = [
    "Minimized",
    "coarse_sizes",
    "minimize",
    "remove_chunks",
    "ReadAudit",
    "SetRead",
    "audit_reads",
    "Write",
    "WriteAudit",
    "audit_writes",
]
