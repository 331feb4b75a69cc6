"""Allocate Service cluster IPs and node ports within the Service's own transaction.

An IPAddress object reserves an address, and a dedicated key reserves a node port. The transaction
requires them to be absent, so two masters never allocate one twice. They are released with the
Service. A transaction can hold only a few conditions ("guards"). If a Service has many node ports,
one guard therefore covers a whole range of their keys.
"""

import ipaddress
from collections.abc import Iterable, Iterator
from itertools import chain, pairwise
from typing import TYPE_CHECKING, Any

from kube_actors._base.frozen import frozen
from kube_actors.actor import Blob
from kube_actors.api import Cause, Object, errors, ip_family, stacked
from kube_actors.apiserver.bootstrap import ip_address_of
from kube_actors.apiserver.objects import encode_value, object_key
from kube_actors.apiserver.transaction import GUARDS_MAX, absent, range_unchanged_since
from kube_actors.store.messages import Compare, DeleteRange, Put, Range

if TYPE_CHECKING:
    from kube_actors.apiserver.call import Call

_GROUP, _PLURAL = "networking.k8s.io", "ipaddresses"
_OUTSIDE = ("NodePort", "LoadBalancer")
_TRIES = 256


@frozen
class TxnAdditions:
    """Extra conditions (``guards``) and writes for the transaction that stores an object.

    ``reads`` run instead of the writes if a condition fails.
    """

    guards: tuple[Compare, ...] = ()
    writes: tuple[Put | DeleteRange, ...] = ()
    reads: tuple[Range, ...] = ()


NOTHING = TxnAdditions()


def _is_service(call: "Call") -> bool:
    return call.kind.plural == "services" and not call.kind.group


def port_key(port: int) -> bytes:
    """Return the key that reserves a node port; it is outside the registry and never listed."""
    return f"/reservations/nodeports/{port}".encode()


def _ip_key(ip: str) -> bytes:
    return object_key(_GROUP, _PLURAL, "", ip)


def on_create(call: "Call", obj: Object) -> TxnAdditions:
    """Assign a new Service its cluster IPs and node ports, modifying ``obj``.

    Return the conditions and writes that reserve them in its transaction. Raises ``StatusError``
    422.
    """
    return _place(call, obj, {}) if _is_service(call) else NOTHING


def on_update(call: "Call", new: Object, old: Object) -> TxnAdditions:
    """Assign an updated Service the cluster IPs and node ports that it needs, modifying ``new``.

    Return the conditions and writes that reserve them and release unused ones. Raises
    ``StatusError`` 422.
    """
    if not _is_service(call) or call.target.subresource:
        return NOTHING
    return _place(call, new, old)


def on_delete(call: "Call", old: Object) -> tuple[DeleteRange, ...]:
    """Return the deletes that release a removed Service's IPs and node ports."""
    if not _is_service(call):
        return ()
    spec = old.get("spec") or {}
    keys = [_ip_key(ip) for ip in _ips(spec)] + [port_key(port) for port in _ports(spec)]
    return tuple(DeleteRange(key) for key in keys)


async def refuse_taking(call: "Call", old: Object) -> None:
    """Raise ``StatusError`` 403 on an attempt to delete an IPAddress that a Service uses.

    Kubernetes allows the deletion and recreates the object within minutes, during which another
    Service can get the same IP.
    """
    if (call.kind.group, call.kind.plural) != (_GROUP, _PLURAL):
        return
    await call.server.read_index.wait()
    ip, parent = old["metadata"]["name"], old["spec"]["parentRef"]
    services = call.server.cache.resource("", "services")
    entry = services.get(parent.get("namespace", ""), parent["name"])
    if entry is not None and ip in _ips(entry.decode()["spec"]):
        detail = f"it belongs to the Service {entry.namespace}/{entry.name}; delete that instead"
        raise errors.forbidden(call.kind, ip, detail)


def _ips(spec: dict[str, Any]) -> list[str]:
    given = spec.get("clusterIPs") or ([spec["clusterIP"]] if spec.get("clusterIP") else [])
    return [ip for ip in given if ip and ip != "None"]


def _ports(spec: dict[str, Any]) -> list[int]:
    found = [port.get("nodePort") for port in spec.get("ports") or ()]
    return list(dict.fromkeys(filter(None, (*found, spec.get("healthCheckNodePort")))))


