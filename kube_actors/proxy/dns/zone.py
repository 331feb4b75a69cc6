"""The cluster's DNS zone: resolves queries by Kubernetes' DNS specification 1.1.0. Pure.

Where the specification leaves a choice, this follows CoreDNS' ``kubernetes`` plugin: an endpoint
without a hostname is named by its address, ``1-2-3-4.<namespace>.pod`` exists for every address in
an existing namespace, and an existing name without the requested type is not NXDOMAIN.
"""

import ipaddress
from collections.abc import Iterable, Iterator, Mapping

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.api import is_ip_address
from kube_actors.proxy.dns.records import Host, Port, Records, ServiceRecord

SCHEMA = "1.1.0"
CHAIN_MAX = 8
"""Maximum number of CNAMEs to follow, as in CoreDNS."""


@frozen
class ResourceRecord:
    """A resource record; ``data`` is in zone file syntax, and ``name`` has no trailing dot."""

    name: str
    type: str
    data: str


@frozen
class Answer:
    """The result of looking up a name in the cluster's DNS zone.

    It is NXDOMAIN if ``exists`` is false, and NODATA if the name exists but ``records`` is empty.
    ``alias`` is set if the last record is a CNAME whose target is outside the zone. ``about`` names
    the Service (``namespace/name``) whose change invalidates a cached result, or is "" if any
    change does.
    """

    exists: bool = True
    records: tuple[ResourceRecord, ...] = ()
    additional: tuple[ResourceRecord, ...] = ()
    alias: str = ""
    about: str = ""


