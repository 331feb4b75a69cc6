"""Checkers of what a system's clients observed.

Each is a pure function, and reports only what no outcome of the unanswered requests can explain.
This package imports nothing of Kubernetes, and no event loop.
"""

from kube_actors.checkers.reads import ReadAudit, SetRead, audit_reads
from kube_actors.checkers.writes import Write, WriteAudit, audit_writes

__all__ = ["ReadAudit", "SetRead", "audit_reads", "Write", "WriteAudit", "audit_writes"]
