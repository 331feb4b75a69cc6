"""Packet interception for network faults, without netem, NFQUEUE or root.

An nftables rule marks packets after destination NAT, when both of their addresses are the real
ones. Policy routing sends marked packets into a dead-end link, to a next hop whose MAC address
holds the mark. A packet socket reads them there, and sends them on their real link when their
impairment says so. Each keeps its virtio header, so segmentation and checksum offload still work.
Other packets never leave the kernel.
"""

import heapq
import math
import socket
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address
from itertools import count, cycle
from typing import Final, NamedTuple, Protocol

import anyio
from anyio.abc import TaskStatus

from kube_actors.actor.loop import run_in_thread
from kube_actors.api import stacked
from kube_actors.host import close_on_fork
from kube_actors.net.namespaces.cluster_network import ClusterNetwork, family_of, table
from kube_actors.net.namespaces.node import INNER_MAC, OUTER_MAC

HELD_MAX: Final = 1000
"""Limit of delayed packets in one namespace; further ones are dropped, as in netem."""
_BATCH_MAX: Final = 64
_MARKS: Final = range(1, 256)
_SOL_PACKET, _VNET_HDR, _ALL = 263, 15, 3
_DEAD_END, _TAP, _UPLINK = "faults", "faults-tap", "eth0"
_NEXT_HOP: Final = bytes((2, 0xFA, 0, 0, 0))
"""The MAC address of a mark's next hop, without its last byte, which is the mark."""
# Offsets in a frame, which begins with the virtio header.
_ETHERNET, _IP = 10, 24
_ADDRESSES: Final = {0x0800: slice(_IP + 12, _IP + 20), 0x86DD: slice(_IP + 8, _IP + 40)}
_HOOKS: Final = {
    "forwarded": "type filter hook prerouting priority -80",
    "sent": "type route hook output priority -80",
}
_NEIGHBOURS: Final = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept"


class Impairment(Protocol):
    """Decides what happens to intercepted packets."""

    def departures(self, link: bytes, size_bytes: int, now_s: float) -> Sequence[float]:
        """Return when to send each copy of a packet; ``link`` holds its two addresses."""

    @property
    def is_healed(self) -> bool:
        """True once the packets that it has delayed should be sent at once."""


class PacketRule(NamedTuple):
    """Hands the packets that match an nftables expression and go to ``receivers`` to an impairment.

    ``sender`` is their source address, or "" for any. The first rule that matches decides, and one
    without an impairment leaves its packets alone.
    """

    sender: str
    receivers: tuple[str, ...]
    expression: str
    impairment: Impairment | None


class _Held(NamedTuple):
    due_s: float
    order: int
    frame: bytes
    interface: tuple[str, int]
    impairment: Impairment


