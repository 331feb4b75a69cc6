"""nftables rules for Services: a map lookup finds a frontend's chain, which picks a backend.

Pure. Only addresses and ports are written into rules, and each address is parsed first.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from ipaddress import ip_address, ip_network
from itertools import zip_longest

from kube_actors.api import with_port
from kube_actors.net.namespaces import family_of, table
from kube_actors.proxy.routing import Frontend, Route

Routes = Mapping[Frontend, Route]
_TYPES = {"ip": "ipv4_addr", "ip6": "ipv6_addr"}
_IN_NAMES = str.maketrans(":", "-", "[]")


def empty(pod_cidr: str, node_address: str) -> list[str]:
    """Return the commands that create a node's empty Service table for ``pod_cidr``'s family."""
    ip = family_of(pod_cidr)
    ours, key = f"{ip} kube-proxy", f"{ip} daddr . meta l4proto . th dport"
    key_type = f"{_TYPES[ip]} . inet_proto . inet_service"
    hairpins = ", ".join(f"{each} . {each}" for each in ip_network(pod_cidr))
    # Replies must return through this node: hairpin traffic, and traffic between remote peers.
    # Masquerading would forget a connection when a network fault changes its outgoing interface.
    snat = f"snat to {node_address}"
    chains = {
        "postrouting": [
            "type nat hook postrouting priority 100",
            f"ct status dnat {ip} saddr . {ip} daddr {{ {hairpins} }} {snat}",
            f"ct status dnat {ip} saddr != {pod_cidr} {ip} daddr != {pod_cidr} {snat}",
        ]
    }
    for hook in ("prerouting", "output"):
        chains[hook] = [f"type nat hook {hook} priority -100", f"{key} vmap @services"]
        chains[f"refuse-{hook}"] = [
            f"type filter hook {hook} priority -110",
            f"ct state new {key} @refused meta l4proto tcp reject with tcp reset",
            f"ct state new {key} @refused reject",
        ]
    services = f"map {ours} services {{ type {key_type} : verdict; }}"
    return table(ours, chains, services, f"set {ours} refused {{ type {key_type}; }}")


def changed(old: Routes, new: Routes) -> list[Frontend]:
    """Return the frontends whose route has changed."""
    # Compare by position and identity first: most entries are unchanged, and hashing is slower.
    pairs = zip_longest(old.items(), new.items(), fillvalue=(None, None))
    moved = [(f, g, now) for (f, was), (g, now) in pairs if f is not g or was is not now]
    others = [g for _, g, now in moved if g and (was := old.get(g)) is not now and was != now]
    gone = [f for f, _, _ in moved if f and f not in new]
    return [each for each in (*others, *gone) if is_address(each.address)]


def change(frontend: Frontend, old: Route | None, new: Route | None) -> Iterator[str]:
    """Yield the nftables commands that change a frontend's route from ``old`` to ``new``."""
    protocol, ip = frontend.protocol.lower(), family_of(frontend.address)
    ours = f"{ip} kube-proxy"
    key = f"{frontend.address} . {protocol} . {frontend.port}"
    name = f"{protocol}-{frontend.address}-{frontend.port}".translate(_IN_NAMES)
    chain, before, after = f"{ours} {name}", _backends(old), _backends(new)
    stuck, sticking = (
        {
            each: f"{name}-{each.translate(_IN_NAMES)}"
            for each in backends
            if route and route.affinity_s
        }
        for route, backends in ((old, before), (new, after))
    )
    if (old is not None and not before) != (refuses := new is not None and not after):
        yield f"{'add' if refuses else 'delete'} element {ours} refused {{ {key} }}"
    if before:
        yield f"flush chain {chain}"
    if before and not after:
        yield from (f"delete element {ours} services {{ {key} }}", f"delete chain {chain}")
    yield from (f"delete set {ours} {stuck[each]}" for each in stuck if each not in sticking)
    if new is None or not after:
        return
    if not before:
        yield from (
            f"add chain {chain}",
            f"add element {ours} services {{ {key} : goto {name} }}",
        )
    ways = {each: f"meta l4proto {protocol} dnat to {each}" for each in after}
    sort = f"type {_TYPES[ip]}; size 65535; flags dynamic,timeout;"
    for each, clients in sticking.items():
        noted = f"update @{clients} {{ {ip} saddr timeout {new.affinity_s:.0f}s }}"
        ways[each] = f"{noted} {ways[each]}"
        yield f"add set {ours} {clients} {{ {sort} }}"
        yield f"add rule {chain} {ip} saddr @{clients} {ways[each]}"
    for passed, each in enumerate(after):
        left = len(after) - passed
        chance = f"numgen random mod {left} 0" if left > 1 else ""
        yield f"add rule {chain} {chance} {ways[each]}"


def is_address(address: str) -> bool:
    """Check whether a string is a canonical IP address that nftables accepts."""
    with suppress(ValueError):
        return "%" not in address and str(ip_address(address)) == address
    return False


def _backends(route: Route | None) -> list[str]:
    backends = route.backends if route else ()
    return [
        with_port(address, port)
        for address, port in backends
        if is_address(address) and 0 < port < 65536
    ]
