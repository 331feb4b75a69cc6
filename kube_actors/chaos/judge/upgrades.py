"""Judges upgrades and rollbacks: outages of the old version, and failures of Helm. Pure."""

from collections.abc import Collection, Sequence
from typing import Final

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.causes.losses import pods_at
from kube_actors.chaos.judge.exemptions import REFUSED_UPGRADE
from kube_actors.chaos.judge.findings import (
    BrokenOldPods,
    DeadEnd,
    InRollback,
    Lack,
    Observations,
    RunFinding,
    RunVerdict,
    Untested,
)
from kube_actors.chaos.judge.identity import DATA_CHECKS
from kube_actors.chaos.judge.machine_trouble import unstartable
from kube_actors.chaos.plan import (
    READY,
    REQUEST_S,
    TERMINATING,
    UPGRADE,
    Application,
    Plan,
    asks_for_upgrade,
    can_roll,
    count_ready,
    ingress_routes,
    main_port,
)
from kube_actors.chaos.record import TIMED_OUT, WAITED, HookFails, Record

_SERVER_ERROR: Final = "got status 5"
_ROUNDING_S: Final = 1e-6
_BLIP_S: Final = 2.0
"""A shorter outage may come from a lost connection, or from a change of the Service itself."""
_REFUSAL: Final = "execution error at"
"""How Helm reports that a template has called ``fail`` or ``required``."""


def excuse_upgrade(plan: Plan, record: Record) -> Exempted | Untested | None:
    """Return why the failure of an upgrade that the user did not ask for proves no bug, if so.

    The chart may refuse an upgrade without certain values, or a hook may need a scripted pod.
    """
    stop = record.stop
    if not stop or stop.phase == "start" or asks_for_upgrade(plan):
        return None
    match stop.problem:
        case HookFails(message) if _REFUSAL in message:
            return Exempted(REFUSED_UPGRADE, stop.object)
        case HookFails(pods=pods) if (pods and plan.scripts_real_pods) or unstartable(record):
            return Untested(Lack.PROGRAM, stop.object)
    return None


def judge_new_version(record: Record) -> Observations:
    """Find the ports that an upgrade took from their clients, and the pods that it left alone."""
    if record.stop or not any(hit.fault.name == UPGRADE for hit in record.hits):
        return []
    found: Observations = []
    app, objects = Application.of(record.objects), record.objects
    # An Ingress is upgraded with its Service, and is judged by itself.
    routed = {route.service for route in ingress_routes(objects)}
    for name in sorted((record.traffic.keys() & app.specs.keys()) - routed):
        old = main_port(name, record.application.spec_of(name), objects)
        if old and all(each["port"] != old["port"] for each in app.specs[name].get("ports", ())):
            reason = f"to port {old['port']} fail after the upgrade, which drops that port"
            end = DeadEnd(name, reason, "keep the port until its clients have moved")
            found.append(RunFinding(UPGRADE, name, record.end_s, end))
    for name, workload in app.workloads.items():
        status = workload.object.get("status", {})
        is_updated = status.get("updatedReplicas") or status.get("updatedNumberScheduled")
        is_held = workload.strategy and not can_roll(workload.object)
        if is_held and workload.pods and not is_updated:
            found.append(Untested(Lack.NEW_POD, name))
    return found


def findings_of_rollback(upgrade: Sequence[RunFinding], rollback: RunVerdict) -> list[RunFinding]:
    """Return the findings of a rollback, except for the outages that its upgrade had too."""
    known = {(each.invariant, each.object) for each in upgrade if each.invariant not in DATA_CHECKS}
    return [
        RunFinding(
            each.invariant if each.invariant in DATA_CHECKS else "rollback",
            each.object,
            each.time_s,
            InRollback(each),
        )
        for each in rollback.findings
        if (each.invariant, each.object) not in known
    ]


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
        # A change that has caused a failure may be seen after that failure, but not after this.
        seen_s, seen_end_s = begin_s + traffic.lag_s, end_s + traffic.lag_s
        # In a fast rollout, even broken pods fail only briefly, until they are replaced.
        is_replaced = not _was_intact(record, traffic.workloads, begin_s, end_s, seen_end_s)
        if not ((errors and is_replaced) or (reasons and traffic.outage_s > _BLIP_S)):
            continue
        is_of_upgrade = upgrade.begin_s <= begin_s and all(begin_s < h.begin_s for h in others)
        was_intact = _was_intact(record, traffic.workloads, upgrade.begin_s, begin_s, seen_s)
        if is_of_upgrade and was_intact:
            reason = max(errors or reasons, key=traffic.outage_reasons.__getitem__)
            detail = BrokenOldPods(reason, traffic.outage_reasons[reason])
            found.append(RunFinding(UPGRADE, name, begin_s, detail))
    return found


def _was_intact(
    record: Record, own: Collection[str], since_s: float, time_s: float, seen_s: float
) -> bool:
    """Check that no pod of the ``own`` workloads had been replaced, and no other was missing.

    The record has every change up to ``time_s`` by ``seen_s``.
    """
    seen_s += _ROUNDING_S
    old = {pod.name for pod in pods_at(record.pods, own, since_s) if pod.state == READY}
    pods = pods_at(record.pods, own, seen_s)
    kept = {pod.name for pod in pods if pod.state != TERMINATING}
    if not old or not old <= kept or any(p.state == READY and p.name not in old for p in pods):
        return False
    return all(
        count_ready(pods_at(record.pods, [name], at_s))
        >= count_ready(pods_at(record.pods, [name], since_s))
        for name in record.pods.keys() - own
        for at_s in (max(time_s - REQUEST_S, since_s), seen_s)
    )
