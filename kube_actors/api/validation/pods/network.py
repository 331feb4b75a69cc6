"""Validation of a pod's DNS configuration, host aliases and host ports."""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import each_at, named

_SERVERS_MAX, _SEARCHES_MAX, _SEARCH_CHARS_MAX = 3, 32, 2048
_HOSTNAME_MAX = 64


def name_service(spec: Tree, path: str) -> Causes:
    """Validate a pod's ``dnsConfig`` (``validatePodDNSConfig``)."""
    config, path = spec.get("dnsConfig"), f"{path}.dnsConfig"
    servers = (config or {}).get("nameservers") or []
    if spec.get("dnsPolicy") == "None" and not servers:
        missing = "at least one DNS nameserver" if config else "`dnsConfig`"
        where = f"{path}.nameservers" if config else path
        yield Cause.required(where, f"must provide {missing} when `dnsPolicy` is None")
        return
    if len(servers) > _SERVERS_MAX:
        detail = f"must not have more than {_SERVERS_MAX} nameservers"
        yield Cause.invalid(f"{path}.nameservers", servers, detail)
    for index, address in enumerate(servers):
        yield from named(address, f"{path}.nameservers[{index}]", names.ip_address)
    searches = (config or {}).get("searches") or []
    if len(searches) > _SEARCHES_MAX:
        detail = f"must not have more than {_SEARCHES_MAX} search paths"
        yield Cause.invalid(f"{path}.searches", searches, detail)
    if len(" ".join(searches)) > _SEARCH_CHARS_MAX:
        detail = (
            f"must not have more than {_SEARCH_CHARS_MAX} characters (including spaces) in the "
            "search list"
        )
        yield Cause.invalid(f"{path}.searches", searches, detail)
    for domain, here in each_at(config or {}, "searches", path):
        # Allow underscores (as in SRV names) and "." for the root domain.
        for fault in (
            names.dns1123_subdomain(domain.removesuffix(".").replace("_", "a"))
            if domain != "."
            else ()
        ):
            yield Cause.invalid(here, domain, fault)
    for index, option in enumerate((config or {}).get("options") or ()):
        if not option.get("name"):
            yield Cause.required(f"{path}.options[{index}]", "must not be empty")


def host_alias(alias: Tree, path: str) -> Causes:
    """Validate the IP and hostnames of one host alias (``ValidateHostAliases``)."""
    yield from named(alias.get("ip", ""), f"{path}.ip", names.ip_address)
    for index, name in enumerate(alias.get("hostnames") or ()):
        yield from named(name, f"{path}.hostnames[{index}]", names.dns1123_subdomain)


def host_ports(found: list[Tree], path: str) -> Causes:
    """Check that a pod's containers use each host port once (``AccumulateUniqueHostPorts``)."""
    taken: set[str] = set()
    for index, each in enumerate(found):
        for place, port in enumerate(each.get("ports") or ()):
            number = port.get("hostPort") or 0
            if not number:
                continue
            key = f"{port.get('protocol', '')}/{port.get('hostIP', '')}/{number}"
            if key in taken:
                yield Cause.duplicate(f"{path}[{index}].ports[{place}].hostPort", key)
            taken.add(key)


def host_network(found: list[Tree], path: str, *, of_pod: bool) -> Causes:
    """Check that each ``hostPort`` equals its ``containerPort`` in a pod with ``hostNetwork``.

    In a pod template, for which ``of_pod`` is false, ``hostPort`` may also be unset.
    """
    for index, each in enumerate(found):
        for place, port in enumerate(each.get("ports") or ()):
            number = port.get("hostPort") or 0
            if (number or of_pod) and number != port.get("containerPort"):
                detail = "must match `containerPort` when `hostNetwork` is true"
                yield Cause.invalid(f"{path}[{index}].ports[{place}].hostPort", number, detail)


def hostname_override(spec: Tree, path: str) -> Causes:
    """Validate a pod's ``hostnameOverride`` field at ``path`` (``validatePodHostName``)."""
    for key in ("setHostnameAsFQDN", "hostNetwork"):
        if spec.get(key):
            yield Cause.forbidden(path, f"may not be specified when {key} is true")
    if len(spec["hostnameOverride"]) > _HOSTNAME_MAX:
        yield Cause.too_long(path, _HOSTNAME_MAX)
    yield from named(spec["hostnameOverride"], path, names.dns1123_subdomain)
