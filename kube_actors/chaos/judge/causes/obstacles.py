"""Finds the Events and pod conditions that show why a pod was removed or could not start. Pure.

Such an Event or condition is called an obstacle. Other Warning Events are listed in the report, but
are never given as a cause.
"""

import math
import re
from collections.abc import Iterable, Sequence
from enum import Enum
from typing import Final, NamedTuple

from kube_actors.chaos.judge.causes.losses import victims
from kube_actors.chaos.judge.causes.signals import SCHEDULING, Signal, signals_of
from kube_actors.chaos.plan import READY, Application, pods_by_workload, state_of
from kube_actors.chaos.record import PodTimeline, Record

_PATIENCE_S: Final = 45.0
"""Shorter waits are normal when a pod is replaced, for example for the old pod's host port."""
_BLOCKING: Final = re.compile(
    r"Failed(Create|Scheduling|Mount|AttachVolume|MapVolume|PostStartHook)\w*|\w*BackOff"
    r"|Err\w*|InvalidImageName|\w+Error|OutOf\w+"
)
"""Matches the reasons of Events and container states that keep a pod from starting."""
_REJECTED_PROBE: Final = re.compile(r"(\w+) probe failed: .*statuscode: (40[0-5])")


class Blocker(Enum):
    """A Kubernetes mechanism that can block or remove a pod.

    The value is a regular expression that is searched in a signal's ``reason: message``.
    """

    WEBHOOK_FAILS = 'failed calling webhook "([^"]+)"'
    WEBHOOK_DENIES = 'admission webhook "([^"]+)" denied'
    QUOTA_FULL = r"exceeded quota: ([\w.-]+)"
    QUOTA_NEEDS_RESOURCES = r"failed quota: ([\w.-]+)"
    POD_SECURITY = "violates PodSecurity"
    LIMIT_RANGE = "usage per (?:Container|Pod)"
    SERVICE_ACCOUNT = "^FailedCreate: .*service ?account"
    PRIORITY_CLASS = "no PriorityClass"
    PREEMPTION = "^Preempt"
    EVICTION = "^Evicted"
    RESOURCES = r"Insufficient ([\w./-]*\w)"
    HOST_PORT = "free ports"
    ANTI_AFFINITY = "anti-affinity rules"
    AFFINITY = "match pod affinity"
    NODE_CHOICE = "node affinity/selector"
    SPREAD = "topology spread"
    VOLUME_LOCATION = "volume node affinity|volume zone"
    NO_VOLUME = "unbound immediate|persistent volumes to bind"
    ATTACHED_ELSEWHERE = "Multi-Attach"
    SINGLE_POD_VOLUME = "ReadWriteOncePod"
    PROBE_RESTART = "^Killing: .*failed (liveness|startup) probe"
    PROBE_FAILS = "^Unhealthy: (Liveness|Startup|Readiness) probe"


_AT_ONCE: Final = {
    Blocker.WEBHOOK_FAILS,
    Blocker.WEBHOOK_DENIES,
    Blocker.PREEMPTION,
    Blocker.EVICTION,
    Blocker.PROBE_RESTART,
}
_TIES_TO_NODE: Final = {
    Blocker.HOST_PORT,
    Blocker.ANTI_AFFINITY,
    Blocker.NODE_CHOICE,
    Blocker.VOLUME_LOCATION,
}


class Obstacle(NamedTuple):
    """An Event or pod condition that reports why a pod was blocked or removed.

    Attributes:
        blockers: Each responsible Kubernetes mechanism, with the name that the message gives, such
            as a webhook's, or "".
        had_started: True if the pod had served since before the faults, so it was not starting.
        probe_status: The status from 400 to 405 that the failing probe got, or 0.
    """

    signal: Signal
    blockers: tuple[tuple[Blocker, str], ...]
    had_started: bool = False
    probe_status: int = 0

    @property
    def key(self) -> str:
        """A key that is equal for two blocked pods with the same cause, even in different runs."""
        return "|".join(name or each.name for each, name in self.blockers) or self.signal.reason

    def has(self, *blockers: Blocker) -> bool:
        """Check whether the Event or condition names any of the given blocking mechanisms."""
        return any(each in blockers for each, _ in self.blockers)

    @property
    def is_intended(self) -> bool:
        """True if the pod is expected to be Pending: it is tied to one node, or no node is left."""
        return self.has(*_TIES_TO_NODE) or (self.signal.reason == SCHEDULING and not self.blockers)

    @property
    def needs_room(self) -> bool:
        """True if the blocked pod may be able to start once another pod stops."""
        waits_for_node = self.signal.reason in (SCHEDULING, "FailedAttachVolume")
        return waits_for_node or self.has(Blocker.QUOTA_FULL)


