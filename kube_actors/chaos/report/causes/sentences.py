"""The report's sentences for each root cause, for its fix, and for what delayed a pod. Pure."""

import math
from collections.abc import Collection
from typing import Final, assert_never

from kube_actors.api import Object
from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.judge.causes.obstacles import Blocker
from kube_actors.chaos.plan import PodState, Workload, majority, short_name, why_together
from kube_actors.chaos.record import Record
from kube_actors.chaos.report import remedies
from kube_actors.chaos.report.causes.settings import budget_terms, fields
from kube_actors.chaos.report.phrases import seconds
from kube_actors.chaos.report.remedies import Remedy

LINGER_MIN_S: Final = 10.0
"""A Service that is down for this much longer than its dependency is slow to reconnect."""
_WAITS: Final = {
    "no replacement": "nothing replaces its pod",
    "node away": "the pod is not replaced until its node returns",
    "slow stop": "slow to stop",
    "unready": "not ready",
    "start": "waits to become ready",
    "probe": "without a readiness probe, the new pod gets requests before it can serve",
}


def word_cause(diagnosis: kinds.Diagnosis, record: Record, evidence: str) -> tuple[str, Remedy]:
    """Describe a cause and its remedy. ``evidence`` describes the failed requests."""
    if (cause := diagnosis.cause) is None:
        return evidence, Remedy()
    workload = record.application.workloads[diagnosis.workloads[0]]
    match cause:
        case kinds.SingleReplica():
            floor = workload.autoscaler and fields(workload.autoscaler["spec"], "minReplicas")
            text = f"1 replica (its autoscaler has {floor})" if floor else "1 replica"
            ports = record.application.spec_of(diagnosis.subject).get("ports", ())
            numbers = (port.get(key) for port in ports for key in ("port", "targetPort"))
            remedy = remedies.add_replica(workload, numbers)
            probe = ", and add a readiness probe" if "probe" in diagnosis.waits else ""
            return text, remedy._replace(text=remedy.text + probe)
        case kinds.SingleEndpoint(pods):
            return f"the Service selects 1 of {pods} pods", Remedy()
        case kinds.EveryNode():
            return "every node was hit", Remedy()
        case kinds.RolloutPace() if isinstance(diagnosis.harm, kinds.LostMargin):
            return _pace(workload), remedies.roll(workload, unavailable=1)
        case kinds.RolloutPace():
            text = f"its strategy stops every pod before a new pod is ready ({_pace(workload)})"
            return text, remedies.roll(workload, unavailable=0)
        case kinds.Colocated():
            return _colocated(cause, workload, record)
        case kinds.SeveralHit(pods, by_nodes):
            text = f"the nodes that run all {pods} replicas" if by_nodes else f"{pods} of its pods"
            return f"{text} were hit", Remedy()
        case kinds.EvenQuorum():
            return f"{majority(workload)} replicas", Remedy(
                "run 3 replicas, so that a majority survives the loss of one"
            )
        case kinds.UnlimitedDrains():
            return "no PodDisruptionBudget limits the drains", Remedy("add a PodDisruptionBudget")
        case kinds.Dependency():
            restarts = (each for each in diagnosis.obstacles if each.has(Blocker.PROBE_RESTART))
            is_restarted = any(each.had_started for each in restarts)
            advice = "let the liveness probe check only its own process" if is_restarted else ""
            return _dependency(cause, diagnosis.subject, evidence), Remedy(advice)
        case kinds.EarlyStop():
            text = evidence + _assumption(workload, record.scripted)
            return text, remedies.sleep_before_stop(workload)
        case kinds.EarlyStart(containers, is_listening):
            text = f"no readiness probe on {', '.join(containers)}, so new pods get requests early"
            advice = "add a readiness probe that sends a request; a TCP probe would pass too early"
            remedy = Remedy(advice) if is_listening else remedies.probe_readiness(workload)
            return f"{text}: {evidence}", remedy
        case kinds.PublishedUnready():
            advice = "give its clients a Service without publishNotReadyAddresses"
            return f"{evidence}: the Service publishes unready pods", Remedy(advice)
        case kinds.StaleEndpoint():
            return evidence, Remedy("make its clients retry")
        case kinds.LongToleration():
            verb = "set" if workload.lost_node_s == math.inf else "lower"
            advice = f"{verb} tolerationSeconds in its tolerations"
            return f"it {_toleration(workload)}", Remedy(advice)
        case kinds.OrderedReady():
            return "podManagementPolicy: OrderedReady", Remedy("podManagementPolicy: Parallel")
        case kinds.StrictBudgets(budgets):
            return _strict_budgets(budgets)
        case kinds.SlowStop():
            grace = fields(workload.template["spec"], "terminationGracePeriodSeconds")
            return f"for a pod to stop ({grace})", Remedy()
        case kinds.NoRoom():
            text = f"the rollout stops no old pod to make room for a new pod ({_pace(workload)})"
            return text, remedies.roll(workload, unavailable=1)
        case kinds.CrashBesideOldPod(crash, claims):
            text = f"the new pod exits with code {crash.code} while an old pod runs"
            text += f", and both mount the claim {', '.join(claims)}" if claims else ""
            return text, remedies.recreate(workload)
        case _:
            assert_never(cause)


