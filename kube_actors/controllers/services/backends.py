"""Service backends (pods and ports), shared by the EndpointSlice and Endpoints controllers.

A pod is a backend from when it has an IP until it finishes. It is *ready* when its Ready condition
is true and it is not terminating, or when the Service publishes not-ready addresses; *serving* is
the Ready condition alone. A named target port is resolved per pod, so pods with different port
numbers form different groups; a port that a pod lacks is left out.
"""

import sys
from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, running_containers
from kube_actors.controllers.loop import (
    CachedObject,
    View,
    Watch,
    identity,
    key_of,
    labels_of,
    own_key,
)
from kube_actors.controllers.objects.pods import FINISHED_PHASES, ready_since_s
from kube_actors.controllers.objects.selection import (
    chosen_from,
    labelled,
    selecting,
    selectors_for,
)
from kube_actors.controllers.services.hints import AUTO, NodeZone

HEADLESS = "service.kubernetes.io/headless"
_TOPOLOGY = "service.kubernetes.io/topology-"
ContainerPort = tuple[str, str, int]
"""A named container port: (name, protocol, number)."""


@frozen
class BackendPod(CachedObject):
    """A cached pod, with the fields needed to list it as an endpoint of a Service.

    ``ports`` are the named ports of its containers.
    """

    labels: Mapping[str, str]
    ips: tuple[str, ...]
    ready: bool
    deleting: bool
    finished: bool
    node: str
    hostname: str
    subdomain: str
    ports: tuple[ContainerPort, ...]


@frozen
class ServiceRecord(CachedObject):
    """A Service; ``selector`` is empty when someone else manages its endpoints."""

    labels: Mapping[str, str]
    selector: Mapping[str, str]
    ports: tuple[Mapping[str, Any], ...]
    families: tuple[str, ...]
    headless: bool
    publish_not_ready: bool
    deleting: bool
    distribution: str = ""

    def selects(self, pod: BackendPod) -> bool:
        """Check whether the Service selects the pod; an empty selector matches nothing."""
        return bool(self.selector) and self.selector.items() <= pod.labels.items()


@frozen
class ServiceState:
    """A Service (None if deleted), its selected pods, and its existing Endpoints or slices."""

    service: ServiceRecord | None
    pods: Sequence[BackendPod] = ()
    existing: Sequence[Any] = ()
    nodes: Sequence[NodeZone] = ()


def backend_pod(obj: Object) -> BackendPod:
    """Build a pod's cache record for the endpoint controllers."""
    spec, status = obj.get("spec") or {}, obj.get("status") or {}
    ips = tuple(entry["ip"] for entry in status.get("podIPs") or () if entry.get("ip"))
    if not ips and status.get("podIP"):
        ips = (status["podIP"],)
    ports = tuple(
        (
            sys.intern(port.get("name", "")),
            sys.intern(port.get("protocol", "TCP")),
            int(port.get("containerPort", 0)),
        )
        for container in running_containers(spec)
        for port in container.get("ports") or ()
        if port.get("name")
    )
    return BackendPod(
        *identity(obj),
        labels=labels_of(obj),
        ips=ips,
        ready=ready_since_s(obj) is not None,
        deleting=bool(obj["metadata"].get("deletionTimestamp")),
        finished=status.get("phase") in FINISHED_PHASES,
        node=sys.intern(spec.get("nodeName", "")),
        hostname=spec.get("hostname", ""),
        subdomain=spec.get("subdomain", ""),
        ports=ports,
    )


def service_record(obj: Object) -> ServiceRecord:
    """Build a Service's cache record for the endpoint controllers."""
    spec = obj.get("spec") or {}
    external = spec.get("type") == "ExternalName"
    noted = obj["metadata"].get("annotations") or {}
    mode = noted.get(f"{_TOPOLOGY}aware-hints", noted.get(f"{_TOPOLOGY}mode", ""))
    return ServiceRecord(
        *identity(obj),
        labels=labels_of(obj),
        selector={} if external else spec.get("selector") or {},
        ports=tuple(spec.get("ports") or ()),
        families=tuple(spec.get("ipFamilies") or ("IPv4",)),
        headless=spec.get("clusterIP") == "None",
        publish_not_ready=bool(spec.get("publishNotReadyAddresses")),
        distribution=AUTO if mode.title() == AUTO else spec.get("trafficDistribution", ""),
        deleting=bool(obj["metadata"].get("deletionTimestamp")),
    )


def service_keys_of_pod(view: View, old: BackendPod | None, new: BackendPod | None) -> list[str]:
    """Enqueue every Service that selects the pod or did so before; nothing if nothing changed."""
    if old == new:
        return []
    states = [pod for pod in (new, old) if pod is not None]
    if len(states) == 2 and states[0].labels == states[1].labels:
        states.pop()
    found: dict[str, None] = {}
    for pod in states:
        services = selectors_for(view, "services", "selecting", pod)
        keys = (key_of(one.namespace, one.name) for one in services if one.selects(pod))
        found |= dict.fromkeys(keys)
    return list(found)


def pods_of(view: View, service: ServiceRecord) -> list[BackendPod]:
    """Return the pods that a Service selects."""
    found = chosen_from(view, "pods", "labelled", service.namespace, service.selector)
    return [pod for pod in found if service.selects(pod)]


def _selecting(service: ServiceRecord) -> tuple[str, ...]:
    return selecting(service.namespace, service.selector) if service.selector else ()


WATCHES = (
    Watch("services", service_record, own_key, {"selecting": _selecting}),
    Watch("pods", backend_pod, service_keys_of_pod, {"labelled": labelled}, lazy=True),
)
"""The Service and pod watches shared by the Endpoints and EndpointSlice controllers."""


def address_of(pod: BackendPod, family: str) -> str:
    """Return the pod's IP address of the given family (IPv4 or IPv6), or "" if it has none."""
    for ip in pod.ips:
        if (":" in ip) == (family == "IPv6"):
            return ip
    return ""


def ports_for(service: ServiceRecord, pod: BackendPod) -> tuple[dict[str, Any], ...]:
    """Return the Service's ports, each with the number that its ``targetPort`` has in this pod.

    The order is the Service's. A named port that the pod lacks is left out.
    """
    resolved = []
    for port in service.ports:
        protocol = port.get("protocol", "TCP")
        target = port.get("targetPort", port.get("port"))
        number = (
            target
            if isinstance(target, int)
            else next(
                (
                    found
                    for name, its_protocol, found in pod.ports
                    if name == target and its_protocol == protocol
                ),
                None,
            )
        )
        if number is None:
            continue
        entry = {"name": port.get("name", ""), "protocol": protocol, "port": number}
        if port.get("appProtocol"):
            entry["appProtocol"] = port["appProtocol"]
        resolved.append(entry)
    return tuple(resolved)


def target_reference(pod: BackendPod) -> dict[str, str]:
    """Return an endpoint's ``targetRef`` for a pod."""
    return {"kind": "Pod", "namespace": pod.namespace, "name": pod.name, "uid": pod.uid}


def published_labels(service: ServiceRecord) -> dict[str, str]:
    """Return the labels that a Service's endpoints inherit."""
    labels = {key: text for key, text in service.labels.items() if key != HEADLESS}
    if service.headless:
        labels[HEADLESS] = ""
    return labels
