"""Decides whether an outage needs a fix, if the user has set no limit on requests. Pure."""

from collections.abc import Iterable
from typing import Final

from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.judge.causes.kinds import Diagnosis
from kube_actors.chaos.judge.causes.losses import ORDINARY_OPERATIONS, find_losses
from kube_actors.chaos.judge.causes.obstacles import Blocker
from kube_actors.chaos.judge.machine_trouble import machine_delay_s
from kube_actors.chaos.plan import ROLLOUTS, Workload
from kube_actors.chaos.record import Hit, Record

OUTAGE: Final = "outage"
GAP_S: Final = 1.0
"""The propagation of endpoints explains a gap of this length."""
_RECONNECT_S: Final = 60.0
"""How long a Service may stay down after one that it needs is back; a back-off takes half that."""
_AVOIDABLE: Final = (
    Blocker.WEBHOOK_FAILS,
    Blocker.QUOTA_FULL,
    Blocker.PREEMPTION,
    Blocker.AFFINITY,
    Blocker.SPREAD,
    Blocker.PROBE_RESTART,
)
"""What keeps pods from serving only because the manifests say so."""


def is_longer_than_gap(subject: str, record: Record, rate: float) -> bool:
    """Check whether the requests prove an outage of over a second that the machine did not cause.

    The outage is known to last only from its first failed request to its last.
    """
    begin_s, end_s = record.traffic[subject].worst
    proven_s = end_s - begin_s - 1 / rate - machine_delay_s(begin_s, end_s, record)
    return round(proven_s, 3) > GAP_S


def is_avoidable(diagnosis: Diagnosis, record: Record) -> bool:
    """Check whether the same replicas could have kept serving through an outage.

    They could in an ordinary operation such as a rollout, and if the cause is in the manifests.
    """
    harm, cause = diagnosis.harm, diagnosis.cause
    assert isinstance(harm, kinds.FailedRequests)
    earlier = [hit for hit in record.hits if hit.begin_s < harm.end_s]
    is_ordinary = all(hit.fault.name in ORDINARY_OPERATIONS for hit in earlier)
    without_spare = {
        name
        for name, workload in record.application.workloads.items()
        for loss in find_losses(record, [name])
        if loss.by in earlier and loss.by and not _has_spare(workload, loss.by)
    }
    if without_spare and without_spare >= set(diagnosis.workloads):
        return False
    is_blocked = any(each.has(*_AVOIDABLE) for each in diagnosis.obstacles)
    if is_blocked and (is_ordinary or record.sole_fault):
        return True
    if _has_failed_over(diagnosis, harm.end_s, record) and not isinstance(cause, kinds.Colocated):
        return False
    match cause:
        case kinds.EarlyStart() | kinds.PublishedUnready() | kinds.UnlimitedDrains():
            return True
        case kinds.RolloutPace() | kinds.EarlyStop():
            return is_ordinary
        case kinds.Colocated():
            return _can_spread(cause, record.application.workloads[diagnosis.workloads[0]], record)
        case kinds.Dependency(lingered_s=lingered_s):
            return is_ordinary and lingered_s > _RECONNECT_S
        case None:
            return is_ordinary and not without_spare
    return False


def _has_failed_over(diagnosis: Diagnosis, end_s: float, record: Record) -> bool:
    """Check whether faults took a member of a replica group, or only some of a Service's pods.

    If the other pods could not serve then, the one that was lost was their primary.
    """

    def lost_pods(workloads: Iterable[str]) -> set[str]:
        losses = find_losses(record, workloads)
        return {loss.pod.name for loss in losses if loss.by and loss.begin_s < end_s}

    members = [name for group in record.groups for name in group.workloads]
    is_of_pace = isinstance(diagnosis.cause, kinds.RolloutPace | kinds.UnlimitedDrains)
    replicas = sum(record.application.workloads[name].replicas for name in diagnosis.workloads)
    is_partial = 0 < len(lost_pods(diagnosis.workloads)) < replicas
    return not is_of_pace and (is_partial or bool(lost_pods(members)))


def _has_spare(workload: Workload, fault: Hit) -> bool:
    """Check whether another pod of a workload could serve while a fault takes one down."""
    if fault.fault.name not in ROLLOUTS:
        return workload.replicas > 1
    if workload.strategy.get("type") == "Recreate":
        return False
    if workload.replicas > 1:
        return True
    # Two pods cannot share a claim, so its only user must stop first.
    has_claim = any(
        "persistentVolumeClaim" in each for each in workload.template["spec"].get("volumes", ())
    )
    return workload.kind == "Deployment" and not (has_claim and workload.unavailable)


def _can_spread(cause: kinds.Colocated, workload: Workload, record: Record) -> bool:
    """Check whether the cluster had enough nodes or zones to keep the pods apart."""
    zones = record.application.zones
    domains = len(set(zones.values()) if cause.is_zone else zones)
    # A spread constraint ignores a node that is cordoned or down.
    usable = domains - any(hit.fault.spec.lasting for hit in cause.moved_by)
    return workload.replicas <= (cause.pods - 1) * usable
