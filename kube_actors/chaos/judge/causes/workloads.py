"""Diagnoses a run: failed requests, lost redundancy, blocked drains and stuck rollouts. Pure."""

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

from kube_actors.chaos.judge.causes import kinds
from kube_actors.chaos.judge.causes.kinds import Cause, Diagnosis, Harm
from kube_actors.chaos.judge.causes.losses import pods_at, victims
from kube_actors.chaos.judge.causes.obstacles import Obstacle, find_obstacles, obstacles_in
from kube_actors.chaos.judge.causes.requests import colocated, diagnose_requests
from kube_actors.chaos.judge.causes.signals import signals_of
from kube_actors.chaos.plan import READY, TERMINATING, Workload, count_ready, majority
from kube_actors.chaos.record import Exit, Hit, Record

_SHORT_MIN_S: Final = 2.0
_SLOW_STOP_S: Final = 100.0
_EVICTION_S: Final = 360.0
"""How long a node must be down before its pods should have been evicted.

By default, a dead node is noticed after 50 s, and its pods are evicted 300 s later.
"""


def diagnose(record: Record, crashes: Sequence[Exit]) -> list[Diagnosis]:
    """Diagnose each outage, lost quorum, blocked drain or other harm in the record of a run.

    A diagnosis names a root cause only if the record shows it.
    """
    obstacles = find_obstacles(record, signals_of(record))
    found = [] if record.is_preparation else diagnose_requests(record, obstacles, crashes)
    for name, workload in record.application.workloads.items():
        if name in record.pods and record.hits:
            found += _WorkloadRun(record, workload, obstacles, crashes).diagnose()
    return found


