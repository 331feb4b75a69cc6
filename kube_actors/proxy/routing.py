"""Computes routes (frontend address and port to backend pods) from Services and EndpointSlices.

The functions are pure and follow kube-proxy. Only ready endpoints get traffic; if there are none,
terminating endpoints that still serve do (KEP-1669). A ``Local`` traffic policy uses only this
node's pods. Topology hints apply if every ready endpoint has them and one names this node or zone
(KEP-2433). Headless and ExternalName Services have no route.
"""

from collections.abc import Callable, Container, Iterable
from operator import attrgetter

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, ip_family, ipv6_counterpart, is_remote


@frozen
class ServicePort:
    """One port of a Service.

    ``node_port`` is 0 if there is none. ``name`` may be empty if the Service has no other port.
    """

    name: str
    protocol: str
    port: int
    node_port: int


@frozen
class ServiceInfo:
    """The fields of a Service that routing needs.

    ``cluster_ips`` is empty for headless and ExternalName Services. ``affinity_s`` is the session
    affinity timeout, 0 without affinity. ``internal_local`` and ``external_local`` mean that the
    traffic policy is ``Local``. ``balancer_ips`` are the load balancer ingress IPs that a node may
    route directly (``ipMode`` is not ``Proxy``).
    """

    namespace: str
    name: str
    uid: str
    cluster_ips: tuple[str, ...]
    external_ips: tuple[str, ...]
    ports: tuple[ServicePort, ...]
    affinity_s: float
    internal_local: bool
    external_local: bool
    health_port: int = 0
    balancer_ips: tuple[str, ...] = ()


@frozen
class EndpointInfo:
    """One endpoint address from an EndpointSlice, with its conditions and topology hints.

    ``node`` is "" if the node is unknown. ``needs_cni`` marks a pod whose address is real only if
    its node uses a CRI engine's network; otherwise the pod is simulated and gets no traffic.
    """

    address: str
    node: str
    ready: bool
    serving: bool
    terminating: bool
    for_nodes: tuple[str, ...] = ()
    for_zones: tuple[str, ...] = ()
    needs_cni: bool = False


@frozen
class SliceInfo:
    """The fields of an EndpointSlice that routing needs.

    ``ports`` holds (name, protocol, number) for each port. ``service`` is the name of the Service
    that the slice belongs to.
    """

    namespace: str
    name: str
    service: str
    ports: tuple[tuple[str, str, int], ...]
    endpoints: tuple[EndpointInfo, ...]


@frozen(order=True, cache_hash=True)
class Frontend:
    """The address, port and protocol at which clients connect to a Service."""

    address: str
    port: int
    protocol: str


@frozen
class Route:
    """The backends, as (IP, port), to which one Service address and port forwards traffic.

    ``affinity_s`` is the session affinity timeout in seconds, or 0 without session affinity.
    """

    service: str
    port_name: str
    backends: tuple[tuple[str, int], ...]
    affinity_s: float = 0.0


def project_service(service: Object) -> ServiceInfo:
    """Extract the fields that routing needs from a core/v1 Service."""
    metadata, spec = service["metadata"], service.get("spec") or {}
    addresses = spec.get("clusterIPs") or [spec.get("clusterIP") or ""]
    routed = spec.get("type") != "ExternalName"
    config = (spec.get("sessionAffinityConfig") or {}).get("clientIP") or {}
    sticky = spec.get("sessionAffinity") == "ClientIP"
    ingress = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    return ServiceInfo(
        namespace=metadata["namespace"],
        name=metadata["name"],
        uid=metadata.get("uid", ""),
        cluster_ips=tuple(a for a in addresses if routed and a and a != "None"),
        external_ips=tuple(spec.get("externalIPs") or ()),
        ports=tuple(
            ServicePort(
                p.get("name") or "", p.get("protocol") or "TCP", p["port"], p.get("nodePort") or 0
            )
            for p in spec.get("ports") or ()
        ),
        affinity_s=float(config.get("timeoutSeconds", 10800)) if sticky else 0.0,
        internal_local=spec.get("internalTrafficPolicy") == "Local",
        external_local=spec.get("externalTrafficPolicy") == "Local",
        health_port=spec.get("healthCheckNodePort") or 0,
        balancer_ips=tuple(e["ip"] for e in ingress if e.get("ip") and e.get("ipMode") != "Proxy"),
    )


