"""Checks the effects of disk faults and power cuts on a run.

It judges the pods that fail to start on a damaged disk, and finds the volumes on which a power cut
could not lose any data.
"""

from collections.abc import Iterator
from typing import Final

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.causes.losses import victims
from kube_actors.chaos.judge.exemptions import DAMAGED_MEMBER
from kube_actors.chaos.judge.findings import (
    HistoryAudit,
    Lack,
    Observation,
    RunFinding,
    UnfinishedReads,
    Untested,
)
from kube_actors.chaos.plan import CORRUPTION, DAMAGING, Plan
from kube_actors.chaos.record import NotReady, Record, RequestsFail, SparedVolume, Stop
from kube_actors.faults import DiskCorrupt

_CORRUPTING: Final = (CORRUPTION, "io-mistake")


def damaged_pods(record: Record) -> set[str]:
    """Return the real pods whose disk a fault of the run has damaged."""
    hits = (
        each.hit
        for each in record.injections
        if record.real_nodes and each.hit.fault.name in DAMAGING
        if each.losses or each.hit.fault.name != CORRUPTION
    )
    return {target for hit in hits for target in hit.targets if target.startswith("pod/")}


def absent_file(record: Record) -> str:
    """Return the name pattern of the file that a run of the sweep did not find to corrupt, or "".

    The sweep takes its patterns from another installation, whose files may differ.
    """
    missed = [each.entry.fault for each in record.withheld if each.is_unsupported]
    missed += (each.hit.fault for each in record.injections if not each.losses)
    patterns = (fault.path for fault in missed if isinstance(fault, DiskCorrupt))
    return next((each for each in patterns if record.group and each != "*"), "")


def judge_refused_starts(record: Record) -> Iterator[RunFinding | Exempted]:
    """Judge each pod that failed to start again after disk faults.

    The failure is excused if a fault has damaged the pod's disk. But the store must keep its
    majority, unless the fault has corrupted its files: no other fault changes synced data.
    """
    is_corrupt = any(hit.fault.name in _CORRUPTING for hit in record.hits)
    is_store_lost = record.lacks_majority and not is_corrupt
    for member in record.refused_starts:
        if member.damaged_pod in damaged_pods(record) and not is_store_lost:
            yield Exempted(DAMAGED_MEMBER, member.pod)
        else:
            stop = Stop(NotReady(0, 1, None), member.pod, "recovery", record.end_s)
            yield RunFinding("recovery", member.pod, record.end_s, stop)


def excuse_corrupt_only_copy(record: Record, seen: Observation) -> Observation:
    """Return an exemption in place of failed requests, if the only copy of the data is corrupt.

    An error is then the right answer. Wrong or missing data remains a finding.
    """
    replicated = {pod for group in record.groups for pod in group.members}
    corruptions = (each for each in record.injections if each.hit.fault.name == CORRUPTION)
    pods = {pod for each in corruptions if each.losses for pod in each.hit.targets} - replicated
    if not pods or not isinstance(seen, RunFinding):
        return seen
    return Exempted(DAMAGED_MEMBER, min(pods)) if are_errors(seen.detail) else seen


def are_errors(detail: object) -> bool:
    """Check whether a finding is that the store kept giving errors, as opposed to wrong data."""
    match detail:
        case Stop(problem=RequestsFail(), phase="recovery"):
            return True
        case UnfinishedReads(failed=failed):
            return failed is not None
        case HistoryAudit(anomaly=anomaly):
            return not anomaly
    return False


def spared_by_power_cuts(plan: Plan, record: Record) -> list[Untested]:
    """Return the volumes on which a run's power cuts could not discard unsynced writes.

    For these volumes, a power cut was no more than a restart. If the application has a disk volume
    elsewhere, an ``emptyDir`` counts as scratch space and is not returned.
    """
    app = record.application
    cuts = [hit for hit in record.hits if hit.fault.name in ("kill", "crash")]
    cuts = [hit for hit in cuts if plan.checks_data and app.zones.keys() & hit.targets]
    hit = {name for name in app.workloads for cut in cuts if victims(record.pods, [name], cut)}
    if not hit.isdisjoint(app.on_disks):
        return []
    spared = (note for note in record.notes if isinstance(note, SparedVolume))
    return [
        Untested(Lack.DISK, f"the volume {note.volume} of {note.workload}")
        for note in spared
        if note.workload in hit and (note.cause != "no claim" or not app.on_disks)
    ]
