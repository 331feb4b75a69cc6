"""Audit logging: one JSON line per stage of each API request.

A Kubernetes audit policy (``audit.k8s.io/v1``) selects what is logged. Parsing and matching it, and
building events, are pure; only the writer waits. Regardless of policy, the bodies of Secrets,
ConfigMaps and tokens are never logged: those requests are capped at ``Metadata``. This package
knows no request or response types; ``apiserver/auditing.py`` adapts them.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.apiserver.audit.event_builder import AuditEventBuilder
from kube_actors.apiserver.audit.matching import AuditAttributes, Decision, decide, holds_secrets
from kube_actors.apiserver.audit.policy import (
    Policy,
    Stage,
    load_policy,
    read_policy,
)
from kube_actors.apiserver.audit.writer import AuditConfig, AuditWriter, MemoryLog

if TYPE_CHECKING:
    from kube_actors.apiserver.audit.flags import AuditFlags
    from kube_actors.apiserver.audit.log_file import LogFile, LogLimits
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.apiserver.audit.flags": ["AuditFlags"],
            "kube_actors.apiserver.audit.log_file": ["LogFile", "LogLimits"],
        },
    )

__all__ = [
    "AuditAttributes",
    "AuditConfig",
    "AuditFlags",
    "AuditWriter",
    "Decision",
    "LogFile",
    "LogLimits",
    "MemoryLog",
    "Policy",
    "Stage",
    "AuditEventBuilder",
    "decide",
    "holds_secrets",
    "load_policy",
    "read_policy",
]
