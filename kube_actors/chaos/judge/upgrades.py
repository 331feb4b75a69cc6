"""Decides whether an upgrade broke the old pods, and whether its failure is harmless. Pure."""

from typing import Final

from kube_actors.chaos.judge.causes import pods_at
from kube_actors.chaos.judge.findings import BrokenOldPods, Observations, RunFinding
from kube_actors.chaos.judge.machine_trouble import unstartable
from kube_actors.chaos.plan import READY, UPGRADE, Plan, asks_for_upgrade
from kube_actors.chaos.record import HookFails, Record

_SERVER_ERROR: Final = "got status 5"
_LAG_S: Final = 0.2
"""A pod's status may show a change this long after a request has met the change."""
_REFUSAL: Final = "execution error at"
"""How Helm reports that a template has called ``fail`` or ``required``."""


def is_upgrade_untested(plan: Plan, record: Record) -> bool:
    """Check whether an upgrade that the user did not ask for has failed for a harmless reason.

    The chart may refuse an upgrade without certain values, or the machine may not run a hook.
    """
    stop = record.stop
    if not (stop and isinstance(stop.problem, HookFails)) or stop.phase == "start":
        return False
    is_harmless = _REFUSAL in stop.problem.message or unstartable(record) is not None
    return is_harmless and not asks_for_upgrade(plan)


def judge_old_pods(plan: Plan, record: Record) -> Observations:
    """Return a finding for each Service whose old pods gave only server errors during an upgrade.

    No pod had been stopped or added by then, so the upgrade has changed what the old version needs,
    such as its database's schema. If the user has set a limit on requests, that limit decides.
    """
    hits = record.hits
    upgrade = next((hit for hit in hits if hit.fault.name == UPGRADE), None)
    if not (upgrade and plan.upgrade_from) or plan.limits.on_requests:
        return []

    def ready_pods(time_s: float) -> set[str]:
        return {pod.name for pod in pods_at(record.pods, record.pods, time_s) if pod.state == READY}

    found: Observations = []
    for name, traffic in record.traffic.items():
        reason = next((r for r in traffic.outage_reasons if r.startswith(_SERVER_ERROR)), "")
        begin_s = traffic.worst[0]
        has_other_fault = any(h is not upgrade and h.begin_s <= begin_s for h in hits)
        if not reason or begin_s < upgrade.begin_s or has_other_fault:
            continue
        if ready_pods(begin_s + _LAG_S) == ready_pods(upgrade.begin_s):
            detail = BrokenOldPods(reason, traffic.outage_reasons[reason])
            found.append(RunFinding(UPGRADE, name, begin_s, detail))
    return found
