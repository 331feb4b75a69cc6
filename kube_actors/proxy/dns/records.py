"""The fields of Services and EndpointSlices that DNS needs, and an interface to look them up.

Nothing here does I/O.
"""

from collections.abc import Sequence
from typing import Protocol

from kube_actors._base.frozen import frozen
from kube_actors.api import Object


@frozen
class Port:
    """A port of a Service or EndpointSlice, for an SRV record.

    ``protocol`` is in lower case, as in ``_http._tcp``.
    """

    name: str
    protocol: str
    number: int


@frozen
class Host:
    """A ready endpoint of a Service, with its DNS label and IP address.

    ``name`` is the endpoint's hostname or, without one, its address with dashes (``10-1-2-3``).
    """

    name: str
    address: str


@frozen
class ServiceRecord:
    """The fields of a Service that DNS needs.

    ``addresses`` holds the cluster IPs and is empty for a headless or ExternalName Service.
    ``external_name`` is "" for other types of Service.
    """

    namespace: str
    name: str
    addresses: tuple[str, ...]
    ports: tuple[Port, ...]
    external_name: str

    @property
    def headless(self) -> bool:
        """True if the Service is headless, so that its name resolves to its endpoints."""
        return not self.addresses and not self.external_name


@frozen
class SliceRecord:
    """The ports and ready endpoints of an EndpointSlice, as DNS needs them.

    ``service`` is the name of the Service that the slice belongs to, or "" if there is none.
    """

    namespace: str
    service: str
    ports: tuple[Port, ...]
    hosts: tuple[Host, ...]


class Records(Protocol):
    """Lookup interface for the objects that DNS serves; names are lower case."""

    def has_namespace(self, name: str) -> bool:
        """Check whether the namespace exists."""

    def service(self, namespace: str, name: str) -> ServiceRecord | None:
        """Find a Service."""

    def slices(self, namespace: str, service: str) -> Sequence[SliceRecord]:
        """Find the EndpointSlices of a Service."""

    def services_at(self, address: str) -> Sequence[ServiceRecord]:
        """Return the Services that have this cluster IP, for a reverse lookup."""

    def slices_at(self, address: str) -> Sequence[SliceRecord]:
        """Return the EndpointSlices that have a ready endpoint at this IP, for a reverse lookup."""


def record_service(service: Object) -> ServiceRecord:
    """Extract the fields that DNS needs from a Service: its name, addresses and ports."""
    metadata, spec = service["metadata"], service.get("spec") or {}
    external = spec.get("externalName") or "" if spec.get("type") == "ExternalName" else ""
    addresses = () if external else spec.get("clusterIPs") or (spec.get("clusterIP") or "",)
    return ServiceRecord(
        metadata["namespace"],
        metadata["name"],
        tuple(each for each in addresses if each and each != "None"),
        _ports(spec),
        external.rstrip("."),
    )


def record_slice(endpoint_slice: Object) -> SliceRecord:
    """Extract the fields that DNS needs from an EndpointSlice: its ports and ready endpoints."""
    metadata = endpoint_slice["metadata"]
    hosts = [
        Host((endpoint.get("hostname") or dashed(address)).lower(), address)
        for endpoint in endpoint_slice.get("endpoints") or ()
        # An unset condition means ready, as the API specifies.
        if (endpoint.get("conditions") or {}).get("ready") is not False
        for address in endpoint.get("addresses") or ()
    ]
    return SliceRecord(
        metadata["namespace"],
        (metadata.get("labels") or {}).get("kubernetes.io/service-name", ""),
        _ports(endpoint_slice),
        tuple(hosts) if endpoint_slice.get("addressType") != "FQDN" else (),
    )


def dashed(address: str) -> str:
    """Format an IP address as a DNS label, e.g. ``10-1-2-3``."""
    return address.replace(".", "-").replace(":", "-")


def _ports(where: Object) -> tuple[Port, ...]:
    return tuple(
        Port(port.get("name") or "", (port.get("protocol") or "TCP").lower(), port["port"])
        for port in where.get("ports") or ()
        if port.get("port")
    )
