"""The explanations of failed requests: why no pod was left, and what the new ones waited for. Pure.

The first of ``_OUTAGE_RULES`` that applies explains an outage, and the first of ``_REQUEST_RULES``
any other failure. The cluster's own signals are added to either.
"""

from collections import Counter
from collections.abc import Callable
from functools import cached_property
from typing import Final, Literal, NamedTuple

from kube_actors.chaos.plan import (
    READY,
    STARTING,
    TERMINATING,
    PodState,
    Workload,
    first_share,
    why_together,
)
from kube_actors.chaos.record import (
    NO_ENDPOINT,
    NODE_DOWN,
    NOT_LISTENING,
    STOPPED,
    UNANSWERED,
    WAITED,
    Hit,
)
from kube_actors.chaos.report.causes import remedies
from kube_actors.chaos.report.causes.attribution import movers, needed_faults, victims
from kube_actors.chaos.report.causes.obstacles import Obstacle, fields, obstacles_of
from kube_actors.chaos.report.causes.remedies import Remedy
from kube_actors.chaos.report.phrases import seconds
from kube_actors.chaos.report.result import Result
from kube_actors.faults import parse_selectors

Kind = Literal[
    "outage",
    "strategy",
    "unmeasured",
    "margin",
    "blocked",
    "drain",
    "rollout",
    "start",
    "stop",
    "warning",
    "errors",
]
"""The kinds of weakness, the most harmful first."""
_OUTAGE_MIN_S: Final = 1.05
"""A shorter outage is explained by the lag of endpoints, and is diagnosed by its requests."""
_GRACEFUL: Final = ("rollout-restart", "drain")
_SAMPLES: Final = 20
FOR_EVER: Final = "tolerates a lost node for ever"


class Cause(NamedTuple):
    """An explanation. ``earlier`` has the faults that had prepared the ground for it."""

    kind: Kind
    text: str
    remedy: Remedy = Remedy()
    earlier: tuple[Hit, ...] = ()


class Incident:
    """The failed requests of one subject in one run, and the faults that they needed."""

    def __init__(self, result: Result, subject: str, *, with_counts: bool = True) -> None:
        self.with_counts = with_counts
        self.result, self.subject, self.traffic = result, subject, result.traffic[subject]
        traffic, app, self.names = self.traffic, result.application, self.traffic.workloads
        self.workloads = [app.workloads[name] for name in self.names]
        # If the old pod is gone before the new one starts, no preStop hook closes the gap.
        has_gap = any(
            stops_all(w) or (len(w.pods) == 1 and w.kind != "Deployment") for w in self.workloads
        )
        self.replicas = sum(len(workload.pods) for workload in self.workloads)
        self.selects_one = traffic.endpoints == 1 < self.replicas
        self.is_outage = traffic.outage_s > (0 if has_gap or self.selects_one else _OUTAGE_MIN_S)
        reasons = traffic.outage_reasons if self.is_outage else traffic.reasons
        self.reason = reasons.most_common(1)[0][0]
        self.count = traffic.reasons[self.reason] or reasons[self.reason]
        span: tuple[float, float] = (min(traffic.failures), max(traffic.failures) + 1)
        self.span = traffic.worst if self.is_outage else span
        held = obstacles_of(result.signals, app, self.names, *self.span)
        self.obstacles: list[Obstacle] = held if self.is_outage else []
        self.hits = needed_faults(result, self.names, *self.span, was_held=bool(self.obstacles))

    @cached_property
    def direct(self) -> list[Hit]:
        """The faults that hit its own pods."""
        return [hit for hit in self.hits if victims(self.result, self.names, hit)]

    @cached_property
    def pods(self) -> list[PodState]:
        """Its pods, when the first fault hit them."""
        pods = self.result.pods_at(self.names, self.direct[0].begin_s)
        return [pod for pod in pods if pod.state != TERMINATING]

    @property
    def hit_nodes(self) -> set[str]:
        """The nodes that the faults hit."""
        return {name for hit in self.hits for name in hit.targets} & {
            *self.result.application.zones
        }

    @property
    def is_graceful(self) -> bool:
        """True if only rollouts and drains were involved."""
        return bool(self.hits) and all(hit.fault.name in _GRACEFUL for hit in self.hits)

    @property
    def has_probe(self) -> bool:
        """True if a probe keeps a starting pod out of the Service."""
        containers = self.workloads[0].template["spec"]["containers"]
        return any(found.keys() & {"readinessProbe", "startupProbe"} for found in containers)

    @property
    def failures(self) -> str:
        """The most frequent failure of its requests, with its count and that of all."""
        if not self.subject.startswith("service/"):
            return "no pod was ready and reachable"
        if not self.with_counts:
            return self.reason
        text = f"{self.count:,} of {self.traffic.sent:,} requests {self.reason}"
        failed = self.traffic.failed
        return text if self.count >= failed else f"{text} ({failed:,} failed in all)"

    def explain(self) -> Cause:
        """Return the cause and the remedy."""
        if not self.workloads:
            return Cause("errors", self.failures)
        has_answered = self.reason not in (*UNANSWERED, WAITED)
        were_lost = self.is_outage and self.direct and self.pods and not has_answered
        lost = (rule(self) for rule in (_OUTAGE_RULES if were_lost else ()))
        outage = next(filter(None, lost), None)
        cause = outage or next(filter(None, (rule(self) for rule in _REQUEST_RULES)))
        waited = outage or (self.is_outage and self.reason == NO_ENDPOINT)
        parts = [cause.text, *(self._delays() if waited and not self.selects_one else ())]
        parts += (found.text for found in self.obstacles)
        advice = next((found.advice for found in self.obstacles if found.advice), "")
        remedy = cause.remedy if cause.remedy.text else Remedy(advice)
        return cause._replace(text="; ".join(parts), remedy=remedy)

    def _delays(self) -> list[str]:
        """Return, in order, what the pods waited for during at least a tenth of the outage."""
        begin_s, end_s = self.span
        step_s = (end_s - begin_s) / _SAMPLES
        times = (begin_s + (index + 0.5) * step_s for index in range(_SAMPLES))
        counts = Counter(map(self._delay_at, times))
        return [text for text, count in counts.items() if text and count >= _SAMPLES / 10]

    def _delay_at(self, time_s: float) -> str:
        active = [hit for hit in self.hits if hit.begin_s <= time_s < hit.end_s]
        lost = {name for hit in active if hit.fault.name not in _GRACEFUL for name in hit.targets}
        workload, pods = self.workloads[0], self.result.pods_at(self.names, time_s)
        if any(found.signal.begin_s <= time_s <= found.signal.end_s for found in self.obstacles):
            return ""
        if not pods or (workload.kind == "Pod" and pods[0].state == TERMINATING):
            return "nothing replaces its pod"
        pod = min(pods, key=lambda found: found.state == TERMINATING)
        if pod.state == TERMINATING:
            return "not replaced until its node returns" if pod.node in lost else "slow to stop"
        if pod.state == STARTING and pod.node in lost:
            return toleration(workload)
        if pod.state == STARTING:
            return "not ready" if pod.name in lost else "waits to become ready"
        return "" if pod.state == READY else describe_state(pod)


