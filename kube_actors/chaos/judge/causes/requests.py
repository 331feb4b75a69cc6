"""Traces the failed requests of a Service back to the pods that were down and the faults. Pure."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from attrs import evolve

from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.judge.causes.kinds import Cause, Diagnosis, FailedRequests, Wait
from kube_actors.chaos.judge.causes.losses import (
    LAG_S,
    ORDINARY_OPERATIONS,
    Loss,
    find_losses,
    is_during,
    losses_of_all_pods,
    movers,
    pods_at,
    starts_of,
    victims,
)
from kube_actors.chaos.judge.causes.obstacles import Obstacle, obstacles_in
from kube_actors.chaos.plan import (
    HEALTH_CHECK_S,
    READY,
    REQUEST_S,
    ROLLOUTS,
    STARTING,
    TERMINATING,
    Workload,
    first_share,
    state_of,
)
from kube_actors.chaos.record import (
    NO_ENDPOINT,
    NO_LOCAL_POD,
    NODE_DOWN,
    NOT_LISTENING,
    REFUSED,
    STOPPED,
    UNANSWERED,
    WAITED,
    Exit,
    Hit,
    Record,
    Traffic,
)
from kube_actors.faults import parse_selectors

_OUTAGE_MIN_S: Final = 1.05
"""The shortest outage that is diagnosed as an outage.