def find_obstacles(record: Record, signals: Sequence[Signal]) -> list[Obstacle]:
    """Return the Events and pod conditions that show why a pod was removed or started very late."""
    obstacles = []
    for signal in signals:
        text = f"{signal.reason}: {signal.message}"
        matches = ((each, re.search(each.value, text)) for each in Blocker)
        blockers = tuple((each, _name(each, found)) for each, found in matches if found)
        obstacle = Obstacle(signal, blockers)
        if obstacle.has(Blocker.PROBE_RESTART, Blocker.PROBE_FAILS):
            status = _probe_status(signal, blockers[-1][1], signals)
            obstacle = Obstacle(signal, blockers, _had_started(record, signal), status)
        if _is_serious(obstacle):
            obstacles.append(obstacle)
    return obstacles


def _name(blocker: Blocker, match: re.Match[str]) -> str:
    name = "".join(match.groups())
    return name.lower() if blocker is Blocker.PROBE_FAILS else name


def _is_serious(obstacle: Obstacle) -> bool:
    duration_s = obstacle.signal.end_s - obstacle.signal.begin_s
    if obstacle.has(Blocker.PROBE_FAILS):  # Probes fail in every start.
        return duration_s == math.inf
    if obstacle.has(*_AT_ONCE):
        return True
    return bool(_BLOCKING.fullmatch(obstacle.signal.reason)) and duration_s >= _PATIENCE_S


def _probe_status(signal: Signal, probe: str, signals: Sequence[Signal]) -> int:
    for other in (each for each in signals if each.object == signal.object):
        if (found := _REJECTED_PROBE.match(other.message)) and found[1].lower() == probe:
            return int(found[2])
    return 0


def _had_started(record: Record, signal: Signal) -> bool:
    timeline = record.pods.get(signal.workload)
    first = timeline[0][1] if timeline else ()
    earlier = (hit for hit in record.hits if hit.begin_s <= signal.begin_s + 1)
    hit_pods = {p.name for hit in earlier for p in victims(record.pods, (signal.workload,), hit)}
    was_ready = any((pod.name, pod.state) == (signal.object, READY) for pod in first)
    return was_ready and signal.object not in hit_pods


def obstacles_in(
    obstacles: Iterable[Obstacle], workloads: Iterable[str], begin_s: float, end_s: float = math.inf
) -> tuple[Obstacle, ...]:
    """Return what blocked or removed the pods of ``workloads`` in a period, once for each cause."""
    found: dict[str, Obstacle] = {}
    names = set(workloads)
    for obstacle in obstacles:
        signal = obstacle.signal
        if signal.workload in names and signal.begin_s <= end_s and signal.end_s >= begin_s:
            found.setdefault(obstacle.key, obstacle)
    return tuple(found.values())


def final_obstacles(name: str, record: Record) -> tuple[Application, list[Obstacle], list[Signal]]:
    """Find what still blocks a workload, or the pods of a Service, at the end of a run.

    Returns a snapshot of the application at that time, the Events and pod conditions that name a
    cause (the obstacles), and all unresolved Events and conditions of these pods.
    """
    app, current = Application.of(record.objects, with_empty=True), pods_by_workload(record.objects)
    pods: dict[str, PodTimeline] = {
        each: record.pods.get(each) or [(0.0, tuple(map(state_of, current.get(each, ()))))]
        for each in app.workloads
    }
    short = {each for each, found in app.workloads.items() if len(found.pods) < found.replicas}
    short |= set(record.unfinished)  # An unfinished rollout also lacks a pod.
    signals = signals_of(record, pods)
    signals = [s for s in signals if s.reason != "FailedCreate" or s.workload in short]
    obstacles = find_obstacles(record, signals)
    names = app.services.get(name, (name,))
    found = obstacles_in(obstacles, names, math.inf)
    lasting = [each for each in signals if each.workload in names and each.end_s == math.inf]
    hooks = (app.webhooks[each.key] for each in found if each.key in app.webhooks)
    servers = {each for hook in hooks for each in app.services.get(hook.service, ())}
    # List the obstacles of a webhook's own pods first, since they cause the others.
    root = obstacles_in(obstacles, servers - {name}, math.inf)
    root_keys = {each.key for each in root}
    return app, [*root, *(each for each in found if each.key not in root_keys)], lasting