def _one_selected(incident: Incident) -> Cause | None:
    text = f"it selects 1 of {incident.replicas} pods"
    return Cause("outage", text) if incident.selects_one else None


def _every_node(incident: Incident) -> Cause | None:
    is_total = incident.hit_nodes == incident.result.application.zones.keys()
    return Cause("outage", "every node was hit") if is_total else None


def _strategy(incident: Incident) -> Cause | None:
    workload = incident.workloads[0]
    if {hit.fault.name for hit in incident.hits} != {"rollout-restart"} or not stops_all(workload):
        return None
    text = f"its strategy stops every pod before a new one is ready ({strategy_of(workload)})"
    return Cause("strategy", text, remedies.roll(workload, unavailable=0))


def _one_replica(incident: Incident) -> Cause | None:
    if incident.replicas > 1 or _hits_every_replica(incident.direct[0]):
        return None
    workload = incident.workloads[0]
    floor = workload.autoscaler and fields(workload.autoscaler["spec"], "minReplicas")
    text = f"1 replica (its autoscaler has {floor})" if floor else "1 replica"
    return Cause("outage", text, remedies.add_replica(workload))


def _unlimited_drains(incident: Incident) -> Cause | None:
    if [hit.fault.name for hit in incident.direct].count("drain") < 2:
        return None
    cause = Cause("outage", "no budget limits the drains", Remedy("add a PodDisruptionBudget"))
    return None if incident.workloads[0].budgets else cause


def _placement(incident: Incident) -> Cause | None:
    first, *others = incident.direct
    if others or not {pod.node for pod in incident.pods} <= set(first.targets):
        return None
    count = len(incident.pods)
    return together(incident.result, incident.workloads[0], first, count) or Cause(
        "outage", f"the nodes of all {count} replicas were hit"
    )


