"""Generates a pod's ``/etc/resolv.conf`` from ``dnsPolicy`` and ``dnsConfig``. Pure.

The rules are at https://kubernetes.io/docs/concepts/services-networking/dns-pod-service/. Entries
beyond the file's limits are dropped with a warning.
"""

from collections.abc import Iterable
from typing import Any

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.api import Object

SERVERS_MAX = 3
SEARCHES_MAX = 32
SEARCH_CHARACTERS_MAX = 2048


@frozen
class ResolvConf:
    """The contents of a resolv.conf; ``warnings`` are (reason, message) pairs for pod events."""

    servers: tuple[str, ...] = ()
    searches: tuple[str, ...] = ()
    options: tuple[str, ...] = ()
    warnings: tuple[tuple[str, str], ...] = ()

    def text(self) -> str:
        """Return the configuration in resolv.conf format."""
        search = [f"search {' '.join(self.searches)}"] if self.searches else []
        options = [f"options {' '.join(self.options)}"] if self.options else []
        servers = [f"nameserver {each}" for each in self.servers]
        return "".join(f"{line}\n" for line in (*search, *servers, *options))


def read_resolv_conf(text: str) -> ResolvConf:
    """Parse a resolv.conf; the last ``search`` line and the last ``options`` line win."""
    found = ResolvConf()
    for line in text.splitlines():
        match line.split():
            case ["nameserver", server, *_]:
                found = evolve(found, servers=(*found.servers, server))
            case ["search", *searches]:
                found = evolve(found, searches=tuple(each.rstrip(".") or "." for each in searches))
            case ["options", *options]:
                found = evolve(found, options=tuple(options))
    return found


def pod_resolv_conf(
    pod: Object, *, cluster_dns: tuple[str, ...], cluster_domain: str, machine: ResolvConf
) -> ResolvConf:
    """Build a pod's resolv.conf; ``machine`` is the node's.

    As in Kubernetes, a ClusterFirst pod falls back to the node's settings, with a warning, if
    ``cluster_dns`` is empty.
    """
    spec = pod.get("spec") or {}
    policy = spec.get("dnsPolicy") or "ClusterFirst"
    inside = policy == "ClusterFirstWithHostNet" or (
        policy == "ClusterFirst" and not spec.get("hostNetwork")
    )
    if policy == "None":
        found = ResolvConf()
    elif inside and cluster_dns:
        own = (f"{pod['metadata']['namespace']}.svc", "svc")
        searches = [*(f"{each}.{cluster_domain}" for each in own), cluster_domain]
        found = ResolvConf(cluster_dns, _deduplicated((*searches, *machine.searches)), ("ndots:5",))
    else:
        found = evolve(machine, warnings=(_missing_dns_warning(policy),) if inside else ())
    return _within_limits(_merged(found, spec.get("dnsConfig") or {}))


def _missing_dns_warning(policy: str) -> tuple[str, str]:
    return (
        "MissingClusterDNS",
        f'this node has no cluster DNS, so a pod with dnsPolicy "{policy}" uses the node\'s name '
        'servers, as with "Default"',
    )


def _merged(found: ResolvConf, config: Any) -> ResolvConf:
    """Merge in a pod's ``dnsConfig``; its options replace those with the same name."""
    options = {option.partition(":")[0]: option for option in found.options}
    for option in config.get("options") or ():
        value = option.get("value")
        options[option["name"]] = f"{option['name']}:{value}" if value else option["name"]
    return evolve(
        found,
        servers=_deduplicated((*found.servers, *(config.get("nameservers") or ()))),
        searches=_deduplicated((*found.searches, *(config.get("searches") or ()))),
        options=tuple(options.values()),
    )


def _within_limits(found: ResolvConf) -> ResolvConf:
    servers, searches = found.servers[:SERVERS_MAX], found.searches[:SEARCHES_MAX]
    while len(" ".join(searches)) > SEARCH_CHARACTERS_MAX:
        searches = searches[:-1]
    warnings = list(found.warnings)
    for what, kept, wanted in (
        ("name servers", servers, found.servers),
        ("search domains", searches, found.searches),
    ):
        if kept != wanted:
            text = f"too many {what} for resolv.conf, so the last are left out: {' '.join(kept)}"
            warnings.append(("DNSConfigForming", text))
    return evolve(found, servers=servers, searches=searches, warnings=tuple(warnings))


def _deduplicated(values: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(values))