class Zone:
    """The DNS zone for ``domain``, e.g. ``cluster.local``; ``address`` is the server's own.

    ``hosts`` maps further names, outside the domain, to an address each.
    """

    def __init__(
        self, domain: str, address: str, records: Records, hosts: Mapping[str, str] | None = None
    ) -> None:
        self._hosts = hosts or {}
        self.domain = domain
        self._labels = domain.split(".")
        self._address = address
        self._records = records

    def answer(self, name: str, kind: str) -> Answer | None:
        """Look up the records of type ``kind`` for a name; return None if it is outside the zone.

        ``name`` must be in lower case, without a trailing dot. CNAMEs inside the zone are followed,
        as stub resolvers expect.
        """
        found = self._one(name, kind)
        if found is None:
            return None
        records, seen = list(found.records), {name}
        while found.alias:
            if found.alias in seen or len(seen) > CHAIN_MAX:
                found = evolve(found, alias="")
                break
            following = self._one(found.alias, kind)
            if following is None:
                break
            seen.add(found.alias)
            # The result now depends on several objects, so any change must invalidate it.
            records += following.records
            found = evolve(following, about="")
        return evolve(found, records=tuple(records))

    def _one(self, name: str, kind: str) -> Answer | None:
        if name in self._hosts:
            return Answer(records=tuple(_addresses(name, kind, (self._hosts[name],))))
        labels = name.split(".")
        if labels[-2:] in (["in-addr", "arpa"], ["ip6", "arpa"]):
            return self._reverse(name, labels, kind)
        depth = len(labels) - len(self._labels)
        if depth < 0 or labels[depth:] != self._labels:
            return None
        match labels[:depth]:
            case []:
                return Answer(records=tuple(self._apex(kind)))
            case ["dns-version"]:
                return _only(name, kind, "TXT", (f'"{SCHEMA}"',))
            case ["dns"] | ["svc"] | ["pod"]:
                return Answer()
            case ["ns", "dns"]:
                return Answer(records=tuple(_addresses(name, kind, (self._address,))))
            case [namespace, "svc" | "pod"]:
                return Answer(exists=self._records.has_namespace(namespace))
            case [pod, namespace, "pod"]:
                return self._pod(name, kind, pod, namespace)
            case [*inner, service, namespace, "svc"]:
                if not self._records.has_namespace(namespace):
                    return Answer(exists=False)
                about = f"{namespace}/{service}"
                found = self._records.service(namespace, service)
                if found is None:
                    return Answer(exists=False, about=about)
                return evolve(self._service(name, kind, inner, found), about=about)
        return Answer(exists=False)

    def _apex(self, kind: str) -> Iterator[ResourceRecord]:
        if kind in ("NS", "ANY"):
            yield ResourceRecord(self.domain, "NS", f"ns.dns.{self.domain}.")
        if kind in ("SOA", "ANY"):
            yield self.authority(1)

    def authority(self, serial: int) -> ResourceRecord:
        """Return the SOA record, which sets the TTL for negative caching."""
        data = f"ns.dns.{self.domain}. hostmaster.{self.domain}. {serial} 7200 1800 86400 5"
        return ResourceRecord(self.domain, "SOA", data)

    def _pod(self, name: str, kind: str, pod: str, namespace: str) -> Answer:
        four = pod.count("-") == 3 and "--" not in pod
        try:
            address = str(ipaddress.ip_address(pod.replace("-", "." if four else ":")))
        except ValueError:
            return Answer(exists=False)
        if not self._records.has_namespace(namespace):
            return Answer(exists=False)
        if kind == "SRV":
            return Answer(records=(ResourceRecord(name, "SRV", f"0 100 0 {name}."),))
        return Answer(records=tuple(_addresses(name, kind, (address,))))

    def _service(self, name: str, kind: str, inner: list[str], service: ServiceRecord) -> Answer:
        if service.external_name:
            return self._external(name, kind, inner, service.external_name)
        match inner:
            case [port, protocol] if port.startswith("_") and protocol.startswith("_"):
                return self._ports(name, kind, service, port[1:], protocol[1:])
            case [protocol] if protocol.startswith("_"):
                known = [each for each in service.ports if f"_{each.protocol}" == protocol]
                return Answer(exists=any(each.name for each in known))
            case [] | [_]:
                addresses = service.addresses
                if inner or service.headless:
                    addresses = tuple(
                        host.address
                        for host, _ in self._endpoints(service)
                        if not inner or host.name == inner[0]
                    )
                if not addresses:
                    return Answer(exists=False)
                if kind == "SRV":
                    return self._ports(name, kind, service, "", "", *inner)
                return Answer(records=tuple(_addresses(name, kind, addresses)))
        return Answer(exists=False)

    def _external(self, name: str, kind: str, inner: list[str], target: str) -> Answer:
        if inner or is_ip_address(target):
            return Answer(exists=False)
        alias = "" if kind in ("CNAME", "ANY") else target.lower()
        return Answer(records=(ResourceRecord(name, "CNAME", f"{target}."),), alias=alias)

    def _ports(
        self,
        name: str,
        kind: str,
        service: ServiceRecord,
        port: str,
        protocol: str,
        hostname: str = "",
    ) -> Answer:
        """Return a port's SRV records and the targets' addresses.

        An empty ``port`` stands for all ports, unnamed ports too. ``hostname`` selects an endpoint.
        """
        full = f"{service.name}.{service.namespace}.svc.{self.domain}"
        places: list[tuple[str, Port, tuple[str, ...]]]
        if service.headless or hostname:
            places = [
                (f"{host.name}.{full}", each, (host.address,))
                for host, ports in self._endpoints(service)
                for each in ports
                if hostname in ("", host.name)
            ]
        else:
            places = [(full, each, service.addresses) for each in service.ports]
        places = [
            place
            for place in places
            if port in ("", place[1].name) and protocol in ("", place[1].protocol)
        ]
        if not places and port:
            return Answer(exists=False)
        if kind not in ("SRV", "ANY"):
            targets = dict.fromkeys(address for *_, addresses in places for address in addresses)
            return Answer(records=tuple(_addresses(name, kind, targets)))
        weight = max(1, 100 // max(1, len(places)))
        records = (
            ResourceRecord(name, "SRV", f"0 {weight} {each.number} {host}.")
            for host, each, _ in places
        )
        additional = (
            record for host, _, addresses in places for record in _addresses(host, "ANY", addresses)
        )
        return Answer(
            records=tuple(dict.fromkeys(records)), additional=tuple(dict.fromkeys(additional))
        )

    def _endpoints(self, service: ServiceRecord) -> list[tuple[Host, tuple[Port, ...]]]:
        found = self._records.slices(service.namespace, service.name)
        return [(host, each.ports) for each in found for host in each.hosts]

    def _reverse(self, name: str, labels: list[str], kind: str) -> Answer | None:
        """Resolve a reverse (PTR) lookup; None for an unknown address, to forward upstream."""
        address = _address_of(labels)
        if address is None:
            return None
        names = [
            f"{each.name}.{each.namespace}.svc.{self.domain}."
            for each in self._records.services_at(address)
        ] or [
            f"{host.name}.{each.service}.{each.namespace}.svc.{self.domain}."
            for each in self._records.slices_at(address)
            for host in each.hosts
            if host.address == address and each.service
        ]
        return _only(name, kind, "PTR", dict.fromkeys(names)) if names else None


def _only(name: str, kind: str, has: str, data: Iterable[str]) -> Answer:
    return Answer(
        records=tuple(ResourceRecord(name, has, each) for each in data if kind in (has, "ANY"))
    )


def _addresses(name: str, kind: str, addresses: Iterable[str]) -> Iterator[ResourceRecord]:
    for address in dict.fromkeys(addresses):
        family = "AAAA" if ":" in address else "A"
        if kind in (family, "ANY"):
            yield ResourceRecord(name, family, address)


def _address_of(labels: list[str]) -> str | None:
    """Parse the IP address from an ``in-addr.arpa`` or ``ip6.arpa`` name; None if invalid."""
    digits = labels[-3::-1]
    try:
        if labels[-2] == "in-addr":
            return str(ipaddress.IPv4Address(".".join(digits)))
        if len(digits) != 32 or any(len(each) != 1 for each in digits):
            return None
        return str(ipaddress.IPv6Address(int("".join(digits), 16)))
    except ValueError:
        return None
