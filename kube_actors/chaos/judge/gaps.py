"""Decides whether runs without a finding tested what the user asked for."""

from collections.abc import Sequence
from enum import Enum, auto

from kube_actors.chaos.judge.exemptions import LEFT_OUT
from kube_actors.chaos.judge.findings import RunVerdict
from kube_actors.chaos.plan import Limits, Plan
from kube_actors.chaos.record import Record


class Gap(Enum):
    """Why a chaos test proves nothing, although none of its runs failed."""

    NO_FAULT = auto()
    NO_SUBJECT = auto()
    NO_POINT = auto()
    MISSED_POINT = auto()
    NO_DRAIN = auto()
    NO_READ = auto()
    NO_POD = auto()
    ALL_PODS_LEFT_OUT = auto()
    NO_SERVICE = auto()
    ALL_SERVICES_LEFT_OUT = auto()


def has_measured(plan: Plan, records: Sequence[Record]) -> bool:
    """Check whether the runs had any Service, pod or check of the user's that a fault can hurt."""
    return bool(plan.always or plan.expect) or any(
        each.traffic or each.properties or each.history or each.has_tests or each.has_monitor
        for each in records
    )


def unchecked_limit(limits: Limits, runs: Sequence[tuple[Record, RunVerdict]]) -> Gap | None:
    """Return why no run measured one of the user's limits, or None if all were measured."""
    kinds = {name.partition("/")[0] for record, _ in runs for name in record.judged_traffic}
    exemptions = {each.exemption for _, verdict in runs for each in verdict.exempted}
    if limits.drain_s is not None and not any(record.holdups for record, _ in runs):
        return Gap.NO_DRAIN
    if limits.stale_s is not None and not any(verdict.reads for _, verdict in runs):
        return Gap.NO_READ
    if limits.outage_s is not None and not kinds:
        return Gap.ALL_PODS_LEFT_OUT if LEFT_OUT in exemptions else Gap.NO_POD
    if (limits.errors, limits.error_share) != (None, None) and "service" not in kinds:
        return Gap.ALL_SERVICES_LEFT_OUT if LEFT_OUT in exemptions else Gap.NO_SERVICE
    return None