def word_wait(wait: kinds.Wait, workload: Workload) -> str:
    """Say what a workload waited for during an outage."""
    if isinstance(wait, PodState):
        return describe_state(wait)
    return _toleration(workload) if wait == "toleration" else _WAITS[wait]


def describe_state(pod: PodState) -> str:
    """Describe a pod's state in words that complete the sentence "the pod is …"."""
    state = f"in {pod.state}" if pod.state[0].isupper() else pod.state
    return f"{state} ({pod.message})" if pod.message and "BackOff" not in state else state


def _dependency(cause: kinds.Dependency, subject: str, evidence: str) -> str:
    names = [short_name(name, [subject, *cause.needs]) for name in cause.needs]
    text = f"it needs {names[0]}, which was down"
    if len(names) > 1:
        text = f"it needs at least one of {', '.join(names)}, which were down"
    text += f": {evidence}"
    if cause.lingered_s >= LINGER_MIN_S:
        text += f"; it recovered {seconds(cause.lingered_s)} after {' and '.join(names)}"
    return text


def _colocated(cause: kinds.Colocated, workload: Workload, record: Record) -> tuple[str, Remedy]:
    zones, noun = record.application.zones, "zone" if cause.is_zone else "node"
    text = f"{cause.pods} replicas {'in one zone' if cause.is_zone else 'on one node'}"
    if why := why_together(workload, is_zone=cause.is_zone, has_moved=cause.has_moved):
        text += f" ({why})"
    domains = len(set(zones.values()) if cause.is_zone else zones)
    more = f"run the pods in more than {domains} {noun if domains == 1 else f'{noun}s'}"
    # A spread constraint ignores a node that is cordoned or down.
    usable = domains - 1 if any(hit.fault.spec.lasting for hit in cause.moved_by) else domains
    if workload.replicas > (cause.pods - 1) * domains:
        return text, Remedy(more)
    if workload.replicas > (cause.pods - 1) * usable:
        return text, Remedy(f"{more}, or rebalance its pods when a node returns")
    return text, remedies.spread(workload, zones=cause.is_zone)


def _strict_budgets(budgets: tuple[Object, ...]) -> tuple[str, Remedy]:
    if len(budgets) > 1:
        names = ", ".join(budget["metadata"]["name"] for budget in budgets)
        count = len(budgets)
        text = f"{count} PodDisruptionBudgets select its pods ({names}), so evictions are refused"
        return text, Remedy("keep only one PodDisruptionBudget")
    (budget,) = budgets
    text = "its PodDisruptionBudget allows no disruption"
    terms, status = budget_terms(budget), budget["status"]
    for condition in status.get("conditions") or ():
        if condition["reason"] == "SyncFailed":
            text += f" ({terms}), because its pods cannot be counted: {condition['message']}"
            return text, Remedy("let the budget select only the pods of this workload")
    return f"{text} ({terms} of {status['expectedPods']})", remedies.allow_disruption(budget)


def _assumption(workload: Workload, scripted: Collection[str]) -> str:
    """Return a clause such as ", if it exits at SIGTERM" for a scripted container, or "".

    A scripted container runs no program. The clause states what the simulation assumed when it
    counted a request as lost.
    """
    containers = workload.pods[0]["spec"]["containers"]
    sleeps = [remedies.pre_stop_sleep_s(each) for each in containers if each["image"] in scripted]
    if 0 in sleeps:
        return ", if its preStop hook does not wait"
    return ", if it exits at SIGTERM" if None in sleeps else ""


def _pace(workload: Workload) -> str:
    """Quote the manifest fields that set how many pods a workload's rollout replaces at once."""
    strategy = workload.strategy
    pace = fields(strategy.get("rollingUpdate", {}), "maxSurge", "maxUnavailable")
    return pace or f"type: {strategy.get('type')}"


def _toleration(workload: Workload) -> str:
    if (duration_s := workload.lost_node_s) is None:
        return ""
    return (
        "the pod is never evicted from a lost node"
        if duration_s == math.inf
        else f"tolerates {duration_s:g} s"
    )
