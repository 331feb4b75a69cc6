"""Finds the weaknesses that a run has shown: in requests, redundancy, drains and rollouts. Pure."""

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from kube_actors.api import Object
from kube_actors.chaos.judge import without_own_events
from kube_actors.chaos.plan import (
    READY,
    TERMINATING,
    Application,
    Workload,
    count_ready,
    majority,
    pods_by_workload,
    state_of,
)
from kube_actors.chaos.record import Hit, PodTimeline, Record
from kube_actors.chaos.report.causes import remedies
from kube_actors.chaos.report.causes.attribution import label, victims
from kube_actors.chaos.report.causes.obstacles import Obstacle, budget_terms, fields, obstacles_of
from kube_actors.chaos.report.causes.outage_causes import (
    FOR_EVER,
    Cause,
    Incident,
    Kind,
    describe_state,
    strategy_of,
    together,
    toleration,
)
from kube_actors.chaos.report.causes.remedies import Remedy
from kube_actors.chaos.report.causes.signals import SCHEDULING, read_signals
from kube_actors.chaos.report.phrases import seconds
from kube_actors.chaos.report.result import Result

_SHORT_MIN_S: Final = 2.0
_SLOW_STOP_S: Final = 100.0
_EVICTION_S: Final = 360.0
"""By default, the pods of a lost node are replaced after 50 + 300 s."""


class Weakness(NamedTuple):
    """One way in which a run hurt ``subject``: a Service, a probe or a workload.

    ``signals`` identifies the cluster's reports that ``cause`` quotes, if one fault led to them.
    ``gist`` is a ``cause`` that counts requests, without those counts.
    ``log_lines`` has the decisive lines of the pods' logs, as (container, line).
    """

    subject: str
    kind: Kind
    under: str
    cause: str
    remedy: Remedy = Remedy()
    outage_s: float = 0.0
    failed: int = 0
    signals: tuple[str, ...] = ()
    gist: str = ""
    is_single_replica: bool = False
    log_lines: tuple[tuple[str, str], ...] = ()


def diagnose(result: Result) -> Iterator[Weakness]:
    """Yield the weaknesses that a run has shown. No remedy is one that the manifests follow."""
    found = [_of_requests(result, name) for name, each in result.traffic.items() if each.failed]
    for name, workload in result.application.workloads.items():
        if name in result.pods and result.hits:
            found += (weakness for check in _CHECKS for weakness in check(result, workload))
    for weakness in found:
        yield weakness._replace(
            remedy=remedies.unless_followed(weakness.remedy, result.application)
        )


def why_not_ready(name: str, record: Record) -> str:
    """Quote what the cluster says about a workload that is not ready at the end, or return "".

    If it is a Service, that of its workloads.
    """
    objects = without_own_events(record)
    app = Application.of(objects, with_empty=True)
    current = pods_by_workload(objects)
    pods: dict[str, PodTimeline] = {
        each: record.pods.get(each) or [(0.0, tuple(map(state_of, current.get(each, ()))))]
        for each in app.workloads
    }
    signals = read_signals(objects, pods, record.epoch_s)
    short = {each for each, found in app.workloads.items() if len(found.pods) < found.replicas}
    short |= set(record.unfinished)  # A rollout lacks the pod that it would add.
    signals = [s for s in signals if s.reason != "FailedCreate" or s.workload in short]
    found = obstacles_of(signals, app, app.services.get(name, (name,)), math.inf)
    hooks = (app.webhooks[each.key] for each in found if each.key in app.webhooks)
    servers = {each for hook in hooks for each in app.services.get(hook.service, ())}
    # The trouble of a webhook's own pods comes first, since the others follow from it.
    root = obstacles_of(signals, app, servers - {name}, math.inf)
    found = [*root, *(each for each in found if each.key not in {cause.key for cause in root})]
    # The violation already has the state of a pod.
    states = {SCHEDULING, *(pod.state for each in pods.values() for pod in each[-1][1])}
    shown = [
        each for each in found if each.signal.workload == name and each.signal.reason in states
    ]
    texts = (each.settings if each in shown else each.text for each in found)
    advice = [f"remedy: {each.advice}" for each in found if each.advice]
    return "; ".join(filter(None, [*texts, *advice[:1]]))


def _sole_fault(result: Result) -> Hit | None:
    """Return the one fault that a run tries. In the sweep, those before it only move pods."""
    is_sole = len(result.hits) == 1 or (result.hits and result.group)
    return result.hits[-1] if is_sole and not result.is_preparation else None


def _subject(result: Result, workload: str) -> str:
    served = (name for name, traffic in result.traffic.items() if workload in traffic.workloads)
    behind = (name for name, each in result.application.services.items() if workload in each)
    return next(served, None) or next(behind, workload)


def _weakness(
    result: Result, workload: Workload, cause: Cause, quoted: Sequence[Obstacle] = ()
) -> Weakness:
    hit = _sole_fault(result)
    under = label(result, (workload.name,), [*cause.earlier, hit] if hit else result.hits)
    subject, keys = _subject(result, workload.name), tuple(found.key for found in quoted)
    return Weakness(subject, cause.kind, under, cause.text, cause.remedy, signals=keys)


