"""Records of objects that a test names, found by looking at all of them."""

from typing import Any

from kube_actors.proxy.dns.records import ServiceRecord, SliceRecord, record_service, record_slice


class Known:
    """Keeps the promise of ``Records``; objects may be added at any time."""

    def __init__(
        self, *objects: dict[str, Any], namespaces: tuple[str, ...] = ("default",)
    ) -> None:
        self.namespaces = namespaces
        self.all_services = [record_service(each) for each in objects if "spec" in each]
        self.all_slices = [record_slice(each) for each in objects if "endpoints" in each]

    def has_namespace(self, name: str) -> bool:
        return name in self.namespaces

    def service(self, namespace: str, name: str) -> ServiceRecord | None:
        found = [s for s in self.all_services if (s.namespace, s.name) == (namespace, name)]
        return found[0] if found else None

    def slices(self, namespace: str, service: str) -> list[SliceRecord]:
        return [s for s in self.all_slices if (s.namespace, s.service) == (namespace, service)]

    def services_at(self, address: str) -> list[ServiceRecord]:
        return [s for s in self.all_services if address in s.addresses]

    def slices_at(self, address: str) -> list[SliceRecord]:
        return [s for s in self.all_slices if any(host.address == address for host in s.hosts)]


def service(name: str, *addresses: str, ports: tuple[Any, ...] = (), **spec: Any) -> dict[str, Any]:
    """A Service; without addresses it is headless. ``ports`` are (name, protocol, number)."""
    return {
        "metadata": {"namespace": "default", "name": name},
        "spec": {"clusterIPs": list(addresses) or ["None"], "ports": _ports(ports), **spec},
    }


def endpoints(service: str, *hosts: Any, ports: tuple[Any, ...] = ()) -> dict[str, Any]:
    """An EndpointSlice; hosts are (hostname or "", address, ready)."""
    return {
        "metadata": {
            "namespace": "default",
            "name": f"{service}-1",
            "labels": {"kubernetes.io/service-name": service},
        },
        "addressType": "IPv4",
        "endpoints": [
            {"addresses": [address], "conditions": {"ready": ready}}
            | ({"hostname": hostname} if hostname else {})
            for hostname, address, ready in hosts
        ],
        "ports": _ports(ports),
    }


def _ports(ports: tuple[Any, ...]) -> list[dict[str, Any]]:
    return [{"name": name, "protocol": how, "port": port} for name, how, port in ports]
