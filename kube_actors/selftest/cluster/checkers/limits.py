"""Checkers of limits: of rollouts, Jobs, bindings, node load and Service addresses.

Where a controller may act on a stale view, the highest recent limit counts.
"""

import math
from collections import defaultdict, deque
from collections.abc import Iterator
from typing import Any

from kube_actors.selftest.cluster.checkers.objects import (
    PODS,
    active_pods,
    bound_to,
    is_terminating,
    load,
    node_of,
)
from kube_actors.selftest.cluster.history import Change, History, Object

JOBS = "batch/jobs"
SERVICES = "core/services"
REPLICA_SETS = "apps/replicasets"
DEPLOYMENTS = "apps/deployments"
DESIRED = "deployment.kubernetes.io/desired-replicas"
STALE_REVISIONS = 200
"""The greatest age, in store revisions, of a view on which a controller may act."""


class RecentValues:
    """Recent values of a per-object number, such as replicas, that a stale cache may still show."""

    def __init__(self) -> None:
        self._samples: defaultdict[str, deque[tuple[int, int]]] = defaultdict(deque)

    def record(self, uid: str, revision: int, number: int) -> None:
        """Record a value at a revision, in order."""
        self._samples[uid].append((revision, number))
        self.visible(uid, revision)

    def visible(self, uid: str, revision: int = 0) -> list[int]:
        """Return the values that a view may show, as of a revision or of the last record."""
        samples = self._samples[uid]
        while len(samples) > 1 and samples[1][0] < revision - STALE_REVISIONS:
            samples.popleft()
        return [number for _, number in samples] or [0]

    def most(self, uid: str, revision: int = 0) -> int:
        """Return the largest value that a stale view may still show; 0 if none was recorded."""
        return max(self.visible(uid, revision))


class RolloutSurge:
    """Checks ``rollout-surge``, as Kubernetes counts it, when a ReplicaSet is scaled up.

    The pods of a ReplicaSet are not counted: a new leader may not have seen its predecessor's last
    pod, and later deletes the extra one.
    """

    def __init__(self) -> None:
        self._recent_limits = RecentValues()

    def __call__(self, history: History, change: Change) -> Iterator[str]:
        """Record a Deployment's pod limit, or check it if one of its ReplicaSets has grown."""
        obj = change.object
        if obj is None:
            return
        if change.resource == DEPLOYMENTS:
            self._recent_limits.record(_uid(obj), change.revision, max_pods(obj))
        elif change.resource == REPLICA_SETS:
            before = change.before if change.before and _uid(change.before) == _uid(obj) else None
            self._recent_limits.record(_uid(obj), change.revision, _replicas(obj))
            if _replicas(obj) > (0 if before is None else _replicas(before)):
                yield from self._check(history, change, obj)

    def _check(self, history: History, change: Change, replica_set: Object) -> Iterator[str]:
        """Report a scale-up that takes a Deployment's ReplicaSets above replicas plus maxSurge."""
        # A ReplicaSet that a stale controller creates for a deleted Deployment is garbage.
        if (deployment := _owner(history, DEPLOYMENTS, replica_set)) is None:
            return
        owner = deployment["metadata"]
        total = sum(map(_replicas, _replica_sets(history, deployment)))
        limit = self._recent_limits.most(owner["uid"], change.revision)
        if total > limit:
            yield (
                f"{change.key} was scaled to {_replicas(replica_set)} at revision "
                f"{change.revision}: the ReplicaSets of {owner['name']} want {total} pods "
                f"together, but the limit is {limit}"
            )