Endpoint propagation explains shorter outages, so they are diagnosed as single errors.
"""
_ROUTING_S: Final = HEALTH_CHECK_S + REQUEST_S
"""The longest time for which a proxy or load balancer still sends to a removed endpoint."""
_SAMPLES: Final = 20
_NO_POD: Final = (NO_ENDPOINT, NO_LOCAL_POD, NODE_DOWN, STOPPED)
"""The reasons of failed requests that reached no running pod."""
_STOPPING: Final = ("kill", "crash", "shutdown")
_CLUSTER_TARGETS: Final = ("node/", "master/", "store/")


def diagnose_requests(
    record: Record, obstacles: Sequence[Obstacle], crashes: Sequence[Exit]
) -> list[Diagnosis]:
    """Return a diagnosis for each Service, probe or workload that had failed requests."""
    chains = {
        name: _Chain(record, name, obstacles)
        for name, traffic in record.traffic.items()
        if traffic.failed
    }
    found = []
    for chain in chains.values():
        diagnosis, harm = chain.diagnose(chains.values()), chain.harm
        own = (crash for crash in crashes if crash.workload in diagnosis.workloads)
        during = (c for c in own if harm.begin_s - REQUEST_S <= c.seen_s <= harm.end_s + LAG_S)
        found.append(evolve(diagnosis, crashes=tuple(during)))
    return found


class _Chain:
    """The failed requests of one Service, probe or workload, and when its pods were down.

    Attributes:
        lost: In an outage, the downtime of every pod that had served. Empty if any pod still
            answered.
        early_start: The cause, if new pods without a readiness probe explain the failed requests.
    """

    def __init__(self, record: Record, subject: str, obstacles: Sequence[Obstacle]) -> None:
        self._record, self.subject, self._traffic = record, subject, record.traffic[subject]
        known = record.application.workloads
        self.names = tuple(n for n in self._traffic.workloads if n in known and n in record.pods)
        self._workloads = [known[name] for name in self.names]
        # The pods of an earlier run may still be stopping.
        states = (state_of(pod).state for each in self._workloads for pod in each.pods)
        self._replicas = sum(state != TERMINATING for state in states)
        self._selects_one = self._traffic.endpoints == 1 < self._replicas
        has_gap = self._selects_one or any(map(_leaves_gap, self._workloads))
        self.harm = harm = _failed_requests(self._traffic, 0 if has_gap else _OUTAGE_MIN_S)
        self._losses = find_losses(record, self.names)
        self._obstacles: tuple[Obstacle, ...] = ()
        self.lost: list[Loss] = []
        self.early_start = self._early_start() if self.names else None
        if harm.is_outage and self.names:
            self._obstacles = obstacles_in(obstacles, self.names, harm.begin_s, harm.end_s)
            self.lost = self._lost_pods() if harm.reason in (*UNANSWERED, WAITED) else []

    def _lost_pods(self) -> list[Loss]:
        begin_s = self.harm.begin_s
        if not self._selects_one:
            return losses_of_all_pods(self._record, self.names, self._losses, begin_s)
        # The record does not name the endpoint's pod, so take the pod that failed as the outage
        # began.
        return [each for each in self._losses if abs(each.begin_s - begin_s) <= _ROUTING_S]

    @property
    def is_taken_by_faults(self) -> bool:
        """True if every pod of this Service or workload was down, and each because of a fault."""
        return bool(self.lost) and all(loss.by for loss in self.lost)

    def diagnose(self, others: Iterable["_Chain"]) -> Diagnosis:
        """Diagnose this Service's failed requests; ``others`` are the Services that it may need.

        A root cause is named only if recorded events prove it.
        """
        cause: Cause | None
        if self.is_taken_by_faults:
            faults = _faults_of(self.lost)
            cause = self._why_no_pod_was_left(faults)
        elif needs := self._needed([each for each in others if self._follows(each)]):
            faults = [hit for each in needs for hit in _faults_of(each.lost)]
            lingered_s = self.harm.end_s - max(each.harm.end_s for each in needs)
            cause = kinds.Dependency(_one_name_each(needs), max(lingered_s, 0))
        elif self.early_start and self.harm.is_outage and (faults := _faults_of(self._lost_pods())):
            # If no pod was left, a probe would only have changed the error that the requests got.
            cause = self._why_no_pod_was_left(faults) or self.early_start
        else:
            cause, faults = self._why_some_failed()
        if isinstance(cause, kinds.Colocated):
            faults += cause.moved_by
        had_no_pod = self.lost or self.early_start or self.harm.reason == NO_ENDPOINT
        has_waited = self.harm.is_outage and had_no_pod
        is_own = not (self._selects_one or isinstance(cause, kinds.Dependency | kinds.EarlyStart))
        needed = self._with_later_faults(faults or self._faults_at_the_time())
        waits = self._waits(needed) if has_waited and is_own and self.names else ()
        return Diagnosis(self.subject, self.names, self.harm, cause, needed, self._obstacles, waits)

    def _why_no_pod_was_left(self, faults: Sequence[Hit]) -> Cause | None:
        record, workload, first = self._record, self._workloads[0], faults[0]
        nodes = {name for hit in faults for name in hit.targets} & record.application.zones.keys()
        names = [hit.fault.name for hit in faults]
        if self._selects_one:
            return kinds.SingleEndpoint(self._replicas)
        if nodes == record.application.zones.keys():
            return kinds.EveryNode()
        if set(names) <= set(ROLLOUTS) and stops_all(workload):
            return kinds.RolloutPace()
        if set(names) <= set(ROLLOUTS) and not _leaves_gap(workload):  # The new pod starts first.
            return self._why_some_failed()[0]
        if self._replicas == 1:
            return None if _hits_every_replica(first) else kinds.SingleReplica()
        if names.count("drain") > 1 and not workload.budgets:
            return kinds.UnlimitedDrains()
        if len(faults) == 1 and all(loss.pod.node in nodes for loss in self.lost):
            count = len(self.lost)
            return colocated(record, workload, first, count) or kinds.SeveralHit(count, True)
        return self._why_some_failed()[0] if set(names) <= set(ORDINARY_OPERATIONS) else None

    def _follows(self, other: "_Chain") -> bool:
        """Check whether this Service began to fail while faults had taken ``other`` down."""
        was_starting = other.early_start and other.harm.is_outage and not self.early_start
        if not (other.is_taken_by_faults or was_starting) or set(self.names) & set(other.names):
            return False
        begin_s, end_s = other.harm.begin_s - REQUEST_S, other.harm.end_s + REQUEST_S
        if not (self.names and begin_s <= self.harm.begin_s <= end_s):
            return False
        has_lost_pod = any(loss.by for loss in self._losses)
        return not (has_lost_pod and self.harm.reason in (NODE_DOWN, STOPPED))

    def _needed(self, others: Sequence["_Chain"]) -> list["_Chain"]:
        """Return the failing Services in ``others`` on which this Service provably depends."""
        if rings := list(_rings(self._record.links, self.names)):
            near = ([each for each in others if not ring.isdisjoint(each.names)] for ring in rings)
            return next(filter(None, near), [])
        # Without packet counts, a dependency is proven only if the run's one fault hit nothing
        # else.
        touched = {
            name
            for hit in self._record.hits
            for name in self._record.pods
            if hit.begin_s <= self.harm.end_s and victims(self._record.pods, (name,), hit)
        }
        is_sole = len(self._record.hits) == 1
        return [each for each in others if is_sole and touched <= set(each.names)]

    def _why_some_failed(self) -> tuple[Cause | None, list[Hit]]:
        """Return the cause of failed requests when faults did not take down every pod.

        The responsible faults are returned too. The cause is None if it is unknown, as when the
        downtime of pods does not account for most failed requests.
        """
        reason, spec = self.harm.reason, self._record.application.spec_of(self.subject)
        covered, needed = set[int](), []
        for loss in sorted((each for each in self._losses if each.by), key=self._fit, reverse=True):
            if not covered.issuperset(seconds := self._seconds_near(loss)):
                covered.update(seconds)
                needed.append(loss)
        faults = _faults_of(needed)
        if self.early_start:
            is_published = spec.get("publishNotReadyAddresses")
            return (kinds.PublishedUnready() if is_published else self.early_start), faults
        if 2 * sum(self._traffic.failures[second] for second in covered) < self._traffic.failed:
            return None, []
        is_graceful = all(hit.fault.name in ORDINARY_OPERATIONS for hit in faults)
        if spec.get("publishNotReadyAddresses") and reason in (STOPPED, NOT_LISTENING):
            return kinds.PublishedUnready(), faults
        # A server that closes its port at SIGTERM may go on running for a while.
        if is_graceful and reason in (STOPPED, NOT_LISTENING):
            return kinds.EarlyStop(), faults
        if reason in (NODE_DOWN, STOPPED) and not self.harm.is_outage:
            return kinds.StaleEndpoint(), faults
        return None, faults

    def _fit(self, loss: Loss) -> tuple[bool, int, int]:
        """Return a sort key that ranks how well a pod's downtime explains the failed requests.

        Only a fault that stops a node explains requests to a dead node. Otherwise the failures near
        the downtime decide, and then those within it.
        """
        seconds, by = self._seconds_near(loss), loss.by
        stops_node = bool(by and by.fault.name in _STOPPING and loss.pod.node in by.targets)
        within = sum(is_during(loss, second, second + 1) for second in seconds)
        return stops_node and self.harm.reason == NODE_DOWN, len(seconds), within

    def _seconds_near(self, loss: Loss) -> list[int]:
        """Return the seconds with failed requests that fall in or near one pod's downtime."""
        spec = self._workloads[0].template["spec"]
        end_s = loss.end_s
        if end_s == math.inf and loss.by:
            end_s = max(loss.begin_s, loss.by.end_s) + spec.get("terminationGracePeriodSeconds", 30)
        begin_s, end_s = loss.begin_s - REQUEST_S - 1, end_s + _ROUTING_S
        return [second for second in self._traffic.failures if begin_s <= second <= end_s]

    def _early_start(self) -> kinds.EarlyStart | None:
        containers = [c for each in self._workloads for c in each.template["spec"]["containers"]]
        unprobed = [c for c in containers if not c.keys() & {"readinessProbe", "startupProbe"}]
        is_refused = self.harm.reason in (NOT_LISTENING, REFUSED)
        is_evident = False
        if len(unprobed) == len(containers):
            is_evident = self.harm.reason == NOT_LISTENING and self._follows_a_start()
        else:  # A container without a port, such as a log shipper, needs no probe.
            unprobed = [found for found in unprobed if found.get("ports")]
        if not (unprobed and (is_evident or self._has_failed_on_new_pods())):
            return None
        return kinds.EarlyStart(tuple(dict.fromkeys(c["name"] for c in unprobed)), not is_refused)

    def _has_failed_on_new_pods(self) -> bool:
        """Check whether requests failed from the start of a pod on, until that pod could serve."""
        record, harm = self._record, self.harm
        if harm.reason in _NO_POD or self._traffic.is_cut_short:
            return False
        ready = {p.name for p in pods_at(record.pods, self.names, harm.end_s) if p.state == READY}
        starts = (start for name in self.names for start in starts_of(record, name))
        since_s = min(
            (at_s for pod, at_s in starts if pod in ready and at_s >= harm.begin_s - _ROUTING_S),
            default=math.inf,
        )
        others = [hit for hit in record.hits if hit.fault.name not in ORDINARY_OPERATIONS]
        failing = [at_s for at_s in self._traffic.failures if harm.begin_s - 1 < at_s < harm.end_s]
        explained = [
            at_s
            for at_s in failing
            if at_s + 1 > since_s and not any(hit.begin_s <= at_s < hit.end_s for hit in others)
        ]
        # An old pod that stops explains the errors just after its deletion, but no outage.
        is_late = (
            all(abs(s - loss.begin_s) > REQUEST_S for loss in self._losses) for s in explained
        )
        is_lasting = self._traffic.outage_s > _OUTAGE_MIN_S or any(is_late)
        return is_lasting and 2 * len(explained) > len(failing)

    def _follows_a_start(self) -> bool:
        """Check whether requests began to fail just when a pod or container was replaced."""
        first_s = self.harm.begin_s
        return any(
            is_during(loss, first_s - _ROUTING_S, first_s + _ROUTING_S) for loss in self._losses
        )

    def _faults_at_the_time(self) -> list[Hit]:
        """Return the faults active while requests failed, or else the last earlier fault."""
        earlier = [hit for hit in self._record.hits if hit.begin_s <= self.harm.end_s]
        active = [hit for hit in earlier if hit.end_s >= self.harm.begin_s - LAG_S]
        return active or sorted(earlier, key=lambda hit: hit.end_s)[-1:]

    def _with_later_faults(self, faults: Sequence[Hit]) -> tuple[Hit, ...]:
        """Return ``faults`` and the later faults that prolonged the outage, in order of time."""

        def prolongs(hit: Hit) -> bool:
            if hit.begin_s > self.harm.end_s or hit.end_s < self.harm.begin_s - LAG_S:
                return False
            is_of_cluster = any(name.startswith(_CLUSTER_TARGETS) for name in hit.targets)
            has_victims = victims(self._record.pods, self.names, hit)
            return bool((self.lost and has_victims) or (self._obstacles and is_of_cluster))

        return tuple(hit for hit in self._record.hits if hit in faults or prolongs(hit))

    def _waits(self, faults: Sequence[Hit]) -> tuple[Wait, ...]:
        """Return, in order, what the pods waited for before they could serve again.

        A delay is listed only if it lasted at least a tenth of the outage.
        """
        step_s = (self.harm.end_s - self.harm.begin_s) / _SAMPLES
        times = (self.harm.begin_s + (index + 0.5) * step_s for index in range(_SAMPLES))
        counts = Counter(self._wait_at(time_s, faults) for time_s in times)
        return tuple(wait for wait, count in counts.items() if wait and count >= _SAMPLES / 10)

    def _wait_at(self, time_s: float, faults: Sequence[Hit]) -> Wait | None:
        if any(each.signal.begin_s <= time_s <= each.signal.end_s for each in self._obstacles):
            return None
        active = (hit for hit in faults if hit.begin_s <= time_s < hit.end_s)
        away = {
            name
            for hit in active
            if hit.fault.name not in ORDINARY_OPERATIONS
            for name in hit.targets
        }
        pods = pods_at(self._record.pods, self.names, time_s)
        if not pods or (self._workloads[0].kind == "Pod" and pods[0].state == TERMINATING):
            timelines = (self._record.pods[name] for name in self.names)
            is_replaced = self._workloads[0].kind != "Pod" and any(t[-1][1] for t in timelines)
            return None if is_replaced else "no replacement"
        pod = min(pods, key=lambda found: found.state == TERMINATING)
        if pod.state == TERMINATING:
            return "node away" if pod.node in away else "slow stop"
        if pod.state == STARTING and pod.node in away:
            return "toleration"
        if pod.state == STARTING:
            return "unready" if pod.name in away else "start"
        if pod.state == READY:
            return "probe" if self.early_start else None
        return pod._replace(name="", node="")


