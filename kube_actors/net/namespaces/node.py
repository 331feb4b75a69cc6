"""A node's network namespace: the router between the node's pods and the other nodes."""

import itertools
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from ipaddress import IPv4Address
from typing import NamedTuple

import anyio

from kube_actors.api import ipv6_counterpart, stacked, with_port
from kube_actors.host import links_changed
from kube_actors.net.namespaces.cluster_network import ClusterNetwork, family_of, table

OUTER_MAC, INNER_MAC = bytes((2, 0, 0, 0, 0, 1)), bytes((2, 0, 0, 0, 0, 2))
"""The MAC addresses of every veth pair; the inner end is ``eth0``."""
_GATEWAY = "fe80::1"
# What rp_filter does for IPv4: policies go by addresses.
_OWN_SOURCES = (
    "type filter hook prerouting priority -300",
    'iifname "pod*" ip6 saddr != fe80::/10 fib saddr . iif oif missing drop',
)

_OWN_LOOPBACK = (
    "rule add priority 1 table local",
    "rule delete priority 0",
    "rule add priority 0 iif eth0 to 127.0.0.0/8 blackhole",
)
"""A pod accepts packets from loopback addresses (load balancers), but none addressed to them."""


def _loopback(balancers: str) -> list[str]:
    """Return rules that keep others from the node's routed loopback addresses (CVE-2020-8558)."""
    guard = "iif != lo ip daddr 127.0.0.0/8"
    back = "oif != lo ip saddr 127.0.0.0/8 masquerade"
    chains = {
        "guard": (
            "type filter hook prerouting priority -300",
            f"{guard} ip daddr != {balancers} drop",
        ),
        "unbalanced": ("type filter hook input priority 0", f"{guard} ip daddr {balancers} drop"),
        "back": ("type nat hook postrouting priority 99", back),
    }
    return table("ip loopback", chains)


class HostPort(NamedTuple):
    """A container's ``hostPort``: traffic to ``port`` on the node goes to ``target`` in the pod.

    ``address`` is the ``hostIP``; if it is empty, every address of the node matches.
    """

    protocol: str
    port: int
    target: int
    address: str = ""

    @property
    def loopback(self) -> str:
        """The port's ``hostIP`` if that is an IPv4 loopback address, otherwise ""."""
        # The API takes any text for a hostIP, and this one is written into rules.
        with suppress(ValueError):
            return self.address if IPv4Address(self.address).is_loopback else ""
        return ""


class AttachedPod(NamedTuple):
    """A pod's network namespace; ``name`` is NAMESPACE/NAME, and ``link`` the node's interface."""

    number: int
    address: str
    ports: Sequence[HostPort]
    name: str
    link: str


