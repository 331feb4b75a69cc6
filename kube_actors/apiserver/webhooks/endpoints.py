"""Resolve a Service to a ready endpoint, using the watch cache.

Rules and messages are those of kube-apiserver's endpoint routing (``pkg/util/proxy``). Connecting
to the cluster IP would need a node's proxy on this machine, and root privileges for port 443.
"""

from collections.abc import Iterator
from random import Random

from kube_actors.api import Object, is_remote, is_simulated_pod
from kube_actors.apiserver.cache import Entry, WatchCache
from kube_actors.apiserver.webhooks.failures import WebhookFailed
from kube_actors.apiserver.webhooks.hook import ServiceReference
from kube_actors.apiserver.webhooks.simulated import SimulatedBackend
from kube_actors.net.outbound import is_in_namespaces

_SERVICE_LABEL = "kubernetes.io/service-name"
_ROUTED = ("ClusterIP", "LoadBalancer", "NodePort")


def endpoint_of(cache: WatchCache, wanted: ServiceReference, random: Random) -> tuple[str, int]:
    """Resolve a webhook's Service to the address and port of one of its ready endpoints.

    Raises ``WebhookFailed`` if the Service, its port or a ready endpoint is missing.
    """
    entry = cache.resource("", "services").get(wanted.namespace, wanted.name)
    if entry is None:
        raise WebhookFailed(f'service "{wanted.name}" not found')
    spec = entry.decode().get("spec") or {}
    if spec.get("type") == "ExternalName":
        return spec["externalName"], wanted.port
    if spec.get("type") not in _ROUTED:
        raise WebhookFailed(f'unsupported service type "{spec.get("type", "")}"')
    ports = [port for port in spec.get("ports") or () if port["port"] == wanted.port]
    if not ports:
        raise WebhookFailed(f'no service port {wanted.port} found for service "{wanted.name}"')
    return choose_endpoint(cache, wanted, ports[0].get("name") or "", random)


def choose_endpoint(
    cache: WatchCache, wanted: ServiceReference, port_name: str, random: Random
) -> tuple[str, int]:
    """Return the address and port of one ready endpoint that is not a simulated pod.

    An endpoint without a pod reference was written by the user, so it counts as real, whatever
    range its address is in.

    Raises:
        SimulatedBackend: All ready endpoints are simulated pods.
        WebhookFailed: No endpoint is ready.
    """
    real, simulated = [], []
    for endpoint, port in _ready(slices_of(cache, wanted), port_name):
        verdict = is_simulated(cache, wanted.namespace, endpoint)
        if verdict:
            simulated.append((*_pod_of(wanted.namespace, endpoint), endpoint["addresses"][0], port))
        elif verdict is not None:
            real.append((endpoint["addresses"][0], port))
    if real:
        return random.choice(real)
    if not simulated:
        raise WebhookFailed(f'no endpoints available for service "{wanted.name}"')
    namespace, name, address, port = random.choice(simulated)
    pod = cache.resource("", "pods").get(namespace, name)
    service = cache.resource("", "services").get(wanted.namespace, wanted.name)
    annotations = _annotations(pod) | _annotations(service)
    raise SimulatedBackend(f"{namespace}/{name}", annotations, (address, port))


def is_simulated(cache: WatchCache, namespace: str, endpoint: Object) -> bool | None:
    """Return whether an endpoint is a simulated pod, or None if the pod's node is gone.

    With None the pod could be either. The caller must then neither connect to it nor treat it as a
    simulated webhook, which by default allows every request.
    """
    address = endpoint["addresses"][0]
    if (endpoint.get("targetRef") or {}).get("kind") != "Pod" or not is_remote(address):
        return False
    if is_in_namespaces(address):
        return False
    pod = cache.resource("", "pods").get(*_pod_of(namespace, endpoint))
    node = cache.resource("", "nodes").get(
        "", endpoint.get("nodeName") or (pod.node if pod else "")
    )
    return None if node is None else is_simulated_pod(address, node.labels)


def _pod_of(namespace: str, endpoint: Object) -> tuple[str, str]:
    target = endpoint["targetRef"]
    return target.get("namespace") or namespace, target.get("name") or ""


def slices_of(cache: WatchCache, wanted: ServiceReference) -> list[Object]:
    """Return the EndpointSlices of a Service."""
    entries = cache.resource("discovery.k8s.io", "endpointslices").entries(wanted.namespace)
    return [each.decode() for each in entries if each.labels.get(_SERVICE_LABEL) == wanted.name]


def endpoints(slices: list[Object], port_name: str) -> list[tuple[str, int]]:
    """Return the address and port of each ready endpoint for a Service port."""
    return [(endpoint["addresses"][0], port) for endpoint, port in _ready(slices, port_name)]


def _ready(slices: list[Object], port_name: str) -> Iterator[tuple[Object, int]]:
    return (
        (endpoint, port["port"])
        for each in slices
        for port in each.get("ports") or ()
        if (port.get("name") or "") == port_name and port.get("port")
        for endpoint in each.get("endpoints") or ()
        if (endpoint.get("conditions") or {}).get("ready") is not False
    )


def _annotations(entry: Entry | None) -> dict[str, str]:
    return (entry.decode()["metadata"].get("annotations") or {}) if entry else {}