def _failed_requests(traffic: Traffic, outage_min_s: float) -> FailedRequests:
    if traffic.outage_s > outage_min_s:
        return FailedRequests(traffic.outage_reasons.most_common(1)[0][0], *traffic.worst, True)
    reason = traffic.reasons.most_common(1)[0][0]
    return FailedRequests(reason, min(traffic.failures), max(traffic.failures) + 1, False)


def _faults_of(losses: Iterable[Loss]) -> list[Hit]:
    faults: list[Hit] = []
    for loss in losses:
        if loss.by and loss.by not in faults:
            faults.append(loss.by)
    return faults


def _one_name_each(chains: Iterable[_Chain]) -> tuple[str, ...]:
    """Return the names of the failing Services, with one name for each set of workloads.

    If several Services or probes lead to the same workloads, the shortest name is used.
    """
    names: dict[tuple[str, ...], str] = {}
    for chain in sorted(chains, key=lambda each: len(each.subject)):
        names.setdefault(chain.names, chain.subject.partition(":")[0])
    return tuple(sorted(names.values()))


def _rings(links: Mapping[str, Sequence[str]], workloads: Sequence[str]) -> Iterator[set[str]]:
    """Yield the set of workloads that ``workloads`` talk to, then those two hops away, etc."""
    seen, ring = set(workloads), set(workloads)
    while ring := {other for name in ring for other in links.get(name, ())} - seen:
        seen |= ring
        yield ring