class RolloutAvailability:
    """Checks ``rollout-availability`` when a ReplicaSet is scaled down.

    The controller counts the ReplicaSets' ``availableReplicas``. It may have seen an older status
    of those that it does not shrink, so their highest recent value counts. A Deployment that is
    being scaled follows proportions instead, and is not checked.
    """

    def __init__(self) -> None:
        self._available, self._min_available = RecentValues(), RecentValues()

    def __call__(self, history: History, change: Change) -> Iterator[str]:
        obj = change.object
        if change.resource == DEPLOYMENTS and obj is not None:
            self._min_available.record(_uid(obj), change.revision, _min_available(obj))
        elif change.resource == REPLICA_SETS and obj is not None:
            if change.before is not None and _uid(change.before) == _uid(obj):
                yield from self._check(history, change, change.before, obj)
            available = int((obj.get("status") or {}).get("availableReplicas") or 0)
            self._available.record(_uid(obj), change.revision, available)

    def _check(
        self, history: History, change: Change, before: Object, after: Object
    ) -> Iterator[str]:
        """Report a ReplicaSet scale-down that leaves its Deployment too few available pods.

        Unavailable pods are assumed to be removed first, so removing only those is always allowed.
        """
        old_replicas = _replicas(before)
        new_replicas = _replicas(after)
        deployment = _owner(history, DEPLOYMENTS, after)
        if new_replicas >= old_replicas or deployment is None or is_terminating(deployment):
            return
        if (deployment["spec"].get("strategy") or {}).get("type") == "Recreate":
            return
        replica_sets = _replica_sets(history, deployment)
        desired = str(deployment["spec"].get("replicas", 1))
        if any(
            _annotation(obj, DESIRED) not in ("", desired) for obj in (*replica_sets, before, after)
        ):
            return
        available = int((before.get("status") or {}).get("availableReplicas") or 0)
        total = sum(
            available if _uid(obj) == _uid(after) else self._available.most(_uid(obj))
            for obj in replica_sets
        )
        min_available = min(self._min_available.visible(_uid(deployment)))
        unavailable = max(0, old_replicas - available)
        available_removed = max(0, old_replicas - new_replicas - unavailable)
        if available_removed and total - available_removed < min_available:
            name = deployment["metadata"]["name"]
            yield (
                f"{change.key} went from {old_replicas} to {new_replicas}"
                f" at revision {change.revision}: {total} pods"
                f" of {name} were available, {min_available:g} must stay"
            )


class BoundOnce:
    """Checks ``pod-bound-once``."""

    def __init__(self) -> None:
        self._nodes: dict[str, str] = {}

    def __call__(self, history: History, change: Change) -> Iterator[str]:
        if change.resource != PODS or change.object is None:
            return
        node = node_of(change.object)
        if not node:
            return
        uid = change.object["metadata"]["uid"]
        first_node = self._nodes.setdefault(uid, node)
        if first_node != node:
            yield f"{change.key} was on {first_node} and is on {node} since {change.revision}"


class JobParallelism:
    """Checks ``job-parallelism`` when a Job creates a pod."""

    def __init__(self) -> None:
        self._recent_limits = RecentValues()

    def __call__(self, history: History, change: Change) -> Iterator[str]:
        obj = change.object
        if obj is None:
            return
        if change.resource == JOBS:
            parallelism = int((obj.get("spec") or {}).get("parallelism", 1))
            self._recent_limits.record(_uid(obj), change.revision, parallelism)
        elif change.resource == PODS and change.before is None:
            yield from self._check(history, change, obj)

    def _check(self, history: History, change: Change, pod: Object) -> Iterator[str]:
        """Report a new pod that exceeds its Job's parallelism or remaining completions."""
        if (job := _owner(history, JOBS, pod)) is None:
            return
        owner = job["metadata"]
        pods = active_pods(history, owner["namespace"])
        active = sum(_controller(other).get("uid") == owner["uid"] for other in pods)
        limit = self._recent_limits.most(owner["uid"], change.revision)
        completions = job["spec"].get("completions")
        succeeded = int((job.get("status") or {}).get("succeeded") or 0)
        context = (
            f"{change.key} is pod {active} of job {owner['name']} at revision {change.revision}"
        )
        if active > limit:
            yield f"{context}, {limit} may run at a time"
        elif completions is not None and active + succeeded > completions:
            yield f"{context}: {succeeded} have succeeded, {completions} are wanted"


