"""Tracks data store pods whose disk a fault has damaged, to see which fail to start. Pure."""

from collections.abc import Collection, Iterator
from typing import Final

from kube_actors.api import Object
from kube_actors.chaos.plan import READY, Objects, claims_of, name_of, pods_by_workload, state_of
from kube_actors.chaos.record import RefusedStart

_FAILED_STARTS: Final = 2


class Damage:
    """Tracks the pods whose disk a fault has damaged.

    They are identified by their PVCs, since a replacement pod may have a new name.
    """

    def __init__(self) -> None:
        self._damaged_pods: dict[str, str] = {}
        """The pod that a fault hit, by the name of each of its claims."""
        self._restarts: dict[tuple[str, str], int] = {}

    def add(self, targets: Collection[str], objects: Objects) -> None:
        """Note that a fault damages the disks of these pods."""
        for pod in objects.get("pods", ()):
            if name_of(pod) in targets:
                self._damaged_pods |= dict.fromkeys(claims_of(pod), name_of(pod))

    def end_faults(self, objects: Objects) -> None:
        """Record the containers' restart counts at the end of the disk faults.

        Only later restarts count as failures to start on a damaged disk, since the disk was still
        failing before.
        """
        self._restarts = {
            (pod["metadata"]["uid"], status["name"]): status["restartCount"]
            for pod in objects.get("pods", ())
            for status in _statuses(pod)
        }

    def unready(self, objects: Objects) -> dict[RefusedStart, bool]:
        """Map each unready pod with a damaged disk to whether it has failed to start twice."""
        if not self._damaged_pods:
            return {}
        workloads = {name_of(p): name for name, ps in pods_by_workload(objects).items() for p in ps}
        found = {}
        for pod in objects.get("pods", ()):
            damaged = next(filter(None, map(self._damaged_pods.get, claims_of(pod))), None)
            name, state = name_of(pod), state_of(pod)
            if damaged and state.state != READY and (name == damaged or _has_run(pod)):
                member = RefusedStart(name, workloads.get(name, name), damaged)
                found[member] = any(self._keeps_failing(pod, each) for each in _statuses(pod))
        return found

    def _keeps_failing(self, pod: Object, status: Object) -> bool:
        before = self._restarts.get((pod["metadata"]["uid"], status["name"]), 0)
        has_ended = "running" not in status["state"] and not status.get("ready")
        return has_ended and status["restartCount"] - before >= _FAILED_STARTS


def _statuses(pod: Object) -> Iterator[Object]:
    for field in ("initContainerStatuses", "containerStatuses"):
        yield from pod["status"].get(field, ())


def _has_run(pod: Object) -> bool:
    """Check whether a live pod has started a container, and so has used the damaged disk."""
    is_live = pod["status"].get("phase") not in ("Succeeded", "Failed")
    return is_live and any(s["restartCount"] or "running" in s["state"] for s in _statuses(pod))