def stops_all(workload: Workload) -> bool:
    """Check whether a workload's strategy lets all of its pods be unavailable at once."""
    if workload.kind == "StatefulSet" and workload.replicas == 1:
        return False  # No strategy could keep its only pod, so the cause is the single replica.
    return workload.strategy.get("type") == "Recreate" or workload.unavailable >= workload.replicas


def _leaves_gap(workload: Workload) -> bool:
    """Check whether a rollout stops the old pod before it starts the new pod.

    A preStop hook cannot prevent the resulting outage.
    """
    return stops_all(workload) or (workload.replicas == 1 and workload.kind != "Deployment")


def _hits_every_replica(hit: Hit) -> bool:
    """Check whether a fault selects all of a workload's replicas, so adding one would not help."""
    texts = (*getattr(hit.fault, "targets", ()), *getattr(hit.fault, "peers", ()))
    selectors = [selector for text in texts for selector in parse_selectors(text)]
    are_whole = [s.pattern.startswith("pod/") and not (s.count or s.is_name) for s in selectors]
    return bool(are_whole) and all(are_whole)


def colocated(record: Record, workload: Workload, hit: Hit, count: int) -> kinds.Colocated | None:
    """Return the root cause ``Colocated``: ``count`` pods shared the node or zone that failed.

    Returns None if the fault's targets are neither a single node nor nodes of a single zone.
    """
    zones = record.application.zones
    is_zone, names = len(hit.targets) > 1, {zones.get(node) for node in hit.targets}
    if None in names or (is_zone and not (len(names) == 1 and all(names))):
        return None
    has_moved = count > first_share(workload, zones, is_zone=is_zone)
    moved_by = tuple(movers(record, workload.name, hit)) if has_moved else ()
    return kinds.Colocated(count, is_zone, has_moved, moved_by)