def _place(call: "Call", new: Object, old: Object) -> TxnAdditions:
    before = old.get("spec") or {}
    spec = dict(new.get("spec") or {})
    guards: list[Compare] = []
    writes: list[Put | DeleteRange] = []
    had_ips, had_ports = _ips(before), _ports(before)
    _place_ip(call, new, spec, had_ips)
    _place_ports(call, new, spec, had_ports)
    new["spec"] = spec
    for ip in _ips(spec):
        if ip not in had_ips:
            guards.append(absent(_ip_key(ip)))
            writes.append(Put(_ip_key(ip), Blob(_reservation(call, new, ip))))
    ports = _ports(spec)
    kept = set(had_ports).intersection(ports)
    added = [port for port in ports if port not in kept]
    guards += port_guards(added, call.server.cache.revision)
    owner = Blob(object_key("", "services", call.namespace, new["metadata"]["name"]))
    writes.extend(Put(port_key(port), owner) for port in added)
    writes.extend(DeleteRange(_ip_key(ip)) for ip in had_ips if ip not in _ips(spec))
    writes.extend(DeleteRange(port_key(port)) for port in had_ports if port not in kept)
    return TxnAdditions(tuple(guards), tuple(writes))


def port_guards(ports: list[int], revision: int) -> list[Compare]:
    """Return txn conditions that nobody else has reserved these node ports since ``revision``.

    There are at most ``GUARDS_MAX`` conditions, so many ports are grouped into key ranges, split at
    the widest gaps. The condition on a range also fails if another port in it was allocated
    meanwhile. Pure.
    """
    if len(ports) <= GUARDS_MAX:
        return [absent(port_key(port)) for port in ports]
    ports = sorted(ports, key=port_key)
    by_gap = sorted(range(1, len(ports)), key=lambda at: -abs(ports[at] - ports[at - 1]))
    cuts = [0, *sorted(by_gap[: GUARDS_MAX - 1]), len(ports)]
    return [
        range_unchanged_since(port_key(ports[first]), port_key(ports[end - 1]) + b"\0", revision)
        for first, end in pairwise(cuts)
    ]


def _place_ip(call: "Call", obj: Object, spec: dict[str, Any], had: list[str]) -> None:
    if spec.get("type") == "ExternalName":
        for field in ("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"):
            spec.pop(field, None)
        return
    headless, given = spec.get("clusterIP") == "None", _ips(spec)
    # A headless Service without a selector may use any IP family.
    if not headless or spec.get("selector"):
        spec["ipFamilies"] = _families(call, obj, spec)
    elif not spec.get("ipFamilies"):
        both = list(dict.fromkeys((ip_family(call.server.config.service_cidr), "IPv4", "IPv6")))
        spec["ipFamilies"] = both[:1] if spec["ipFamilyPolicy"] == "SingleStack" else both
    ips = ["None"] if headless else []
    for family in () if headless else spec["ipFamilies"]:
        ip = next((each for each in (*given, *had) if ip_family(each) == family), "")
        if ip:
            # Normalize IPv6 notation, so that each address has exactly one key.
            ip = str(ipaddress.ip_address(ip)) if family == "IPv6" else ip
            _check_ip(call, obj, spec, ip, _blocks(call, family))
        ips.append(ip or _free_ip(call, _blocks(call, family)))
    spec["clusterIP"], spec["clusterIPs"] = ips[0], ips


def _families(call: "Call", obj: Object, spec: dict[str, Any]) -> list[str]:
    """Return a Service's IP families, as ``initIPFamilyFields``; raises ``StatusError`` 422."""
    config = call.server.config
    served = list(map(ip_family, stacked(config.service_cidr, config.dual_stack)))
    requested, policy, ips = spec.get("ipFamilies") or [], spec.get("ipFamilyPolicy"), _ips(spec)
    lacking = "not configured on this cluster"
    causes = [
        Cause.invalid(f"spec.clusterIPs[{index}]", ips, f"{family} is {lacking}")
        for index, family in enumerate(map(ip_family, ips))
        if index >= len(requested) and family not in served
    ]
    if not causes and policy == "RequireDualStack" and len(served) < 2:
        detail = "this cluster is not configured for dual-stack services"
        causes.append(Cause.invalid("spec.ipFamilyPolicy", policy, detail))
    causes += (
        Cause.invalid(f"spec.ipFamilies[{index}]", family, lacking)
        for index, family in enumerate(requested)
        if family not in served
    )
    if causes:
        raise errors.invalid(call.kind, obj["metadata"]["name"], causes)
    families = list(dict.fromkeys((*requested, *map(ip_family, ips), *served)))
    return families[:1] if policy == "SingleStack" else families


def _blocks(call: "Call", family: str) -> list[Any]:
    """Return an IP family's service CIDRs: the configured one, then those of ready ServiceCIDRs."""
    found = dict.fromkeys(stacked(call.server.config.service_cidr, call.server.config.dual_stack))
    for entry in call.server.cache.resource(_GROUP, "servicecidrs").entries(""):
        added = entry.decode()
        conditions = (added.get("status") or {}).get("conditions") or ()
        if any((one["type"], one["status"]) == ("Ready", "True") for one in conditions):
            found |= dict.fromkeys(added["spec"]["cidrs"])
    return [ipaddress.ip_network(block) for block in found if ip_family(block) == family]


