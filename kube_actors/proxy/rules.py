"""Routes as nftables: one look into a map finds a frontend's chain, and that draws a backend. Pure.

Addresses and ports are all that is written here, and each address is parsed first.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network

from kube_actors.network import table
from kube_actors.proxy.routing import Frontend, Route

Routes = Mapping[Frontend, Route]
_TABLE = "ip kube-proxy"
_KEY, _KEY_TYPE = "ip daddr . meta l4proto . th dport", "ipv4_addr . inet_proto . inet_service"


def empty(pod_cidr: str) -> list[str]:
    """Return the table of a node without any Service."""
    hairpins = ", ".join(f"{each} . {each}" for each in IPv4Network(pod_cidr))
    # Answers must come back this way: those of a pod to itself, and between two that are elsewhere.
    chains = {
        "postrouting": [
            "type nat hook postrouting priority 100",
            f"ct status dnat ip saddr . ip daddr {{ {hairpins} }} masquerade",
            f"ct status dnat ip saddr != {pod_cidr} ip daddr != {pod_cidr} masquerade",
        ]
    }
    for hook in ("prerouting", "output"):
        chains[hook] = [f"type nat hook {hook} priority -100", f"{_KEY} vmap @services"]
        chains[f"refuse-{hook}"] = [
            f"type filter hook {hook} priority -110",
            f"ct state new {_KEY} @refused meta l4proto tcp reject with tcp reset",
            f"ct state new {_KEY} @refused reject",
        ]
    services = f"map {_TABLE} services {{ type {_KEY_TYPE} : verdict; }}"
    return table("kube-proxy", chains, services, f"set {_TABLE} refused {{ type {_KEY_TYPE}; }}")


def changed(old: Routes, new: Routes) -> list[Frontend]:
    """Return the frontends that lead elsewhere now."""
    others = (f for f, route in new.items() if old.get(f) is not route and old.get(f) != route)
    return [each for each in (*others, *(old.keys() - new.keys())) if is_ipv4(each.address)]


def change(frontend: Frontend, old: Route | None, new: Route | None) -> Iterator[str]:
    """Give the commands that bring one frontend from a route to another."""
    protocol = frontend.protocol.lower()
    key = f"{frontend.address} . {protocol} . {frontend.port}"
    name = f"{protocol}-{frontend.address}-{frontend.port}"
    chain, before, after = f"{_TABLE} {name}", _backends(old), _backends(new)
    stuck, sticking = (
        {
            each: f"{name}-{each.replace(':', '-')}"
            for each in backends
            if route and route.affinity_s
        }
        for route, backends in ((old, before), (new, after))
    )
    if (old is not None and not before) != (refuses := new is not None and not after):
        yield f"{'add' if refuses else 'delete'} element {_TABLE} refused {{ {key} }}"
    if before:
        yield f"flush chain {chain}"
    if before and not after:
        yield from (f"delete element {_TABLE} services {{ {key} }}", f"delete chain {chain}")
    yield from (f"delete set {_TABLE} {stuck[each]}" for each in stuck if each not in sticking)
    if new is None or not after:
        return
    if not before:
        yield from (
            f"add chain {chain}",
            f"add element {_TABLE} services {{ {key} : goto {name} }}",
        )
    ways = {each: f"meta l4proto {protocol} dnat to {each}" for each in after}
    for each, clients in sticking.items():
        ways[each] = f"update @{clients} {{ ip saddr timeout {new.affinity_s:.0f}s }} {ways[each]}"
        yield f"add set {_TABLE} {clients} {{ type ipv4_addr; size 65535; flags dynamic,timeout; }}"
        yield f"add rule {chain} ip saddr @{clients} {ways[each]}"
    for passed, each in enumerate(after):
        left = len(after) - passed
        yield f"add rule {chain} {f'numgen random mod {left} 0' * (left > 1)} {ways[each]}"


def is_ipv4(address: str) -> bool:
    """Say whether it is one as nftables reads it."""
    with suppress(ValueError):
        return bool(IPv4Address(address))
    return False


def _backends(route: Route | None) -> list[str]:
    backends = route.backends if route else ()
    return [
        f"{address}:{port}" for address, port in backends if is_ipv4(address) and 0 < port < 65536
    ]
