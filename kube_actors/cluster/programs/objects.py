"""The API objects that the simulated network needs, read from the API servers' watch caches.

Reading them takes no watch and never waits. While no API server runs, the last state stays in use.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, TypeVar, cast

from kube_actors.api import SIMULATE_PREFIX, Object
from kube_actors.apiserver.cache import WatchCache
from kube_actors.cluster.faults import Machine
from kube_actors.proxy import (
    Frontend,
    Route,
    by_service,
    make_routes,
    project_service,
    project_slice,
)
from kube_actors.proxy.dns import ServiceRecord, SliceRecord, record_service, record_slice
from kube_actors.proxy.policies import Peer, Policies, peer_of

T = TypeVar("T")
STAND_IN: Final = f"{SIMULATE_PREFIX}hosts"
"""A Service's annotation: the outside host names that resolve to it, separated by commas."""

_SERVICES: Final = ("", "services")
_SLICES: Final = ("discovery.k8s.io", "endpointslices")
_NAMESPACES: Final = ("", "namespaces")
_POLICIES: Final = ("networking.k8s.io", "networkpolicies")


class NetworkObjects:
    """Current Services, endpoints and policies. It is also the DNS zone's ``Records``."""

    def __init__(self, masters: Sequence[str], machines: Mapping[str, Machine]) -> None:
        self._masters, self._machines = masters, machines
        self._newest: WatchCache | None = None
        self._derived: dict[object, tuple[object, Any]] = {}

    def _cache(self) -> WatchCache:
        for name in self._masters:
            cache = self._machines[name].cache
            if cache and (self._newest is None or cache.revision > self._newest.revision):
                self._newest = cache
        assert self._newest is not None
        return self._newest

    def _derive(self, build: Callable[..., T], *kinds: tuple[str, str]) -> T:
        """Call ``build`` with the objects of each kind, unless none has changed since it ran."""
        cache = self._cache()
        resources = [cache.resource(*kind) for kind in kinds]
        version = [(resource, resource.version) for resource in resources]
        if (known := self._derived.get(build)) is None or known[0] != version:
            objects = ([entry.decode() for entry in found.entries()] for found in resources)
            known = self._derived[build] = version, build(*objects)
        return cast(T, known[1])

    def routes(self) -> Mapping[Frontend, Route]:
        """Return the Service routes of a client that is on no node."""
        return self._derive(_routes, _SERVICES, _SLICES)

    def stand_ins(self) -> Mapping[str, str]:
        """Map outside host names, or globs of them, to ``SERVICE.NAMESPACE``."""
        return self._derive(_stand_ins, _SERVICES)

    def policies(self) -> Policies | None:
        """Return the NetworkPolicies, or None if there are none."""
        if not len(self._cache().resource(*_POLICIES)):
            return None
        return self._derive(_policies, _POLICIES, _NAMESPACES)

    def peer(self, pod: Object) -> Peer:
        """Return a pod as NetworkPolicies see it, with the labels that it has now."""
        metadata = pod["metadata"]
        entry = self._cache().resource("", "pods").get(metadata["namespace"], metadata["name"])
        return peer_of(entry.decode() if entry else pod)

    def pod_at(self, ip: str) -> Object | None:
        """Return the running pod that has an address of its own, or None."""
        return self._derive(_by_address, ("", "pods")).get(ip)

    def has_namespace(self, name: str) -> bool:
        """Check whether the namespace exists."""
        return name in self._derive(_labels, _NAMESPACES)

    def service(self, namespace: str, name: str) -> ServiceRecord | None:
        """Find a Service."""
        return self._derive(_services, _SERVICES).get((namespace, name))

    def slices(self, namespace: str, service: str) -> Sequence[SliceRecord]:
        """Find the EndpointSlices of a Service."""
        slices = self._derive(_slices, _SLICES)
        return [
            found for found in slices if (found.namespace, found.service) == (namespace, service)
        ]

    def services_at(self, address: str) -> Sequence[ServiceRecord]:
        """Return the Services that have this cluster IP."""
        services = self._derive(_services, _SERVICES).values()
        return [service for service in services if address in service.addresses]

    def slices_at(self, address: str) -> Sequence[SliceRecord]:
        """Return the EndpointSlices that have a ready endpoint at this IP."""
        slices = self._derive(_slices, _SLICES)
        return [found for found in slices if any(host.address == address for host in found.hosts)]


def _routes(services: list[Object], slices: list[Object]) -> dict[Frontend, Route]:
    grouped = by_service(map(project_slice, slices))
    projected = map(project_service, services)
    return make_routes(projected, grouped, node="", node_address="", balancers=True)


def _by_address(pods: list[Object]) -> dict[str, Object]:
    running = (pod for pod in pods if pod.get("status", {}).get("phase") == "Running")
    return {
        pod["status"].get("podIP"): pod for pod in running if not pod["spec"].get("hostNetwork")
    }


def _stand_ins(services: list[Object]) -> dict[str, str]:
    return {
        host.removesuffix("."): f"{metadata['name']}.{metadata['namespace']}"
        for metadata in (service["metadata"] for service in services)
        for names in [(metadata.get("annotations") or {}).get(STAND_IN, "")]
        for host in names.lower().replace(",", " ").split()
    }


def _labels(objects: list[Object]) -> dict[str, Mapping[str, str]]:
    return {obj["metadata"]["name"]: obj["metadata"].get("labels") or {} for obj in objects}


def _policies(policies: list[Object], namespaces: list[Object]) -> Policies:
    return Policies(policies, (), _labels(namespaces))


def _services(services: list[Object]) -> dict[tuple[str, str], ServiceRecord]:
    return {(record.namespace, record.name): record for record in map(record_service, services)}


def _slices(slices: list[Object]) -> list[SliceRecord]:
    return list(map(record_slice, slices))
