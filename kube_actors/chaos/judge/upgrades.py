"""Finds outages of the old version in an upgrade, and failed upgrades that prove no bug. Pure."""

from collections.abc import Collection
from typing import Final

from kube_actors.chaos.judge.causes import pods_at
from kube_actors.chaos.judge.findings import BrokenOldPods, Observations, RunFinding
from kube_actors.chaos.judge.machine_trouble import unstartable
from kube_actors.chaos.plan import (
    READY,
    REQUEST_S,
    TERMINATING,
    UPGRADE,
    Plan,
    asks_for_upgrade,
    count_ready,
)
from kube_actors.chaos.record import TIMED_OUT, WAITED, HookFails, Record

_SERVER_ERROR: Final = "got status 5"
_LAG_S: Final = 0.2
"""A pod's status may show a change this long after a request has met the change."""
_BLIP_S: Final = 2.0
"""A shorter outage may come from a lost connection, or from a change of the Service itself."""
_REFUSAL: Final = "execution error at"
"""How Helm reports that a template has called ``fail`` or ``required``."""


def is_upgrade_untested(plan: Plan, record: Record) -> bool:
    """Check whether an upgrade that the user did not ask for has failed for a harmless reason.

    The chart may refuse an upgrade without certain values, the machine may not run a hook, or a
    hook may need a pod that is only scripted.
    """
    stop = record.stop
    if not (stop and isinstance(stop.problem, HookFails)) or stop.phase == "start":
        return False
    is_harmless = _REFUSAL in stop.problem.message or unstartable(record) is not None
    is_harmless |= bool(stop.problem.pods) and plan.scripts_real_pods
    return is_harmless and not asks_for_upgrade(plan)


def judge_old_pods(plan: Plan, record: Record) -> Observations:
    """Return a finding for each Service that an upgrade took down before it replaced the pods.

    The upgrade has then changed what the old version needs, such as its database's schema. A page
    that only hangs may be waiting for a lock. If the user has set a limit on requests, that limit
    decides.
    """
    if not (record.hits and plan.upgrade_from) or plan.limits.on_requests:
        return []
    upgrade, *others = record.hits
    found: Observations = []
    for name, traffic in record.traffic.items() if upgrade.fault.name == UPGRADE else ():
        reasons = [each for each in traffic.outage_reasons if each not in (TIMED_OUT, WAITED)]
        errors = [each for each in reasons if each.startswith(_SERVER_ERROR)]
        begin_s, end_s = traffic.worst
        # In a fast rollout, even broken pods fail only briefly, until they are replaced.
        lasts_to_rollout = errors and not _was_intact(record, traffic.workloads, begin_s, end_s)
        if not (lasts_to_rollout or (reasons and traffic.outage_s > _BLIP_S)):
            continue
        is_of_upgrade = upgrade.begin_s <= begin_s and all(begin_s < h.begin_s for h in others)
        if is_of_upgrade and _was_intact(record, traffic.workloads, upgrade.begin_s, begin_s):
            reason = max(errors or reasons, key=traffic.outage_reasons.__getitem__)
            detail = BrokenOldPods(reason, traffic.outage_reasons[reason])
            found.append(RunFinding(UPGRADE, name, begin_s, detail))
    return found


def _was_intact(record: Record, own: Collection[str], since_s: float, time_s: float) -> bool:
    """Check that no pod of the ``own`` workloads had been replaced, and no other was missing."""
    old = {pod.name for pod in pods_at(record.pods, own, since_s) if pod.state == READY}
    pods = pods_at(record.pods, own, time_s + _LAG_S)
    kept = {pod.name for pod in pods if pod.state != TERMINATING}
    if not old or not old <= kept or any(p.state == READY and p.name not in old for p in pods):
        return False
    return all(
        count_ready(pods_at(record.pods, [name], at_s))
        >= count_ready(pods_at(record.pods, [name], since_s))
        for name in record.pods.keys() - own
        for at_s in (max(time_s - REQUEST_S, since_s), time_s + _LAG_S)
    )
