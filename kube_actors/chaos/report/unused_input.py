"""Says what a chaos test was asked to test, and did not. Pure."""

from collections.abc import Collection, Sequence
from typing import Final

from attrs import evolve

from kube_actors.chaos.judge.findings import Lack, RunVerdict, Untested
from kube_actors.chaos.judge.gaps import Gap
from kube_actors.chaos.plan import CORRUPTION, DISK_POINT, Plan, sweep
from kube_actors.chaos.record import Record
from kube_actors.faults import CATALOGUE

_NO_POD: Final = "the manifests have no running pod"
_GAPS: Final = {
    Gap.NO_FAULT: "no fault was injected: raise --duration, or allow more faults with --fault",
    Gap.NO_SUBJECT: "the application: its manifests have no Service or running pod to measure",
    Gap.NO_POINT: (
        "--fault disk-point could check no crash point, so the test proves nothing; it needs a "
        "PersistentVolumeClaim that the store writes to, and reads that return all values"
    ),
    Gap.MISSED_POINT: (
        "the schedule's disk-point was not reached, so the test proves nothing about it; correct "
        "the step as the warning above suggests, or raise its writes or wait_s"
    ),
    Gap.NO_DRAIN: "--max-drain checked nothing: no run had a drain",
    Gap.NO_READ: "--max-stale checked nothing: no read succeeded during a fault",
    Gap.NO_POD: f"--max-outage checked nothing: {_NO_POD}",
    Gap.ALL_PODS_LEFT_OUT: (
        "--max-outage checked nothing: all Services and pods are left out (see --exclude)"
    ),
    Gap.NO_SERVICE: "--max-errors checked nothing: the manifests have no Service that answers",
    Gap.ALL_SERVICES_LEFT_OUT: (
        "--max-errors checked nothing: all Services are left out, "
        "by --exclude or because they lead to no pod"
    ),
}
_DATA_LACKS: Final = {
    Lack.DISK: "a power cut could lose no data, because {} kept its unsynced writes",
    Lack.SPACE: "the test's own writes filled a volume of {}; request more storage in its claim",
    Lack.WHOLE_READ: "the reads of {} did not keep up with the ageing; let them return all values",
    Lack.START_ON_FUSE: "{} did not start on FUSE volumes; see the logs of that run",
    Lack.DECISION: "the pods' history was not judged as a {}: the checker gave up, or no "
    "operation or no read completed",
}
_LACKS: Final = {
    Lack.ROOM: "the end of the rollout of {}: the test cluster has no room for its new pod; raise "
    "--nodes, or give larger nodes in --config",
    Lack.NEW_POD: "the upgrade of {}, which replaced no pod: OnDelete, a partition or a pause "
    "holds its rollout",
    Lack.PAGE: "{}, which gave only status 400 or 404; name a page that works with --probe, or "
    "use --exclude",
    Lack.WORKING_PAGE: "{}, which gave server errors before any fault; correct it, or name the "
    "pages that matter with --probe",
    Lack.PORT: "{}, whose scripted pods declare only other ports than its targetPort; correct "
    "that, or declare the port in the container",
    Lack.PROGRAM: "{}, which failed, perhaps only because an image did not run; use --images or "
    "--runtime oci",
    Lack.PROBED_PROGRAM: "--probe {}, whose pods are scripted; use --images or --runtime oci",
    Lack.REPEATABLE_TEST: "the test `{}`, which fails at its second run without faults",
    Lack.FAULT: "the fault {}",
    Lack.ROLLBACK: "the rollback, which this machine spoilt",
} | {lack: f"the data: {text}" for lack, text in _DATA_LACKS.items()}


def describe_untested(untested: Untested) -> str:
    """Say what a run did not test, why, and what to do about it."""
    return _LACKS[untested.lack].format(untested.subject)


def why_data_unchecked(verdict: RunVerdict) -> str:
    """Explain why a run could not check its data, or return "" if it could."""
    lacks = (each for each in verdict.untested if each.lack in _DATA_LACKS)
    return next((_DATA_LACKS[each.lack].format(each.subject) for each in lacks), "")


def unused_faults(wanted: Collection[str], records: Sequence[Record]) -> list[str]:
    """Return a line for each fault or fault group in ``--fault`` that no run injected."""
    injected = (each for record in records for each in record.injections if not each.refusal)
    names = {
        each.hit.fault.name for each in injected if each.losses or each.hit.fault.name != CORRUPTION
    }
    names |= {DISK_POINT} & {record.group for record in records}
    used = names | {CATALOGUE[name].group for name in names}
    return [f"--fault {word}: no run injected this fault" for word in wanted if word not in used]


def describe_empty_sweep(plan: Plan, baseline: Record) -> str:
    """Say why no single-fault run follows ``baseline``, the run without faults."""
    app, scripted, inside = baseline.application, baseline.scripted, baseline.real_pod_faults
    possible = sweep(evolve(plan, faults=()), app, scripted, inside, groups=baseline.groups)
    names = sorted({entry.fault.name for each in possible for entry in each.schedule.entries})
    reason = _NO_POD
    if names:
        wanted = ", ".join(plan.faults)
        reason = (
            f"--fault {wanted} is not in this application's sweep, which has {', '.join(names)}"
        )
    return f"there is no single fault to try: {reason}"


def describe_gap(gap: Gap) -> str:
    """Say why a test without a failure proves nothing."""
    return _GAPS[gap]
