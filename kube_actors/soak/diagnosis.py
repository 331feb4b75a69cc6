"""Explains what a run cost each Service, from the requests and pod states that it saw. Pure."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final, Literal, NamedTuple

from kube_actors.faults import parse_selectors
from kube_actors.soak import remedies
from kube_actors.soak.application import (
    READY,
    STARTING,
    TERMINATING,
    UNSCHEDULABLE,
    PodState,
    Workload,
)
from kube_actors.soak.remedies import Remedy
from kube_actors.soak.result import Hit, Result
from kube_actors.soak.traffic import (
    NO_ENDPOINT,
    NODE_DOWN,
    NOT_LISTENING,
    STOPPED,
    Traffic,
    seconds,
)

Kind = Literal[
    "outage", "strategy", "stop", "start", "drain", "rollout", "errors", "unmeasured", "warning"
]
_OUTAGE_MIN_S: Final = 1.05
"""A shorter outage is explained by the lag of endpoints, and is diagnosed by its requests."""
_GRACEFUL: Final = ("rollout-restart", "drain")
_SAMPLES: Final = 20


class Weakness(NamedTuple):
    """One way in which a run hurt ``subject``: a Service, a probe or a workload."""

    subject: str
    kind: Kind
    under: str
    cause: str
    remedy: Remedy = Remedy()
    outage_s: float = 0.0
    failed: int = 0


def diagnose(result: Result) -> Iterator[Weakness]:
    """Yield the weaknesses that a run has shown."""
    for subject, traffic in result.traffic.items():
        if traffic.failed:
            yield _Incident(result, subject, traffic).explain()
    for name, holdup in result.holdups.items():
        # A combination may end a drain early, or hold it up with another fault.
        if holdup.refusal and len(result.hits) == 1:
            yield Weakness(_subject(result, name), "drain", holdup.drain, *_blocked(result, name))
    for name in result.unfinished:
        waiting = [pod for pod in result.pods[name][-1][1] if pod.state != READY]
        cause, remedy = "the rollout did not finish", Remedy()
        if waiting:
            cause += f": a pod is {describe_state(waiting[0])}"
        if waiting and waiting[0].state == UNSCHEDULABLE:
            remedy = remedies.roll(result.application.workloads[name], unavailable=1)
        yield Weakness(_subject(result, name), "rollout", "rollout-restart", cause, remedy)


def describe_state(pod: PodState) -> str:
    """Complete the sentence "the pod is …"."""
    state = f"in {pod.state}" if pod.state[0].isupper() else pod.state
    return f"{state} ({pod.message})" if pod.message and "BackOff" not in state else state


def _subject(result: Result, workload: str) -> str:
    served = (name for name, traffic in result.traffic.items() if workload in traffic.workloads)
    return next(served, workload)


def _blocked(result: Result, name: str) -> tuple[str, Remedy]:
    budgets, holdup = result.application.workloads[name].budgets, result.holdups[name]
    if len(budgets) > 1:
        return f"{len(budgets)} budgets select its pods", Remedy("keep one budget")
    if budgets and not budgets[0]["status"].get("disruptionsAllowed"):
        return "its budget allows no disruption", remedies.allow_disruption(budgets[0])
    waiting = [pod for pod in result.pods_at((name,), result.hits[0].end_s) if pod.state != READY]
    why = f"a replacement is {describe_state(waiting[0])}" if waiting else holdup.refusal
    return f"the drain still waited after {seconds(holdup.duration_s)}: {why}", Remedy()


class _Incident:
    """The failed requests of one subject in one run, and the fault that they followed."""

    def __init__(self, result: Result, subject: str, traffic: Traffic) -> None:
        self._result, self._subject, self._traffic = result, subject, traffic
        self._workloads = [result.application.workloads[name] for name in traffic.workloads]
        # If the old pod is gone before the new one starts, no preStop hook closes the gap.
        has_gap = any(
            _stops_all(w) or (len(w.pods) == 1 and w.kind != "Deployment") for w in self._workloads
        )
        self._replicas = sum(len(workload.pods) for workload in self._workloads)
        self._selects_one = traffic.endpoints == 1 < self._replicas
        self._is_outage = traffic.outage_s > (0 if has_gap or self._selects_one else _OUTAGE_MIN_S)
        self._reasons = traffic.outage_reasons if self._is_outage else traffic.reasons
        span: tuple[float, float] = (min(traffic.failures), max(traffic.failures) + 1)
        self._begin_s, self._end_s = traffic.worst if self._is_outage else span
        earlier = [hit for hit in result.hits if hit.begin_s <= self._end_s]
        direct = [hit for hit in earlier if self._victims(hit)]
        self._hits = self._current(direct) if direct else self._current(earlier)
        if not any(hit.end_s >= self._begin_s or not hit.fault.spec.lasting for hit in self._hits):
            self._hits = self._current(earlier)

    def _current(self, hits: Sequence[Hit]) -> list[Hit]:
        """Return the faults that overlap the incident, or else the last to end before it."""
        overlapping = [hit for hit in hits if hit.end_s >= self._begin_s - 1]
        return overlapping or sorted(hits, key=lambda hit: hit.end_s)[-1:]

    def _pods(self, time_s: float) -> list[PodState]:
        return self._result.pods_at(self._traffic.workloads, time_s)

    def _victims(self, hit: Hit) -> list[PodState]:
        whole = set(self._traffic.workloads) & set(hit.targets)
        pods = self._pods(hit.begin_s)
        return [pod for pod in pods if whole or pod.name in hit.targets or pod.node in hit.targets]

    def explain(self) -> Weakness:
        """Return the cause and the remedy."""
        under = " + ".join(dict.fromkeys(map(self._label, self._hits))) or "no fault"
        found = self._explain_outage() if self._is_outage and self._hits else None
        kind, cause, remedy = found or self._explain_requests()
        figures = (self._traffic.outage_s, self._traffic.failed)
        return Weakness(self._subject, kind, under, cause, remedy, *figures)

    def _label(self, hit: Hit) -> str:
        """Name a fault briefly: the row already says whose pods it hit."""
        zones, name = self._result.application.zones, hit.fault.name
        if not zones.keys() & set(hit.targets) and self._victims(hit):
            return name
        zone = zones.get(hit.targets[0]) if len(hit.targets) > 1 else ""
        if zone and set(hit.targets) == {node for node in zones if zones[node] == zone}:
            return f"{name} zone {zone}"
        return f"{name} {','.join(getattr(hit.fault, 'targets', ()))}".strip()

    def _explain_outage(self) -> tuple[Kind, str, Remedy] | None:
        """Say why no pod was left. None if the pods were there, and failed the requests."""
        first, zones = self._hits[0], self._result.application.zones
        pods = [pod for pod in self._pods(first.begin_s) if pod.state != TERMINATING]
        reason = self._reasons.most_common(1)[0][0]
        if not (pods and self._victims(first)) or reason == NOT_LISTENING or "got" in reason:
            return None
        workload, nodes = self._workloads[0], {pod.node for pod in pods}
        hit_nodes = {name for hit in self._hits for name in hit.targets} & zones.keys()
        kind: Kind = "outage"
        if self._selects_one:
            return kind, f"it selects 1 of {self._replicas} pods", Remedy()
        if hit_nodes == zones.keys():
            cause, remedy = "every node was hit", Remedy()
        elif (
            first.fault.name == "rollout-restart" and len(self._hits) == 1 and _stops_all(workload)
        ):
            kind, cause = "strategy", "its strategy stops every pod before a new one is ready"
            remedy = remedies.roll(workload, unavailable=0)
        elif _hits_every_replica(first):
            return None
        elif self._replicas == 1:
            cause, remedy = "1 replica", remedies.add_replica(workload)
        elif [hit.fault.name for hit in self._hits].count("drain") > 1 and not workload.budgets:
            cause, remedy = "no budget limits the drains", Remedy("add a PodDisruptionBudget")
        elif len(self._hits) > 1 or not nodes <= hit_nodes:
            return None
        elif len(hit_nodes) == 1:
            cause, remedy = (
                f"{len(pods)} replicas on one node",
                remedies.spread(workload, zones=False),
            )
        elif len(names := {zones[node] for node in hit_nodes}) == 1 and all(names):
            cause, remedy = (
                f"{len(pods)} replicas in one zone",
                remedies.spread(workload, zones=True),
            )
        else:
            cause, remedy = f"the nodes of all {len(pods)} replicas were hit", Remedy()
        return kind, "; ".join([cause, *self._delays(workload)]), remedy

    def _delays(self, workload: Workload) -> list[str]:
        """Return, in order, what the pods waited for during at least a tenth of the outage."""
        step_s = (self._end_s - self._begin_s) / _SAMPLES
        times = (self._begin_s + (index + 0.5) * step_s for index in range(_SAMPLES))
        counts = Counter(self._delay_at(workload, time_s) for time_s in times)
        return [text for text, count in counts.items() if text and count >= _SAMPLES / 10]

    def _delay_at(self, workload: Workload, time_s: float) -> str:
        active = [hit for hit in self._hits if hit.begin_s <= time_s < hit.end_s]
        lost = {name for hit in active if hit.fault.name not in _GRACEFUL for name in hit.targets}
        pods = self._pods(time_s)
        if not pods or (workload.kind == "Pod" and pods[0].state == TERMINATING):
            return "nothing replaces its pod"
        pod = min(pods, key=lambda found: found.state == TERMINATING)
        if pod.state == TERMINATING:
            return "not replaced until its node returns" if pod.node in lost else "slow to stop"
        if pod.state == STARTING and pod.node in lost:
            return _toleration(workload)
        if pod.state == STARTING:
            return "not ready" if pod.name in lost else "waits to become ready"
        return "" if pod.state == READY else describe_state(pod)

    def _explain_requests(self) -> tuple[Kind, str, Remedy]:
        traffic = self._traffic
        reason, count = self._reasons.most_common(1)[0]
        cause = f"{count:,} of {traffic.sent:,} requests {reason}"
        if not self._subject.startswith("service/"):
            cause = "no pod was ready and reachable"
        if not self._workloads:
            return "errors", cause, Remedy()
        workload = self._workloads[0]
        is_graceful = self._hits and all(hit.fault.name in _GRACEFUL for hit in self._hits)
        containers = workload.template["spec"]["containers"]
        has_probe = any(found.keys() & {"readinessProbe", "startupProbe"} for found in containers)
        spec = self._result.application.spec_of(self._subject)
        if spec.get("publishNotReadyAddresses") and reason in (STOPPED, NOT_LISTENING):
            remedy = Remedy("give its clients a Service without publishNotReadyAddresses")
            return "errors", f"{cause}: it publishes pods that are not ready", remedy
        # A server that closes its port at SIGTERM may go on running for a while.
        if is_graceful and (reason == STOPPED or (reason == NOT_LISTENING and has_probe)):
            cause += _assumption(workload, self._result.scripted)
            return "stop", cause, remedies.sleep_before_stop(workload)
        if reason == NOT_LISTENING and not has_probe:
            return "start", cause, remedies.probe_readiness(workload)
        if reason == NO_ENDPOINT and self._is_outage:
            cause = "; ".join([cause, *self._delays(workload)])
        if reason == NODE_DOWN and not self._is_outage:
            cause += f", over {seconds(len(traffic.failures))}"
        can_retry = reason in (NODE_DOWN, STOPPED) and not self._is_outage
        return "errors", cause, Remedy("retry in its clients" if can_retry else "")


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


def _stops_all(workload: Workload) -> bool:
    """Check whether a Deployment's strategy lets all of its pods be unavailable at once."""
    strategy = workload.object["spec"].get("strategy", {})
    allowed = strategy.get("rollingUpdate", {}).get("maxUnavailable", 0)
    is_all = allowed >= len(workload.pods) if isinstance(allowed, int) else allowed == "100%"
    return bool(is_all or strategy.get("type") == "Recreate")


def _toleration(workload: Workload) -> str:
    matching = [
        toleration.get("tolerationSeconds")
        for toleration in workload.pods[0]["spec"].get("tolerations", ())
        if toleration.get("key", "") in ("", "node.kubernetes.io/unreachable")
        and toleration.get("effect", "") in ("", "NoExecute")
    ]
    if not matching:
        return ""
    return "tolerates a lost node for ever" if matching[0] is None else f"tolerates {matching[0]} s"