class NodeNetwork:
    """The network namespaces of one node and of its pods. Methods raise OSError.

    ``fabric`` is the cluster's network, whose router connects the nodes. ``link`` is the router's
    interface for this node, and ``path`` is the file of the node's namespace. ``balancers`` is the
    block of loopback addresses on which the host's load balancers listen; pods route it to their
    node like Service addresses. ``number`` is a namespace to use in place of a new one.
    """

    def __init__(
        self,
        fabric: ClusterNetwork,
        address: str,
        pod_cidr: str,
        balancers: str,
        number: int | None = None,
    ) -> None:
        self._balancers = balancers
        self.fabric, self.address, self.pod_cidr = fabric, address, pod_cidr
        self.pod_cidrs = self._both(pod_cidr)
        self.number = fabric.namespace(routes=True) if number is None else number
        self.link, self.path = f"node{self.number}", fabric.path(self.number)
        self._pods: dict[str, AttachedPod] = {}
        self._links = itertools.count(1)
        self._used: set[str] = set()
        self._changing = anyio.Lock()
        self._is_silent = False
        self.on_attach: Callable[[str], Awaitable[None]] | None = None
        """Awaited with a pod's name once it is connected, before its containers start."""
        self.on_detach: Callable[[], None] = lambda: None

    @property
    def pods(self) -> tuple[AttachedPod, ...]:
        """The pods that have a network namespace of their own."""
        return tuple(self._pods.values())

    async def open(self) -> None:
        """Connect the node to the cluster's router, and make its pods reachable for this
        process.
        """
        fabric, ways = self.fabric, zip(self.pod_cidrs, self._both(self.address), strict=True)
        pods = (f"route add {cidr} via {own} dev {self.link} onlink" for cidr, own in ways)
        await self._wire(
            (fabric.number, fabric.address), self.link, (self.number, self.address), *pods
        )
        nowhere = (f"route add unreachable {cidr}" for cidr in self.pod_cidrs)
        await fabric.run(self.number, "ip -batch -", nowhere)
        if fabric.has_ipv6:
            await self.nft(table("ip6 sources", {"own": _OWN_SOURCES}))
        fabric.route(self.pod_cidr, self.number)
        fabric.house(self.address, self.number)

    async def nft(self, lines: Iterable[str]) -> None:
        """Run nftables commands, one per line, in the node's network namespace."""
        await self.fabric.nft(self.number, lines)

    async def forget_flows(self, which: str) -> None:
        """Delete the conntrack entries that match the conntrack(8) arguments ``which``."""
        # It fails when there are none.
        with suppress(OSError):
            await self.fabric.run(self.number, f"conntrack -D {which}")

    async def attach(
        self, uid: str, address: str, ports: Sequence[HostPort] = (), name: str = ""
    ) -> str:
        """Create a pod's network namespace, connect it to the node, and return its file path.

        The pod gets the IP ``address``, and its host ports (``ports``) are opened on the node.
        """
        await self.detach(uid)
        number, link = await self.fabric.namespace_aside(), f"pod{next(self._links)}"
        pod = self._pods[uid] = AttachedPod(number, address, ports, name, link)
        try:
            await self._wire((self.number, self.address), link, pod[:2])
            # Flows of an earlier pod would pass this one's policies.
            for end in ("--orig-src", "--reply-src") if address in self._used else ():
                for each in self._both(address):
                    await self.forget_flows(f"{end} {each}")
            self._used.add(address)
            if any(each.loopback for each in ports):
                await self.nft(_loopback(self._balancers))
                await self.fabric.run(
                    self.number, "tee /proc/sys/net/ipv4/conf/all/route_localnet", ["1"]
                )
            if ports:
                await self._open_ports()
        except OSError:
            await self.detach(uid)
            raise
        self.fabric.house(address, pod.number)
        if self.on_attach is not None:
            await self.on_attach(name)
        return self.fabric.path(pod.number)

    async def detach(self, uid: str) -> None:
        """Remove a pod's namespace, if it has one. Never raises."""
        if pod := self._pods.pop(uid, None):
            with suppress(OSError), anyio.CancelScope(shield=True):
                self.on_detach()
                async with self.fabric.keeping_namespaces:
                    self.fabric.drop(pod.number)
                if pod.ports:
                    await self._open_ports()

    async def detach_all(self) -> None:
        """Remove the namespaces of all pods, as when the node loses power."""
        for uid in list(self._pods):
            await self.detach(uid)

    async def silence(self, is_silent: bool) -> None:
        """Drop the packets of the node and its pods, as if it had no power, or stop doing so.

        Node ports keep forwarding for clients outside, whose load balancer has no health checks.
        """
        if is_silent == self._is_silent:
            return
        pods = [f"{family_of(cidr)} daddr {cidr} drop" for cidr in self.pod_cidrs]
        routers = [(family_of(address), address) for address in self._both(self.fabric.address)]
        chains = {
            "in": (
                "type filter hook prerouting priority -90",
                'iifname "pod*" drop',
                *pods,
                *(
                    f'iifname "eth0" ct direction original {ip} saddr != {router} drop'
                    for ip, router in routers
                ),
            ),
            "out": (
                "type filter hook output priority 0",
                *(
                    f'oifname "eth0" ct direction reply {ip} daddr != {router} drop'
                    for ip, router in routers
                ),
            ),
        }
        await self.nft(table("inet power", chains if is_silent else {}))
        self._is_silent = is_silent
        self.fabric.note_silence(self.number, is_silent)
        links_changed()

    def _both(self, address: str) -> tuple[str, ...]:
        return stacked(address, self.fabric.dual_stack)

    async def _wire(
        self, above: tuple[int, str], link: str, below: tuple[int, str], *more: str
    ) -> None:
        peer = f"name eth0 address {INNER_MAC.hex(':')} netns {self.fabric.path(below[0])}"
        outside = [f"link add name {link} address {OUTER_MAC.hex(':')} up type veth peer {peer}"]
        inside = ["link set lo up", "link set eth0 up"]
        if family_of(self.address) == "ip":
            outside.append(f"route replace {below[1]} dev {link} src {above[1]}")
            # As in kind, a pod has the netmask of its node's pod CIDR, but reaches its neighbours
            # through the node. MySQL Group Replication derives its allowlist from that netmask.
            is_pod = above[0] == self.number
            prefix_length = self.pod_cidr.partition("/")[2] if is_pod else "32"
            inside += (
                *(_OWN_LOOPBACK if is_pod else ()),
                f"address add {below[1]}/{prefix_length} dev eth0 noprefixroute",
                *(f"route add {above[1]} dev eth0", f"route add default via {above[1]}"),
                f"route add {self._balancers} via {above[1]} src {below[1]} table local",
            )
        if self.fabric.has_ipv6:
            own = ipv6_counterpart(below[1])
            outside += (
                f"address add {_GATEWAY}/64 dev {link} nodad",
                f"route replace {own} dev {link}",
            )
            inside += (
                f"address add {own}/128 dev eth0 nodad",
                f"route add ::/0 via {_GATEWAY} dev eth0",
            )
        await self.fabric.run(above[0], "ip -batch -", (*outside, *more))
        await self.fabric.run(below[0], "ip -batch -", inside)

    async def _open_ports(self) -> None:
        for place, own in enumerate(self._both(self.address)):
            async with self._changing:
                rules = [
                    f"{family_of(own)} daddr {each.loopback or own} "
                    f"{each.protocol.lower()} dport {each.port} "
                    f"dnat to {with_port(self._both(pod.address)[place], each.target)}"
                    for pod in self._pods.values()
                    for each in pod.ports
                    if each.address in ("", "::" if ":" in own else "0.0.0.0", own)
                    or (each.loopback and ":" not in own)
                ]
                hooks = ("prerouting", "output")
                chains = {hook: (f"type nat hook {hook} priority -101", *rules) for hook in hooks}
                await self.nft(table(f"{family_of(own)} host-ports", chains))
            await self.forget_flows(f"-p udp -d {own}")
