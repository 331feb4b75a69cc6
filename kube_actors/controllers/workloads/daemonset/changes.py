"""Computes which DaemonSet pods to create and delete, including rolling updates.

A rolling update either deletes old pods within ``maxUnavailable``, or with ``maxSurge`` starts new
ones beside them and deletes each old one when its successor is available
(pkg/controller/daemon/update.go). Old pods that serve nobody go first and cost nothing.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from attrs import frozen

from kube_actors.controllers.loop import Round
from kube_actors.controllers.objects import PodRecord, scaled_value
from kube_actors.controllers.workloads.controller_revisions import HASH_LABEL
from kube_actors.controllers.workloads.daemonset.nodes import EligibleNodes

RETRY_S = 10.0


@frozen
class Changes:
    """Pods to delete, nodes to start one on, and when to look again at pods that failed."""

    doomed: tuple[PodRecord, ...]
    missing: tuple[str, ...]
    wait_s: float | None = None


@frozen
class Daemons:
    """A DaemonSet's pods by node, the oldest first, and the hash of the present template."""

    spec: Mapping[str, Any]
    places: EligibleNodes
    by_node: Mapping[str, Sequence[PodRecord]]
    hash: str
    now_s: float

    def on(self, node: str) -> list[PodRecord]:
        """Return the pods of a node that run or will."""
        return [pod for pod in self.by_node.get(node, ()) if pod.active]

    def is_new(self, pod: PodRecord) -> bool:
        """Check whether a pod is made of the present template."""
        return pod.labels.get(HASH_LABEL) == self.hash

    def available(self, pod: PodRecord) -> bool:
        """Check whether a pod has been ready for long enough."""
        return pod.available(self.spec.get("minReadySeconds", 0), self.now_s)

    def most(self, member: str) -> int:
        """Resolve ``maxSurge`` or ``maxUnavailable``; both round up."""
        rolling = (self.spec.get("updateStrategy") or {}).get("rollingUpdate") or {}
        default = 1 if member == "maxUnavailable" else 0
        return scaled_value(rolling.get(member, default), len(self.places.wanted), round_up=True)

    @property
    def rolling(self) -> bool:
        """Return whether old pods are replaced without being asked."""
        strategy = self.spec.get("updateStrategy") or {}
        return bool(strategy.get("type", "RollingUpdate") == "RollingUpdate")


def changes(daemons: Daemons, round_: Round) -> Changes:
    """Decide for every node; an update waits until each has its pod and no more."""
    failed = [
        pod
        for pods in daemons.by_node.values()
        for pod in pods
        if pod.finished and not pod.deleting
    ]
    # One that fails again and again, such as one refused by its node, is not replaced in a rush.
    waits = {pod.uid: pod.created_s + RETRY_S - round_.now_s for pod in failed}
    doomed = [pod for pod in failed if waits[pod.uid] <= 0]
    wait_s = min((wait for wait in waits.values() if wait > 0), default=None)
    surging = daemons.rolling and daemons.most("maxSurge") > 0
    doomed += _surplus(daemons, surging)
    missing = [
        node
        for node in sorted(daemons.places.wanted)
        if all(pod.finished and pod.uid not in waits for pod in daemons.by_node.get(node, ()))
    ]
    if daemons.rolling and not doomed:
        old, more = (_surge if surging else _replace)(daemons)
        doomed, missing = old, [*missing, *more]
    return Changes(tuple(doomed), tuple(missing), wait_s)


def _surplus(daemons: Daemons, surging: bool) -> list[PodRecord]:
    """Give pods where none may stay, and all but the oldest on one node (of each kind, surging)."""
    doomed: list[PodRecord] = []
    for node in daemons.by_node:
        running = daemons.on(node)
        if node not in daemons.places.kept:
            doomed += running
        elif surging:
            doomed += [pod for pod in running if daemons.is_new(pod)][1:]
            doomed += [pod for pod in running if not daemons.is_new(pod)][1:]
        else:
            doomed += running[1:]
    return doomed


def _replace(daemons: Daemons) -> tuple[list[PodRecord], list[str]]:
    """Return the old pods that may go now."""
    ill: list[PodRecord] = []
    serving: list[PodRecord] = []
    unavailable = 0
    for node in sorted(daemons.places.wanted):
        running = daemons.on(node)
        well = any(map(daemons.available, running))
        unavailable += not well
        (serving if well else ill).extend(pod for pod in running if not daemons.is_new(pod))
    budget = max(1, daemons.most("maxUnavailable")) - unavailable
    return ill + serving[: max(0, budget)], []


def _surge(daemons: Daemons) -> tuple[list[PodRecord], list[str]]:
    """Return the old pods whose successors are available, and nodes that get a successor now."""
    done: list[PodRecord] = []
    ill: list[str] = []
    serving: list[str] = []
    under_way = 0
    for node in sorted(daemons.places.wanted):
        running = daemons.on(node)
        old = [pod for pod in running if not daemons.is_new(pod)]
        new = [pod for pod in running if daemons.is_new(pod)]
        if not old:
            continue
        if not new:
            (serving if daemons.available(old[0]) else ill).append(node)
        elif daemons.available(new[0]):
            done += old
        else:
            under_way += 1
    return done, ill + serving[: max(0, daemons.most("maxSurge") - under_way)]
