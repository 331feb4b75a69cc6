"""A node in the scheduler cache, with running totals for the pods placed on it.

``NodeInfo`` is the frozen projection of the API object; ``NodeState`` adds the pods that are bound
or assumed there. Pods are added and removed by uid, so duplicate events are safe.
"""

import sys
from collections.abc import Mapping

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import HostPort, Object, Taint, shared_labels, taints_of
from kube_actors.scheduler.pods.pod import PodInfo
from kube_actors.scheduler.pods.quantities import amounts
from kube_actors.scheduler.pods.volumes import NO_VOLUMES


@frozen
class NodeInfo:
    """The fields of a Node object that scheduling reads.

    ``allocatable`` is in millicores, bytes or counts, like a pod's requests. ``images`` maps every
    name of an image on the node to its size in bytes.
    """

    name: str
    labels: Mapping[str, str]
    taints: tuple[Taint, ...]
    unschedulable: bool
    allocatable: Mapping[str, int]
    images: Mapping[str, int] = attrs.field(factory=dict)


def project_node(node: Object) -> NodeInfo:
    """Extract the fields that scheduling needs from a core/v1 Node."""
    spec, status = node.get("spec") or {}, node.get("status") or {}
    return NodeInfo(
        name=sys.intern(node["metadata"]["name"]),
        labels=shared_labels(node["metadata"].get("labels")),
        taints=taints_of(node),
        unschedulable=bool(spec.get("unschedulable")),
        allocatable=amounts(status.get("allocatable") or status.get("capacity")),
        images={
            sys.intern(name): image.get("sizeBytes") or 0
            for image in status.get("images") or ()
            for name in image.get("names") or ()
        },
    )


class NodeState:
    """A node in the scheduler cache, with its pods and the resources that they request in total.

    ``requested`` is the exact total. ``cpu`` and ``memory`` are totals for scoring: they count 100m
    and 200 MiB for pods without requests, so that those are spread too, as kube-scheduler's
    ``NonZeroRequested`` does. ``slot`` is the node's index in every per-node list.
    ``pods_with_volumes`` holds the pods that have volume claims or inline disks.
    """

    __slots__ = ("cpu", "info", "memory", "pods", "pods_with_volumes", "ports", "requested", "slot")

    def __init__(self, info: NodeInfo, slot: int) -> None:
        self.info = info
        self.slot = slot
        self.pods: dict[str, PodInfo] = {}
        self.pods_with_volumes: dict[str, PodInfo] = {}
        self.requested: dict[str, int] = {}
        self.ports: dict[HostPort, int] = {}
        self.cpu = 0
        self.memory = 0

    def count(self, pod: PodInfo, sign: int) -> None:
        """Add a pod to this node (``sign`` 1) or remove it (-1), and update the resource totals."""
        if sign > 0:
            self.pods[pod.uid] = pod
        else:
            del self.pods[pod.uid]
        if pod.volumes is not NO_VOLUMES:
            if sign > 0:
                self.pods_with_volumes[pod.uid] = pod
            else:
                del self.pods_with_volumes[pod.uid]
        requirements, requested = pod.requirements, self.requested
        for name, value in requirements.requests.items():
            requested[name] = requested.get(name, 0) + sign * value
        for port in requirements.host_ports:
            left = self.ports.get(port, 0) + sign
            if left:
                self.ports[port] = left
            else:
                self.ports.pop(port, None)
        self.cpu += sign * requirements.cpu
        self.memory += sign * requirements.memory