class Interceptor:
    """Intercepts packets that leave one namespace, while ``forward_delayed`` runs for it."""

    def __init__(self, fabric: ClusterNetwork, number: int) -> None:
        self.fabric, self.number = fabric, number
        self.waiting = anyio.CancelScope()
        self._rules: Sequence[PacketRule] | None = None
        self._marks: dict[Impairment, int] = {}
        # Old marks stay known, and are reused last: packets that carry them may still be queued.
        self._by_mark: dict[int, Impairment] = {}
        self._next_marks = cycle(_MARKS)
        self._held: list[_Held] = []
        self._order = count()
        self._links: dict[bytes, str] = {}
        self._routed: set[int] = set()
        self._is_open = False

    async def open(self) -> None:
        """Create the dead-end link, unless it exists. Raises OSError."""
        if not self._is_open:
            lines = (f"link add {_DEAD_END} up type veth peer name {_TAP}", f"link set {_TAP} up")
            await self.fabric.run(self.number, "ip -batch -", lines)
            self._is_open = True

    async def apply(self, rules: Sequence[PacketRule], links: Mapping[str, str]) -> None:
        """Replace the rules, and release what healed impairments hold. Raises OSError.

        ``links`` has the interface for each address that is not reached through ``eth0``.
        """
        # An IPv6 address ends with its IPv4 counterpart.
        self._links = {ip_address(address).packed[-4:]: link for address, link in links.items()}
        self._held = sorted(
            packet._replace(due_s=-math.inf) if packet.impairment.is_healed else packet
            for packet in self._held
        )
        self.waiting.cancel()
        if rules == self._rules:
            return
        self._assign_marks({rule.impairment for rule in rules if rule.impairment})
        for mark in set(self._marks.values()) - self._routed:
            await self._route(mark)
        lines = [line for rule in rules for line in self._lines(rule)]
        chains = {name: (hook, _NEIGHBOURS, *lines) for name, hook in _HOOKS.items() if lines}
        await self.fabric.nft(self.number, table("inet faults", chains))
        self._rules = rules

    async def _route(self, mark: int) -> None:
        """Route the packets with this mark into the dead end."""
        mac, routes = (_NEXT_HOP + bytes((mark,))).hex(":"), 1000 + mark
        for address in stacked(self.fabric.address, self.fabric.dual_stack):
            version, hop = (6, f"fe80::fa:{mark}") if ":" in address else (4, f"169.254.1.{mark}")
            lines = (
                f"neighbour replace {hop} lladdr {mac} dev {_DEAD_END}",
                f"route replace default via {hop} dev {_DEAD_END} onlink table {routes}",
                f"rule add fwmark {mark} priority {routes} table {routes}",
            )
            await self.fabric.run(self.number, f"ip -{version} -batch -", lines)
        self._routed.add(mark)

    def _assign_marks(self, impairments: set[Impairment]) -> None:
        if len(impairments) > len(_MARKS):
            raise OSError(f"a node's links have more than {len(_MARKS)} combinations of faults")
        self._marks = {known: mark for known, mark in self._marks.items() if known in impairments}
        for impairment in impairments - self._marks.keys():
            mark = next(mark for mark in self._next_marks if mark not in self._marks.values())
            self._marks[impairment], self._by_mark[mark] = mark, impairment

    def _lines(self, rule: PacketRule) -> Iterator[str]:
        dual = self.fabric.dual_stack
        by_family = zip(*(stacked(address, dual) for address in rule.receivers), strict=True)
        for index, receivers in enumerate(by_family):
            ip = family_of(receivers[0])
            words = [f"{ip} daddr {{ {', '.join(receivers)} }}"]
            if rule.sender:
                words.append(f"{ip} saddr {stacked(rule.sender, dual)[index]}")
            words.append(rule.expression)
            if rule.impairment:
                words.append(f"meta mark set {self._marks[rule.impairment]}")
            yield " ".join((*words, "accept"))

    def receive(self, frame: bytes, ether_type: int, now_s: float) -> None:
        """Queue the copies of a frame from the dead end, addressed to their real next hop."""
        impairment = self._by_mark.get(frame[_ETHERNET + 5])
        if not (impairment and frame.startswith(_NEXT_HOP, _ETHERNET) and ether_type in _ADDRESSES):
            return
        addresses = frame[_ADDRESSES[ether_type]]
        link = self._links.get(addresses[-4:], _UPLINK)
        mac = OUTER_MAC if link == _UPLINK else INNER_MAC
        frame = frame[:_ETHERNET] + mac + frame[_ETHERNET + 6 :]
        for due_s in impairment.departures(addresses, len(frame) - _IP, now_s):
            if due_s <= now_s or len(self._held) < HELD_MAX:
                packet = _Held(due_s, next(self._order), frame, (link, ether_type), impairment)
                heapq.heappush(self._held, packet)

    def take_due(self, now_s: float) -> Iterable[tuple[bytes, tuple[str, int]]]:
        """Yield the frames whose time has come, each with its interface."""
        while self.next_due_s <= now_s:
            packet = heapq.heappop(self._held)
            yield packet.frame, packet.interface

    @property
    def next_due_s(self) -> float:
        """The time at which the next frame is to be sent."""
        return self._held[0].due_s if self._held else math.inf


async def forward_delayed(
    interceptor: Interceptor, *, task_status: TaskStatus[None] = anyio.TASK_STATUS_IGNORED
) -> None:
    """Capture an interceptor's packets and send them on when due, until cancelled.

    Raises OSError if it cannot start.
    """
    await interceptor.open()
    tap = interceptor.fabric.socket(interceptor.number, socket.SOCK_RAW, socket.AF_PACKET)
    try:
        close_on_fork(tap).setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 24)
        tap.setsockopt(_SOL_PACKET, _VNET_HDR, 1)
        tap.bind((_TAP, _ALL))
        task_status.started()
        while True:
            with anyio.CancelScope(deadline=interceptor.next_due_s) as interceptor.waiting:
                await anyio.wait_readable(tap)
            now_s = anyio.current_time()
            with suppress(OSError):
                for _ in range(_BATCH_MAX):
                    frame, sender = tap.recvfrom(1 << 17)
                    interceptor.receive(frame, sender[1], now_s)
            for frame, interface in interceptor.take_due(now_s):
                with suppress(OSError):
                    tap.sendto(frame, interface)
    finally:
        # Closing a packet socket waits for every CPU.
        with anyio.CancelScope(shield=True):
            await run_in_thread(tap.close)