def together(result: Result, workload: Workload, hit: Hit, count: int) -> Cause | None:
    """Explain why the fault of one node or zone took ``count`` pods. None for any other fault."""
    zones = result.application.zones
    is_zone, names = len(hit.targets) > 1, {zones.get(node) for node in hit.targets}
    if None in names or (is_zone and not (len(names) == 1 and all(names))):
        return None
    has_moved = count > first_share(workload, zones, is_zone=is_zone)
    text = f"{count} replicas {'in one zone' if is_zone else 'on one node'}"
    if why := why_together(workload, is_zone=is_zone, has_moved=has_moved):
        text += f" ({why})"
    earlier = tuple(movers(result, (workload.name,), hit) if has_moved else ())
    domains = len(set(zones.values()) if is_zone else zones)
    more = f"run it in more than {domains} {'zone' if is_zone else 'node'}{'s' * (domains != 1)}"
    # A spread constraint ignores a node that is cordoned or down.
    usable = domains - any(found.fault.spec.lasting for found in earlier)
    if workload.replicas > (count - 1) * domains:
        remedy = Remedy(more)
    elif workload.replicas > (count - 1) * usable:
        remedy = Remedy(f"{more}, or rebalance its pods when a node returns")
    else:
        remedy = remedies.spread(workload, zones=is_zone)
    return Cause("outage", text, remedy, earlier)


def _published_early(incident: Incident) -> Cause | None:
    spec = incident.result.application.spec_of(incident.subject)
    if not (spec.get("publishNotReadyAddresses") and incident.reason in (STOPPED, NOT_LISTENING)):
        return None
    remedy = Remedy("give its clients a Service without publishNotReadyAddresses")
    return Cause("errors", f"{incident.failures}: it publishes pods that are not ready", remedy)


def _early_stop(incident: Incident) -> Cause | None:
    # A server that closes its port at SIGTERM may go on running for a while.
    has_closed = incident.reason == NOT_LISTENING and incident.has_probe
    if not (incident.is_graceful and (incident.reason == STOPPED or has_closed)):
        return None
    workload = incident.workloads[0]
    text = incident.failures + _assumption(workload, incident.result.scripted)
    return Cause("stop", text, remedies.sleep_before_stop(workload))


def _early_start(incident: Incident) -> Cause | None:
    if incident.reason != NOT_LISTENING or incident.has_probe:
        return None
    return Cause("start", incident.failures, remedies.probe_readiness(incident.workloads[0]))


def _lost_requests(incident: Incident) -> Cause:
    text = incident.failures
    if incident.reason == NODE_DOWN and incident.with_counts and not incident.is_outage:
        text += f", over {seconds(len(incident.traffic.failures))}"
    can_retry = incident.reason in (NODE_DOWN, STOPPED) and not incident.is_outage
    return Cause("errors", text, Remedy("retry in its clients" if can_retry else ""))


_Rules = tuple[Callable[[Incident], Cause | None], ...]
_OUTAGE_RULES: Final[_Rules] = (
    _one_selected,
    _every_node,
    _strategy,
    _one_replica,
    _unlimited_drains,
    _placement,
)
_REQUEST_RULES: Final[_Rules] = (_published_early, _early_stop, _early_start, _lost_requests)


def describe_state(pod: PodState) -> str:
    """Complete the sentence "the pod is …"."""
    state = f"in {pod.state}" if pod.state[0].isupper() else pod.state
    return f"{state} ({pod.message})" if pod.message and "BackOff" not in state else state


def _assumption(workload: Workload, scripted: set[str]) -> str:
    """Say what a lost request takes for granted about a program that did not run."""
    containers = [
        found for found in workload.pods[0]["spec"]["containers"] if found["image"] in scripted
    ]
    sleeps = [remedies.pre_stop_sleep_s(found) for found in containers]
    if 0 in sleeps:
        return ", if its preStop hook does not wait"
    return ", if it exits at SIGTERM" if None in sleeps else ""


def _hits_every_replica(hit: Hit) -> bool:
    """Check whether a fault selects pods in such a way that it would hit any further one too."""
    texts = (*getattr(hit.fault, "targets", ()), *getattr(hit.fault, "peers", ()))
    selectors = [selector for text in texts for selector in parse_selectors(text)]
    return all(s.pattern.startswith("pod/") and not (s.count or s.is_name) for s in selectors)


def strategy_of(workload: Workload) -> str:
    """Quote the fields that set the pace of a workload's rollout."""
    strategy = workload.strategy
    pace = fields(strategy.get("rollingUpdate", {}), "maxSurge", "maxUnavailable")
    return pace or f"type: {strategy.get('type')}"


def stops_all(workload: Workload) -> bool:
    """Check whether a workload's strategy lets all of its pods be unavailable at once."""
    return workload.strategy.get("type") == "Recreate" or workload.unavailable >= len(workload.pods)


def toleration(workload: Workload) -> str:
    """Say for how long a workload's pods stay on a node that is lost."""
    matching = [
        found.get("tolerationSeconds")
        for found in workload.pods[0]["spec"].get("tolerations", ())
        if found.get("key", "") in ("", "node.kubernetes.io/unreachable")
        and found.get("effect", "") in ("", "NoExecute")
    ]
    if not matching:
        return ""
    return FOR_EVER if matching[0] is None else f"tolerates {matching[0]} s"