def project_slice(endpoint_slice: Object) -> SliceInfo:
    """Extract the fields that routing needs from a discovery.k8s.io/v1 EndpointSlice."""
    metadata = endpoint_slice["metadata"]
    endpoints: list[EndpointInfo] = []
    for endpoint in endpoint_slice.get("endpoints") or ():
        conditions, hints = endpoint.get("conditions") or {}, endpoint.get("hints") or {}
        # A nil condition reads as ready, as the API says.
        ready = conditions.get("ready", True) is not False
        is_pod = (endpoint.get("targetRef") or {}).get("kind") == "Pod"
        endpoints.extend(
            EndpointInfo(
                address,
                endpoint.get("nodeName") or "",
                ready,
                conditions.get("serving", ready) is not False,
                bool(conditions.get("terminating")),
                tuple(hint["name"] for hint in hints.get("forNodes", ())),
                tuple(hint["name"] for hint in hints.get("forZones", ())),
                is_pod and is_remote(address),
            )
            for address in endpoint.get("addresses") or ()
        )
    return SliceInfo(
        namespace=metadata["namespace"],
        name=metadata["name"],
        service=(metadata.get("labels") or {}).get("kubernetes.io/service-name", ""),
        ports=tuple(
            (p.get("name") or "", p.get("protocol") or "TCP", p["port"])
            for p in endpoint_slice.get("ports") or ()
            if p.get("port")
        ),
        endpoints=tuple(endpoints),
    )


def without_simulated(
    endpoint_slice: SliceInfo,
    cni_nodes: Container[str],
    is_real: Callable[[str], bool] = lambda address: False,
) -> SliceInfo:
    """Return an EndpointSlice without its simulated pods, which cannot receive traffic.

    ``cni_nodes`` names the nodes that use a CRI engine's network; their pods are real and stay.
    So do the pods for whose address ``is_real`` is true.
    """
    real = (
        endpoint
        for endpoint in endpoint_slice.endpoints
        if not endpoint.needs_cni or endpoint.node in cni_nodes or is_real(endpoint.address)
    )
    return attrs.evolve(endpoint_slice, endpoints=tuple(real))


def _backends(
    port: ServicePort,
    slices: Iterable[SliceInfo],
    node: str,
    zone: str,
    family: str,
    *,
    local: bool,
) -> tuple[tuple[str, int], ...]:
    ready: dict[tuple[str, int], EndpointInfo] = {}
    leaving: dict[tuple[str, int], None] = {}
    for endpoint_slice in slices:
        for name, protocol, number in endpoint_slice.ports:
            if (name, protocol) != (port.name, port.protocol):
                continue
            for endpoint in endpoint_slice.endpoints:
                if (local and endpoint.node != node) or ip_family(endpoint.address) != family:
                    continue
                if endpoint.ready:
                    ready[(endpoint.address, number)] = endpoint
                elif endpoint.serving and endpoint.terminating:
                    leaving[(endpoint.address, number)] = None
    for here, hinted in (
        () if local else ((node, attrgetter("for_nodes")), (zone, attrgetter("for_zones")))
    ):
        near = tuple(backend for backend, endpoint in ready.items() if here in hinted(endpoint))
        if near and all(map(hinted, ready.values())):
            return near
    return tuple(ready or leaving)


def make_routes(
    services: Iterable[ServiceInfo],
    slices_of: "dict[tuple[str, str], list[SliceInfo]]",
    *,
    node: str,
    node_address: str,
    zone: str = "",
    balancers: bool = False,
) -> dict[Frontend, Route]:
    """Build this node's routing table; on a frontend conflict, the first Service by name wins.

    ``slices_of`` maps (namespace, service name) to its slices. An empty ``node_address`` disables
    node ports. ``zone`` is this node's zone. ``balancers`` adds routes for load balancer IPs.
    """
    routes: dict[Frontend, Route] = {}
    for service in sorted(services, key=lambda s: (s.namespace, s.name)):
        slices = slices_of.get((service.namespace, service.name), [])
        key = f"{service.namespace}/{service.name}"
        families = dict.fromkeys(map(ip_family, service.cluster_ips))
        outer = service.external_ips + (service.balancer_ips if balancers else ())
        for port in service.ports:
            ways = [(each, port.port, service.internal_local) for each in service.cluster_ips]
            # Only in-cluster clients use these addresses; kube-proxy gives them all endpoints.
            ways += [(each, port.port, False) for each in outer]
            for family in families if port.node_port and node_address else ():
                own = ipv6_counterpart(node_address) if family == "IPv6" else node_address
                ways.append((own, port.node_port, service.external_local))
            for address, number, local in ways:
                backends = _backends(port, slices, node, zone, ip_family(address), local=local)
                route = Route(key, port.name, backends, service.affinity_s)
                routes.setdefault(Frontend(address, number, port.protocol), route)
    return routes