class ServiceAddresses:
    """Checks ``service-address-unique`` whenever a Service has an address."""

    def __init__(self) -> None:
        self._holders: dict[str, str] = {}

    def __call__(self, history: History, change: Change) -> Iterator[str]:
        if change.resource != SERVICES:
            return
        for ip in _addresses(change.before):
            if self._holders.get(ip) == change.key:
                del self._holders[ip]
        for ip in _addresses(change.object):
            holder = self._holders.setdefault(ip, change.key)
            if holder != change.key:
                yield f"{change.key} has {ip} since revision {change.revision}, as {holder} has"


def node_load(history: History, change: Change) -> Iterator[str]:
    """Checks ``node-not-overcommitted`` when a pod is bound.

    Pods that were created with a node count towards its load, but their binding is not checked.
    """
    if (node := bound_to(history, change)) is None:
        return
    name = node["metadata"]["name"]
    for resource, (requested, allocatable) in load(history, node).items():
        if requested > allocatable:
            yield (
                f"{change.key} was bound at revision {change.revision}: the pods of {name} ask"
                f" for {requested:g} {resource}, it has {allocatable:g}"
            )


def max_pods(deployment: Object) -> int:
    """Return a Deployment's pod limit: replicas plus maxSurge rounded up; 0 without replicas."""
    spec = deployment.get("spec") or {}
    replicas = int(spec.get("replicas", 1))
    strategy = spec.get("strategy") or {}
    if not replicas or strategy.get("type") == "Recreate":
        return replicas
    surge = (strategy.get("rollingUpdate") or {}).get("maxSurge", "25%")
    return replicas + _resolve_int_or_percent(surge, replicas, round_up=True)


def _min_available(deployment: Object) -> int:
    """Return replicas minus maxUnavailable, rounded as in Kubernetes (ResolveFenceposts)."""
    spec = deployment.get("spec") or {}
    replicas = int(spec.get("replicas", 1))
    rolling = (spec.get("strategy") or {}).get("rollingUpdate") or {}
    max_surge = _resolve_int_or_percent(rolling.get("maxSurge", "25%"), replicas, round_up=True)
    max_unavailable = _resolve_int_or_percent(
        rolling.get("maxUnavailable", "25%"), replicas, round_up=False
    )
    if not max_surge and not max_unavailable:
        max_unavailable = 1
    return replicas - min(max_unavailable, replicas)


def _resolve_int_or_percent(value: Any, replicas: int, *, round_up: bool) -> int:
    if isinstance(value, str):
        scaled = int(value.removesuffix("%")) * replicas / 100
        return math.ceil(scaled) if round_up else math.floor(scaled)
    return int(value)


def _annotation(obj: Object, name: str) -> str:
    return str((obj["metadata"].get("annotations") or {}).get(name, ""))


def _controller(obj: Object) -> dict[str, Any]:
    owners = obj["metadata"].get("ownerReferences") or ()
    return next((owner for owner in owners if owner.get("controller")), {})


def _owner(history: History, resource: str, obj: Object) -> Object | None:
    """Return the controller of ``obj``, if it is of this resource and still exists."""
    uid = _controller(obj).get("uid")
    return next((owner for owner in history.of(resource).values() if _uid(owner) == uid), None)


def _replica_sets(history: History, deployment: Object) -> list[Object]:
    uid = _uid(deployment)
    return [obj for obj in history.of(REPLICA_SETS).values() if _controller(obj).get("uid") == uid]


def _addresses(service: Object | None) -> list[str]:
    spec = (service or {}).get("spec") or {}
    cluster_ips = spec.get("clusterIPs") or [spec.get("clusterIP")]
    return [ip for ip in cluster_ips if ip and ip != "None"]


def _replicas(obj: Object) -> int:
    return int((obj.get("spec") or {}).get("replicas", 1))


def _uid(obj: Object) -> str:
    return str(obj["metadata"]["uid"])