def _taken(call: "Call", ip: str) -> str:
    """Return the Service that holds ``ip`` as ``namespace/name``, "" if none does."""
    entry = call.server.cache.resource(_GROUP, _PLURAL).get("", ip)
    if entry is None:
        return ""
    owner = entry.decode().get("spec", {}).get("parentRef", {})
    return f"{owner.get('namespace', '')}/{owner.get('name', '')}"


def _check_ip(call: "Call", obj: Object, spec: dict[str, Any], ip: str, blocks: list[Any]) -> None:
    try:
        inside = any(ipaddress.ip_address(ip) in block for block in blocks)
    except ValueError:
        inside = False
    problem = "" if inside else "the provided network does not match the current range"
    holder = _taken(call, ip) if inside else ""
    if holder and holder != f"{call.namespace}/{obj['metadata']['name']}":
        problem = "provided IP is already allocated"
    if problem:
        cause = Cause.invalid("spec.clusterIPs", [ip], f"failed to allocate IP {ip}: {problem}")
        raise errors.invalid(call.kind, obj["metadata"]["name"], [cause])


def _free_ip(call: "Call", blocks: list[Any]) -> str:
    for block in blocks:
        found = _free_in(call, block)
        if found:
            return found
    raise errors.internal("failed to allocate a serviceIP: range is full")


def _free_in(call: "Call", cidr: Any) -> str:
    # As in Kubernetes, keep the low addresses for Services that request a specific IP.
    size = cidr.num_addresses - 2
    reserved = min(max(16, size // 16), 256, size // 2)
    chosen = _first_free(
        call, (reserved, size), lambda offset: not _taken(call, str(cidr[offset]))
    ) or _first_free(call, (1, reserved), lambda offset: not _taken(call, str(cidr[offset])))
    return str(cidr[chosen]) if chosen else ""


def _first_free(call: "Call", bounds: tuple[int, int], free: Any) -> int:
    """Return a free number within ``bounds``, or 0; tries random ones, then scans in order."""
    low, high = bounds
    random = call.server.random
    for _ in range(_TRIES):
        candidate = random.randint(low, high)
        if free(candidate):
            return candidate
    return next((number for number in range(low, high + 1) if free(number)), 0)


def _place_ports(call: "Call", obj: Object, spec: dict[str, Any], had: list[int]) -> None:
    ports = [dict(port) for port in spec.get("ports") or ()]
    if not ports:
        return
    spec["ports"] = ports
    if spec.get("type") not in _OUTSIDE:
        for port in ports:
            port.pop("nodePort", None)
        return
    used = set(_used_ports(call, obj))
    low, high = call.server.config.node_port_range
    places = [(port, "nodePort", f"spec.ports[{index}]") for index, port in enumerate(ports)]
    if (spec["type"], spec.get("externalTrafficPolicy")) == ("LoadBalancer", "Local"):
        places.append((spec, "healthCheckNodePort", "spec"))
    for holder, key, path in places:
        number = holder.get(key)
        if number and number not in had and (number in used or not low <= number <= high):
            outside = f"not in the valid range. The range of valid ports is {low}-{high}"
            problem = f"provided port is {'already allocated' if number in used else outside}"
            cause = Cause.invalid(f"{path}.{key}", number, problem)
            raise errors.invalid(call.kind, obj["metadata"]["name"], [cause])
    used.update(_ports(spec))
    wanted = [
        (holder, key)
        for holder, key, _ in places
        if (holder is spec or spec.get("allocateLoadBalancerNodePorts", True))
        and not holder.get(key)
    ]
    free = _free_ports(call, used, in_a_row=len(wanted) > GUARDS_MAX)
    for holder, key in wanted:
        holder[key] = next(free, 0)
        if not holder[key]:
            raise errors.internal("failed to allocate a nodePort: range is full")
        used.add(holder[key])


def _free_ports(call: "Call", used: set[int], *, in_a_row: bool) -> Iterator[int]:
    """Yield unused node ports: random ones, or with ``in_a_row`` consecutive from a random start.

    Two large Services created concurrently would nearly always conflict if their ports were
    scattered.
    """
    low, high = call.server.config.node_port_range
    while first := _first_free(call, (low, high), lambda port: port not in used):
        yield first
        if in_a_row:
            rest = chain(range(first, high + 1), range(low, first))
            yield from (port for port in rest if port not in used)


def _used_ports(call: "Call", obj: Object) -> Iterable[int]:
    for entry in call.server.cache.resource("", "services").entries():
        mine = entry.namespace == call.namespace and entry.name == obj["metadata"]["name"]
        if not mine and b'odePort"' in entry.value:
            yield from _ports(entry.decode().get("spec") or {})


def _reservation(call: "Call", obj: Object, ip: str) -> bytes:
    stamps = {"uid": call.server.uid(), "creationTimestamp": call.server.clock.timestamp()}
    return encode_value(ip_address_of(call.namespace, obj["metadata"]["name"], ip, **stamps))
