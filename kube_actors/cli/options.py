"""Parsers of shared options: ``--store-quota``, ``--audit-…``, ``--authentication-config``, …"""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

import click

from kube_actors.api import MalformedQuantity, parse_quantity
from kube_actors.api.manifest import InvalidConfiguration
from kube_actors.apiserver.audit import AuditConfig, AuditFlags
from kube_actors.apiserver.oidc import TokenIssuer, load_issuers
from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.parameters import reject_given
from kube_actors.scheduler import SchedulerConfiguration, load_scheduler
from kube_actors.serialization import go_duration_s

LEAST_BYTES = 1 << 20


def quota_of(text: str) -> int:
    """Parse ``--store-quota`` into bytes (0: no limit). Raises UsageError."""
    try:
        value = parse_quantity(text).value()
    except MalformedQuantity:
        value = -1
    if value and value < LEAST_BYTES:
        raise click.UsageError(
            f"--store-quota takes at least 1Mi, as in 512Mi or 2Gi, or 0 for no limit, not {text!r}"
        )
    return value


def event_ttl_of(text: str) -> float:
    """Parse ``--event-ttl`` into seconds (0: Events never expire). Raises UsageError."""
    with suppress(ValueError):
        if (ttl_s := go_duration_s(text)) >= 0:
            return ttl_s
    raise click.UsageError(
        f"--event-ttl takes a duration such as 90s, 30m or 1h30m, or 0 for no expiry, not {text!r}"
    )


def issuers_of(options: Mapping[str, Any]) -> tuple[TokenIssuer, ...]:
    """Load the JWT issuers from the ``--authentication-config`` file, if any. Raises UsageError."""
    path = options["authentication_config"]
    with as_usage_error(InvalidConfiguration):
        return load_issuers(path) if path is not None else ()


def scheduler_of(options: Mapping[str, Any]) -> SchedulerConfiguration:
    """Read ``--scheduler-config``; raises UsageError."""
    path = options["scheduler_config"]
    with as_usage_error(InvalidConfiguration):
        return load_scheduler(path) if path is not None else SchedulerConfiguration()


def audit_of(options: Mapping[str, Any]) -> AuditConfig | None:
    """Open the audit log that the ``--audit-*`` options describe, and return its configuration.

    Returns None if auditing was not requested. Raises UsageError or ClickException.
    """
    policy, log = options["audit_policy_file"], options["audit_log_path"]
    if policy is None and log is None:
        reject_given("--audit-policy-file and --audit-log-path", "--audit-log-m*")
        return None
    if policy is None or log is None:
        # Either alone would audit nothing, and nobody would notice.
        raise click.UsageError("--audit-policy-file and --audit-log-path must be given together")
    flags = AuditFlags(
        policy_file=policy,
        log_path=log,
        maxage=options["audit_log_maxage"],
        maxbackup=options["audit_log_maxbackup"],
        maxsize=options["audit_log_maxsize"],
        mode=options["audit_log_mode"],
    )
    try:
        with as_usage_error(InvalidConfiguration):
            return flags.open()
    except OSError as failed:
        raise click.ClickException(
            f"{log}: {failed.strerror} (choose another --audit-log-path)"
        ) from None
