"""Audit log options, named after kube-apiserver's ``--audit-…`` flags."""

from pathlib import Path
from typing import Literal

import attrs
from attrs.validators import ge

from kube_actors.api.manifest import InvalidConfiguration
from kube_actors.apiserver.audit.log_file import LogFile, LogLimits
from kube_actors.apiserver.audit.policy import load_policy
from kube_actors.apiserver.audit.writer import AuditConfig


@attrs.frozen(kw_only=True)
class AuditFlags:
    """Audit flags. ``maxsize`` is in MB (0 means 100); ``maxage`` (days) or ``maxbackup`` 0 keeps
    all.
    """

    policy_file: Path
    log_path: Path
    maxage: int = attrs.field(default=0, validator=ge(0))
    maxbackup: int = attrs.field(default=0, validator=ge(0))
    maxsize: int = attrs.field(default=0, validator=ge(0))
    mode: Literal["blocking", "batch"] = "blocking"

    def open(self) -> AuditConfig:
        """Read the policy and begin the log; raises InvalidConfiguration, OSError for the log."""
        if str(self.log_path) == "-":
            raise InvalidConfiguration(
                "the audit log is a file: name one instead of - (/dev/stdout is one)"
            )
        policy = load_policy(self.policy_file)
        limits = LogLimits(
            size_bytes=(self.maxsize or 100) << 20, backups=self.maxbackup, age_days=self.maxage
        )
        log = LogFile(self.log_path, limits)
        # A log that cannot be written is better known now than by its gaps.
        log.write_now([], 0.0)
        return AuditConfig(policy=policy, sink=log, blocking=self.mode == "blocking")