def _of_requests(result: Result, subject: str) -> Weakness:
    incident, app = Incident(result, subject), result.application
    kind, text, remedy, earlier = incident.explain()
    under = label(result, incident.names, [*earlier, *incident.hits])
    is_sole, traffic = _sole_fault(result) is not None, incident.traffic
    gist = Incident(result, subject, with_counts=False).explain().text
    for name, hook in app.webhooks.items() if is_sole and incident.is_outage else ():
        if hook.service == subject and hook.failure_policy == "Fail":
            rejects = f"; meanwhile its webhook {name} rejects requests (failurePolicy: Fail)"
            text, gist = text + rejects, gist + rejects
    keys = tuple(found.key for found in incident.obstacles if is_sole)
    is_single = text.startswith("1 replica") and not incident.obstacles
    return Weakness(
        subject, kind, under, text, remedy, traffic.outage_s, traffic.failed, keys, gist, is_single
    )


def _is_stuck(result: Result, workload: Workload) -> bool:
    """Check whether a workload still lacked pods when the run gave up on its recovery."""
    gave_up = result.violation is not None and result.violation.invariant == "recovery"
    return gave_up and count_ready(result.pods[workload.name][-1][1]) < workload.replicas


def _blocked_replacements(result: Result, workload: Workload) -> Iterator[Weakness]:
    """Yield what kept pods from being replaced after one fault, or for good after several."""
    hit, is_stuck = _sole_fault(result), _is_stuck(result, workload)
    if not (hit or is_stuck) or workload.name in result.unfinished:
        return
    begin_s = hit.begin_s if hit else result.end_s
    for found in obstacles_of(result.signals, result.application, [workload.name], begin_s):
        has_ended = found.signal.end_s < math.inf
        is_expected = found.is_intended or found.signal.reason.endswith("BackOff")
        if is_stuck or (has_ended and not is_expected):
            wait = seconds(min(found.signal.end_s, result.end_s) - found.signal.begin_s)
            text = "it did not recover" if is_stuck else f"a replacement was held up for {wait}"
            cause = Cause("blocked", f"{text}: {found.text}", Remedy(found.advice))
            yield _weakness(result, workload, cause, [found])


def _stranded_pods(result: Result, workload: Workload) -> Iterator[Weakness]:
    """Yield a Deployment that left one of several pods on a dead node, past the usual eviction."""
    hit = _sole_fault(result)
    if not hit or hit.end_s - hit.begin_s < _EVICTION_S or workload.kind != "Deployment":
        return
    pods = result.pods_at((workload.name,), hit.end_s)
    left = [pod for pod in pods if pod.node in hit.targets and pod.state != TERMINATING]
    if left and 0 < count_ready(pods) < workload.replicas and (why := toleration(workload)):
        text = f"a pod was not replaced while its node was away: it {why}"
        verb = "set" if why == FOR_EVER else "lower"
        cause = Cause("blocked", text, Remedy(f"{verb} tolerationSeconds in its tolerations"))
        yield _weakness(result, workload, cause)._replace(signals=("tolerations",))


def _time_below_s(result: Result, workloads: Sequence[str], count: int, begin_s: float) -> float:
    """Return for how long, from ``begin_s``, the workloads had fewer than ``count`` ready pods."""
    changes = {at_s for name in workloads for at_s, _ in result.pods[name] if at_s > begin_s}
    return sum(
        end_s - at_s
        for at_s, end_s in pairwise(sorted({begin_s, *changes, result.end_s}))
        if count_ready(result.pods_at(tuple(workloads), end_s)) < count
    )


def _lost_margin(result: Result, workload: Workload) -> Iterator[Weakness]:
    """Yield a majority or a budget that one fault broke, although it left the workload a pod."""
    hit, names, app = _sole_fault(result), [workload.name], result.application
    if not hit or not (hit_pods := victims(result, (workload.name,), hit)):
        return
    if _time_below_s(result, names, 1, hit.begin_s) >= _SHORT_MIN_S:
        return
    harms, quorum = [], majority(workload)
    if (short_s := _time_below_s(result, names, quorum, hit.begin_s)) >= _SHORT_MIN_S:
        count = f"{quorum} of {workload.replicas} pods"
        harms.append(f"no majority ({count}) was ready for {seconds(short_s)}, so no quorum")
    # A budget that tolerates no loss at all shows in the drains.
    for budget in (
        found for found in workload.budgets if found["status"].get("disruptionsAllowed")
    ):
        covered = [name for name, other in app.workloads.items() if budget in other.budgets]
        short_s = _time_below_s(result, covered, budget["status"]["desiredHealthy"], hit.begin_s)
        if short_s >= _SHORT_MIN_S:
            harms.append(f"its budget ({budget_terms(budget)}) was exceeded for {seconds(short_s)}")
    if not harms:
        return
    cause = Cause("margin", f"{len(hit_pods)} of its pods were hit")
    if hit.fault.name == "rollout-restart" and workload.unavailable > 1:
        cause = Cause("margin", strategy_of(workload), remedies.roll(workload, unavailable=1))
    elif quorum == workload.replicas:
        cause = Cause("margin", f"{quorum} replicas", Remedy("run 3, so that one may fail"))
    elif len(hit_pods) > 1:
        cause = together(result, workload, hit, len(hit_pods)) or cause
    text = "; ".join([cause.text, *harms])
    yield _weakness(result, workload, cause._replace(kind="margin", text=text))