class _WorkloadRun:
    """Diagnoses what the faults of one run did to one workload, apart from failed requests."""

    def __init__(
        self,
        record: Record,
        workload: Workload,
        obstacles: Sequence[Obstacle],
        crashes: Sequence[Exit],
    ) -> None:
        self._record, self._workload, self._name = record, workload, workload.name
        self._obstacles, self._timeline = obstacles, record.pods[workload.name]
        self._crashes = [crash for crash in crashes if crash.workload == workload.name]
        self._hit = record.sole_fault
        has_given_up = record.stop is not None and record.stop.phase == "recovery"
        is_short = count_ready(self._timeline[-1][1]) < workload.replicas
        self._is_stuck = has_given_up and is_short

    def diagnose(self) -> Iterator[Diagnosis]:
        if hit := self._hit:
            yield from self._lost_margin(hit)
        yield from self._held_replacements()
        if hit:
            yield from self._stranded_pod(hit)
        yield from self._lone_start()
        yield from self._held_drain()
        yield from self._unfinished_rollout()

    def _diagnosis(
        self, harm: Harm, cause: Cause | None = None, obstacles: Sequence[Obstacle] = ()
    ) -> Diagnosis:
        earlier = cause.moved_by if isinstance(cause, kinds.Colocated) else ()
        faults = (*earlier, self._hit) if self._hit else tuple(self._record.hits)
        waiting = {pod.name for pod in self._timeline[-1][1] if pod.state != READY}
        crashes = tuple(crash for crash in self._crashes if crash.pod in waiting)
        names = (self._name,)
        return Diagnosis(self._name, names, harm, cause, faults, tuple(obstacles), (), crashes)

    def _time_below_s(self, workloads: Sequence[str], count: int, begin_s: float) -> float:
        """Return for how long ``workloads`` had fewer than ``count`` ready pods after ``begin_s``.

        A negligibly short time is returned as 0.
        """
        pods = self._record.pods
        changes = {at_s for name in workloads for at_s, _ in pods[name] if at_s > begin_s}
        total_s = sum(
            end_s - at_s
            for at_s, end_s in pairwise(sorted({begin_s, *changes, self._record.end_s}))
            if count_ready(pods_at(pods, workloads, end_s)) < count
        )
        return total_s if total_s >= _SHORT_MIN_S else 0.0

    def _lost_margin(self, hit: Hit) -> Iterator[Diagnosis]:
        """Diagnose a fault that broke a quorum or a PodDisruptionBudget, but left a pod ready."""
        workload, names = self._workload, [self._name]
        count = len(victims(self._record.pods, names, hit))
        if not count or self._time_below_s(names, 1, hit.begin_s):
            return
        budgets, others = [], self._record.application.workloads.items()
        # A budget that allows no disruption at all is reported with the drains.
        for budget in (
            each for each in workload.budgets if each["status"].get("disruptionsAllowed")
        ):
            covered = [name for name, other in others if budget in other.budgets]
            desired = budget["status"]["desiredHealthy"]
            if short_s := self._time_below_s(covered, desired, hit.begin_s):
                budgets.append((budget, short_s))
        without_majority_s = self._time_below_s(names, majority(workload), hit.begin_s)
        if not (budgets or without_majority_s):
            return
        cause: Cause = kinds.SeveralHit(count)
        if hit.fault.name == "rollout-restart" and workload.unavailable > 1:
            cause = kinds.RolloutPace()
        elif majority(workload) == workload.replicas:
            cause = kinds.EvenQuorum()
        elif count > 1:
            cause = colocated(self._record, workload, hit, count) or cause
        yield self._diagnosis(kinds.LostMargin(without_majority_s, tuple(budgets)), cause)

    def _held_replacements(self) -> Iterator[Diagnosis]:
        """Diagnose pod replacements that were delayed after one fault, or never happened."""
        record = self._record
        if not (self._hit or self._is_stuck) or self._name in record.unfinished:
            return
        begin_s = self._hit.begin_s if self._hit and not self._is_stuck else record.end_s
        for found in obstacles_in(self._obstacles, [self._name], begin_s):
            signal = found.signal
            is_expected = found.is_intended or signal.reason.endswith("BackOff")
            if self._is_stuck:
                yield self._diagnosis(kinds.HeldReplacement(None), obstacles=[found])
            elif signal.end_s < math.inf and not (is_expected or found.had_started):
                waited_s = min(signal.end_s, record.end_s) - signal.begin_s
                yield self._diagnosis(kinds.HeldReplacement(waited_s), obstacles=[found])

    def _stranded_pod(self, hit: Hit) -> Iterator[Diagnosis]:
        """Diagnose a Deployment that was unusually slow to replace a pod on a dead node."""
        workload = self._workload
        if hit.end_s - hit.begin_s < _EVICTION_S or workload.kind != "Deployment":
            return
        pods = pods_at(self._record.pods, (self._name,), hit.end_s)
        is_left = any(pod.node in hit.targets and pod.state != TERMINATING for pod in pods)
        if is_left and 0 < count_ready(pods) < workload.replicas:
            is_tolerated = (workload.lost_node_s or 0) > hit.end_s - hit.begin_s - 60
            if is_tolerated:
                yield self._diagnosis(kinds.StrandedPod(), kinds.LongToleration())

    def _lone_start(self) -> Iterator[Diagnosis]:
        """Diagnose a StatefulSet whose first pod had to get ready alone after a full restart."""
        workload = self._workload
        is_ordered = workload.object["spec"].get("podManagementPolicy") == "OrderedReady"
        if not (self._record.is_preparation and workload.replicas > 1 and is_ordered):
            return
        alone = [pods[0] for _, pods in self._timeline if len(pods) == 1 and pods[0].state != READY]
        has_failed = self._is_stuck and len(self._timeline[-1][1]) < workload.replicas
        # A scripted pod passes any probe, even one that needs a peer. A TCP probe is unlikely to.
        is_untested = any(
            container["image"] in self._record.scripted
            and container.get("readinessProbe", {}).keys() & {"exec", "httpGet", "grpc"}
            for container in workload.template["spec"]["containers"]
        )
        if alone and (has_failed or is_untested):
            yield self._diagnosis(kinds.LoneStart(alone[-1], has_failed), kinds.OrderedReady())

    def _held_drain(self) -> Iterator[Diagnosis]:
        holdup, hits = self._record.holdups.get(self._name), self._record.hits
        # With several faults, a drain may be ended early or be delayed by another fault.
        if holdup is None or len(hits) != 1:
            return
        (drain,), budgets = hits, tuple(self._workload.budgets)
        if not holdup.refusal:
            pods = pods_at(self._record.pods, (self._name,), drain.end_s)
            is_stopping = any(p.state == TERMINATING and p.node in drain.targets for p in pods)
            if holdup.duration_s >= _SLOW_STOP_S and is_stopping:
                yield self._diagnosis(holdup, kinds.SlowStop())
        elif len(budgets) > 1 or (budgets and not budgets[0]["status"].get("disruptionsAllowed")):
            yield self._diagnosis(holdup, kinds.StrictBudgets(budgets))
        else:
            held = obstacles_in(self._obstacles, [self._name], drain.end_s - 1, drain.end_s)
            yield self._diagnosis(holdup, obstacles=held)

    def _unfinished_rollout(self) -> Iterator[Diagnosis]:
        record, workload = self._record, self._workload
        # Repeated rollouts may overlap, and the sweep has tried each rollout alone.
        if self._name not in record.unfinished or record.is_preparation:
            return
        held, pods = (
            obstacles_in(self._obstacles, [self._name], record.end_s),
            self._timeline[-1][1],
        )
        waiting = next((pod for pod in pods if pod.state != READY), None)
        crashes = [crash for crash in self._crashes if waiting and crash.pod == waiting.name]
        first = {pod.name for pod in self._timeline[0][1]}
        keeps_old_pod = workload.kind != "StatefulSet" and not workload.unavailable
        cause: Cause | None = None
        if keeps_old_pod and any(found.needs_room for found in held):
            cause = kinds.NoRoom()
        elif keeps_old_pod and crashes and any(p.name in first and p.state == READY for p in pods):
            cause = kinds.CrashBesideOldPod(crashes[-1], _claims(workload))
        yield self._diagnosis(kinds.UnfinishedRollout(waiting), cause, held)


def _claims(workload: Workload) -> tuple[str, ...]:
    volumes = workload.template["spec"].get("volumes", ())
    claims = filter(None, (volume.get("persistentVolumeClaim") for volume in volumes))
    return tuple(claim["claimName"] for claim in claims)
