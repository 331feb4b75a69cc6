"""Computes which DaemonSet pods to create and delete, including rolling updates.

A rolling update either deletes old pods within ``maxUnavailable``, or with ``maxSurge`` starts new
ones beside them and deletes each old one when its replacement is available
(pkg/controller/daemon/update.go). Unavailable old pods are replaced first, outside these limits.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.controllers.loop import Round
from kube_actors.controllers.objects.int_or_percent import scaled_value
from kube_actors.controllers.objects.pods import PodRecord
from kube_actors.controllers.workloads.controller_revisions import HASH_LABEL
from kube_actors.controllers.workloads.daemonset.nodes import EligibleNodes

RETRY_S = 10.0


@frozen
class Changes:
    """Pods to delete, nodes that need a pod, and the delay until failed pods are retried."""

    doomed: tuple[PodRecord, ...]
    missing: tuple[str, ...]
    wait_s: float | None = None


@frozen
class Daemons:
    """The state of one DaemonSet, from which the pods to create and delete are computed.

    ``by_node`` has its pods on each node, oldest first. ``places`` are its eligible nodes, and
    ``hash`` is the hash of its current pod template.
    """

    spec: Mapping[str, Any]
    places: EligibleNodes
    by_node: Mapping[str, Sequence[PodRecord]]
    hash: str
    now_s: float

    def on(self, node: str) -> list[PodRecord]:
        """Return the DaemonSet's active pods on a node."""
        return [pod for pod in self.by_node.get(node, ()) if pod.active]

    def is_new(self, pod: PodRecord) -> bool:
        """Check whether a pod was created from the current template."""
        return pod.labels.get(HASH_LABEL) == self.hash

    def available(self, pod: PodRecord) -> bool:
        """Check whether a pod has been ready for ``minReadySeconds``."""
        return pod.available(self.spec.get("minReadySeconds", 0), self.now_s)

    def most(self, member: str) -> int:
        """Return the rolling update limit named by ``member`` as a number of pods.

        ``member`` is "maxSurge" or "maxUnavailable". Percentages are rounded up for both.
        """
        rolling = (self.spec.get("updateStrategy") or {}).get("rollingUpdate") or {}
        default = 1 if member == "maxUnavailable" else 0
        return scaled_value(rolling.get(member, default), len(self.places.wanted), round_up=True)

    @property
    def rolling(self) -> bool:
        """Check whether the update strategy is RollingUpdate."""
        strategy = self.spec.get("updateStrategy") or {}
        return bool(strategy.get("type", "RollingUpdate") == "RollingUpdate")


def changes(daemons: Daemons, round_: Round) -> Changes:
    """Decide which of a DaemonSet's pods to delete and which nodes need a new one.

    A rolling update advances only when no failed or surplus pods have to be deleted.
    """
    failed = [
        pod
        for pods in daemons.by_node.values()
        for pod in pods
        if pod.finished and not pod.deleting
    ]
    # Delay replacing a pod that failed quickly, such as one that its node rejects.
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
    """Return pods on ineligible nodes, and duplicates; a surge allows one old and one new."""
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
    """Return the old pods that can be deleted now within ``maxUnavailable``."""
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
    """Return old pods whose replacements are available, and nodes that get a surge pod now."""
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