def _ordered_start(result: Result, workload: Workload) -> Iterator[Weakness]:
    """Yield a StatefulSet whose first pod, after a restart of all, had to become ready alone."""
    spec, timeline = workload.object["spec"], result.pods[workload.name]
    containers = workload.template["spec"]["containers"]
    if not (result.is_preparation and workload.replicas > 1) or (
        spec.get("podManagementPolicy") != "OrderedReady"
    ):
        return
    alone = [pods[0] for _, pods in timeline if len(pods) == 1 and pods[0].state != READY]
    # An open port is unlikely to depend on a peer.
    probed = [
        c for c in containers if c.get("readinessProbe", {}).keys() & {"exec", "httpGet", "grpc"}
    ]
    if len(timeline[-1][1]) < workload.replicas and _is_stuck(result, workload):
        outcome = "and it never was"
    elif any(found["image"] in result.scripted for found in probed):
        outcome = "so the set never starts if that takes a peer"
    else:
        return
    if alone:
        first = alone[-1].name.split("/")[-1]
        text = f"podManagementPolicy: OrderedReady starts no other pod until {first} is ready"
        cause = Cause("blocked", f"{text}, {outcome}", Remedy("podManagementPolicy: Parallel"))
        yield _weakness(result, workload, cause)._replace(signals=("OrderedReady",))


def _refusal_by(budgets: Sequence[Object]) -> Cause | None:
    """Explain why budgets refuse every eviction, even while all pods are ready."""
    if len(budgets) > 1:
        names = ", ".join(budget["metadata"]["name"] for budget in budgets)
        text = f"{len(budgets)} budgets select its pods ({names}), so evictions are refused"
        return Cause("drain", text, Remedy("keep one budget"))
    if not budgets or (status := budgets[0]["status"]).get("disruptionsAllowed"):
        return None
    text, terms = "its budget allows no disruption", budget_terms(budgets[0])
    for condition in status.get("conditions") or ():
        if condition["reason"] == "SyncFailed":
            text += f" ({terms}), because its pods cannot be counted: {condition['message']}"
            return Cause("drain", text, Remedy("let it select only the pods of this workload"))
    text += f" ({terms} of {status['expectedPods']})"
    return Cause("drain", text, remedies.allow_disruption(budgets[0]))


def _held_drain(result: Result, workload: Workload) -> Iterator[Weakness]:
    holdup = result.holdups.get(workload.name)
    # A combination may end a drain early, or hold it up with another fault.
    if holdup is None or len(result.hits) != 1:
        return
    end_s, waited = result.hits[0].end_s, f"the drain waited for {seconds(holdup.duration_s)}"
    pods = result.pods_at((workload.name,), end_s)
    if not holdup.refusal:
        stopping = (p for p in pods if p.state == TERMINATING and p.node in result.hits[0].targets)
        if holdup.duration_s < _SLOW_STOP_S or not any(stopping):
            return
        grace = fields(workload.template["spec"], "terminationGracePeriodSeconds")
        cause = Cause("drain", f"{waited} for a pod to stop ({grace})")
    elif refusal := _refusal_by(workload.budgets):
        cause = refusal
    else:
        held = obstacles_of(result.signals, result.application, [workload.name], end_s - 1, end_s)
        text = "; ".join([f"{waited}: {holdup.refusal}", *(found.text for found in held)])
        cause = Cause("drain", text, Remedy(held[0].advice if held else ""))
    yield _weakness(result, workload, cause)._replace(under=holdup.drain)


def _stuck_rollout(result: Result, workload: Workload) -> Iterator[Weakness]:
    # Repeated rollouts may overlap, and the sweep has tried each one alone.
    if workload.name not in result.unfinished or result.is_preparation:
        return
    held = obstacles_of(result.signals, result.application, [workload.name], result.end_s)
    waiting = [pod for pod in result.pods[workload.name][-1][1] if pod.state != READY]
    parts = [found.text for found in held] or [f"a pod is {describe_state(p)}" for p in waiting[:1]]
    remedy = Remedy(next((found.advice for found in held if found.advice), ""))
    needs_room = any(found.needs_room for found in held)
    if needs_room and workload.kind != "StatefulSet" and not workload.unavailable:
        parts.append(f"no old pod makes room ({strategy_of(workload)})")
        remedy = remedies.roll(workload, unavailable=1)
    text = ": ".join(filter(None, ("the rollout did not finish", "; ".join(parts))))
    weakness = _weakness(result, workload, Cause("rollout", text, remedy), held)
    yield weakness._replace(under="rollout-restart")


_CHECKS: Final = (
    _lost_margin,
    _blocked_replacements,
    _stranded_pods,
    _ordered_start,
    _held_drain,
    _stuck_rollout,
)
