"""Kubelet admission: checks whether a bound pod fits the node. Pure.

The scheduler may have used stale data, and a pod may set ``nodeName`` itself. A pod that does not
fit fails at once (OutOfcpu, NodePorts, NodeAffinity …); a resize that does not fit waits. Usage is
kept as running totals, so the cost does not grow with the pod count.
"""

from collections import Counter
from collections.abc import Mapping

import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import (
    HostPort,
    Object,
    Taint,
    host_ports_of,
    in_units,
    pod_requests,
    ports_collide,
    read_amounts,
    remembered,
    repelled,
    resources_by_name,
    shared_labels,
    taints_of,
    tolerations_of,
)
from kube_actors.api.manifest import kept_json
from kube_actors.api.selectors import allows, required_terms
from kube_actors.node.lifecycle.observation import Rejection

# Kubernetes' safe sysctls: each is namespaced per pod and cannot affect other pods.
_SAFE_SYSCTLS = frozenset(
    (
        "kernel.shm_rmid_forced",
        *(f"net.ipv4.ip_{name}" for name in ("local_port_range", "local_reserved_ports")),
        "net.ipv4.ip_unprivileged_port_start",
        "net.ipv4.ping_group_range",
        *(f"net.ipv4.tcp_{name}" for name in ("syncookies", "fin_timeout", "rmem", "wmem")),
        *(f"net.ipv4.tcp_keepalive_{name}" for name in ("time", "intvl", "probes")),
    )
)


@frozen
class NodeInfo:
    """A Node's labels, taints and allocatable resources, which any client may have changed."""

    name: str
    labels: Mapping[str, str]
    taints: tuple[Taint, ...]
    allocatable: Mapping[str, int]


def node_info_of(node: Object) -> NodeInfo:
    """Build a ``NodeInfo`` from a Node, keeping only its NoExecute taints."""
    meta, allocatable = node["metadata"], (node.get("status") or {}).get("allocatable")
    taints = tuple(each for each in taints_of(node) if each.effect == "NoExecute")
    labels = shared_labels(meta.get("labels"))
    return NodeInfo(meta["name"], labels, taints, in_units(read_amounts(allocatable)))


@frozen
class PodAllocation:
    """What a pod occupies on its node: its total resource requests and its host ports.

    ``resources`` has each container's ``resources`` field by name, to detect a resize.
    """

    requests: Mapping[str, int]
    ports: tuple[HostPort, ...]
    resources: Mapping[str, Object]


def allocation_of(spec: Object) -> PodAllocation:
    """Return a pod's requests and host ports; cached, so pods of one template share the result."""
    fields = ("name", "resources", "ports", "restartPolicy")
    resource_spec: Object = {
        key: [{field: each.get(field) for field in fields} for each in spec.get(key) or ()]
        for key in ("initContainers", "containers")
    }
    return _parse_allocation(
        kept_json(resource_spec | {key: spec.get(key) for key in ("resources", "overhead")})
    )


@remembered(2048)
def _parse_allocation(spec_json: bytes) -> PodAllocation:
    spec = orjson.loads(spec_json)
    return PodAllocation(
        {"pods": 1, **in_units(pod_requests(spec))}, host_ports_of(spec), resources_by_name(spec)
    )


def check_node_constraints(pod: Object, node_info: NodeInfo) -> Rejection | None:
    """Return why the pod cannot run on this node regardless of other pods, or None."""
    spec = pod["spec"]
    for sysctl in (spec.get("securityContext") or {}).get("sysctls") or ():
        if sysctl["name"].replace("/", ".") not in _SAFE_SYSCTLS:
            return Rejection(
                "SysctlForbidden", f'forbidden sysctl: "{sysctl["name"]}" not allowlisted'
            )
    if (spec.get("os") or {}).get("name", "linux") != "linux":
        return Rejection(
            "PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS"
        )
    if not allows(
        spec.get("nodeSelector") or {}, required_terms(spec), node_info.labels, node_info.name
    ):
        return _predicate("NodeAffinity", "didn't match Pod's node affinity/selector")
    if node_info.taints and repelled(tolerations_of(spec), node_info.taints):
        return _predicate("TaintToleration", "had taints that the pod didn't tolerate")
    return None


def _predicate(name: str, text: str) -> Rejection:
    return Rejection(name, f"Predicate {name} failed: node(s) {text}")


class NodeAllocation:
    """The total resources and host ports allocated to the node's non-terminal pods."""

    __slots__ = ("_ports", "_used")

    def __init__(self) -> None:
        self._used: Counter[str] = Counter()
        self._ports: list[HostPort] = []

    def allocate(self, allocation: PodAllocation) -> None:
        """Add a pod's resources and host ports to the totals, without checking that they fit."""
        self._used.update(allocation.requests)
        self._ports += allocation.ports

    def release(self, allocation: PodAllocation) -> None:
        """Release a pod's resources and host ports."""
        self._used.subtract(allocation.requests)
        for port in allocation.ports:
            self._ports.remove(port)

    def shortfall(self, allocation: PodAllocation, node_info: NodeInfo) -> dict[str, int]:
        """Return the shortfall of each resource if this pod were added to the node."""
        return {
            name: more
            for name, requested in allocation.requests.items()
            if requested
            and name in node_info.allocatable
            and (more := self._used[name] + requested - node_info.allocatable[name]) > 0
        }

    def check_fit(self, allocation: PodAllocation, node_info: NodeInfo) -> Rejection | None:
        """Return why a pod does not fit, or None; resources the node does not list are ignored."""
        for name in self.shortfall(allocation, node_info):
            requested, used, capacity = (
                allocation.requests[name],
                self._used[name],
                node_info.allocatable[name],
            )
            numbers = f"requested: {requested}, used: {used}, capacity: {capacity}"
            return Rejection(f"OutOf{name}", f"Node didn't have enough resource: {name}, {numbers}")
        if self.has_taken_ports(allocation):
            return _predicate("NodePorts", "didn't have free ports for the requested pod ports")
        return None

    def has_taken_ports(self, allocation: PodAllocation) -> bool:
        """Check whether a pod requests a host port that is in use."""
        return any(
            ports_collide(wanted, taken) for wanted in allocation.ports for taken in self._ports
        )

    def resize(
        self, held: PodAllocation, wanted: PodAllocation, node_info: NodeInfo
    ) -> Rejection | None:
        """Change a pod's allocation from its current one (``held``) to a new one (``wanted``).

        Returns None on success. Otherwise nothing changes, and the rejection's reason is Infeasible
        if the node is too small, or Deferred if other pods are in the way.
        """
        for name, requested in wanted.requests.items():
            if requested > (capacity := node_info.allocatable.get(name, requested)):
                numbers = f"requested: {requested}, capacity: {capacity}"
                return Rejection(
                    "Infeasible", f"Node didn't have enough capacity: {name}, {numbers}"
                )
        self.release(held)
        lack = self.check_fit(wanted, node_info)
        self.allocate(held if lack else wanted)
        return Rejection("Deferred", lack.message) if lack else None
