"""Topology-aware routing hints for EndpointSlices (KEP-4444, KEP-2433). Pure."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, is_true, parse_quantity
from kube_actors.controllers.loop import CachedObject, identity

AUTO = "Auto"
_OVERLOAD = 1.2
"""Maximum ratio of an endpoint's load to an even share; above it no hints are set."""


@frozen
class NodeZone(CachedObject):
    """A cached Node's zone and allocatable CPU, from which topology hints are computed.

    ``cpu`` is in millicores. It is 0 for a node that is not ready or is in the control plane.
    """

    zone: str
    cpu: int


def node_zone(obj: Object) -> NodeZone:
    """Build a Node's cache record with its zone and allocatable CPU."""
    labels, status = obj["metadata"].get("labels") or {}, obj.get("status") or {}
    counts = (
        is_true(status.get("conditions"), "Ready")
        and "node-role.kubernetes.io/control-plane" not in labels
    )
    cpu = parse_quantity((status.get("allocatable") or {}).get("cpu", 0)).milli() if counts else 0
    return NodeZone(*identity(obj), labels.get("topology.kubernetes.io/zone", ""), cpu)


def give_hints(distribution: str, endpoints: Sequence[Object], nodes: Iterable[NodeZone]) -> None:
    """Add topology hints, in place, to a Service's ready endpoints of one IP family.

    ``distribution`` is the Service's traffic distribution. With "Auto", endpoints are assigned to
    zones in proportion to the CPU of each zone's nodes.
    """
    ready = [each for each in endpoints if each["conditions"]["ready"]] if distribution else []
    zones = [each.get("zone", "") for each in ready]
    for each, zone in zip(
        ready, _shared(zones, nodes) if distribution == AUTO else zones, strict=False
    ):
        if zone:
            each["hints"] = {"forZones": [{"name": zone}]}
        if distribution == "PreferSameNode" and "nodeName" in each:
            each.setdefault("hints", {})["forNodes"] = [{"name": each["nodeName"]}]


def _shared(homes: list[str], nodes: Iterable[NodeZone]) -> list[str]:
    """Assign endpoints to zones in proportion to CPU, preferring each endpoint's own zone.

    Returns [] if an endpoint would be overloaded.
    """
    cpu: Counter[str] = Counter()
    for node in nodes:
        cpu[node.zone] += node.cpu
    cpu = +cpu
    due = {zone: len(homes) * cpu[zone] / cpu.total() for zone in sorted(cpu)}
    places = Counter({zone: math.ceil(share / _OVERLOAD) for zone, share in due.items()})
    if len(due) < 2 or "" in due or "" in homes or places.total() > len(homes):
        return []
    while places.total() < len(homes):
        places[max(due, key=lambda zone: due[zone] - places[zone])] += 1
    wanting = (places - Counter(homes)).elements()
    given = []
    for home in homes:
        places[home] -= 1
        given.append(home if places[home] >= 0 else next(wanting))
    return given
