"""Messages about the faults and limits that a chaos test was given, but did not use. Pure."""

from collections.abc import Collection, Sequence
from typing import Final

from attrs import evolve

from kube_actors.chaos.judge import Gap
from kube_actors.chaos.plan import DISK_POINT, Plan, sweep
from kube_actors.chaos.report.result import Result
from kube_actors.faults import CATALOGUE

_NO_POD: Final = "the manifests have no running pod"
_GAPS: Final = {
    Gap.NO_FAULT: "no fault was injected: raise --duration, or allow more faults with --fault",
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
    Gap.NO_SERVICE: "--max-errors checked nothing: the manifests have no Service",
    Gap.ALL_SERVICES_LEFT_OUT: (
        "--max-errors checked nothing: all Services are left out, "
        "by --exclude or because they lead to no pod"
    ),
}


def unused_faults(wanted: Collection[str], results: Sequence[Result]) -> list[str]:
    """Return a warning for each fault or fault group in ``--fault`` that no run injected."""
    names = {hit.fault.name for result in results for hit in result.hits}
    names |= {DISK_POINT} & {result.group for result in results}
    used = names | {CATALOGUE[name].group for name in names}
    return [f"--fault {word}: no run injected this fault" for word in wanted if word not in used]


def describe_empty_sweep(plan: Plan, baseline: Result) -> str:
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
