"""The middlebox of a cluster's simulated network: bandwidth, duplication and HTTP faults."""

from collections import deque
from functools import partial
from random import Random
from typing import Final

from attrs import evolve

from kube_actors.actor import Address, MemoryNetwork
from kube_actors.cluster.faults import FaultHandle, Faults, link_end
from kube_actors.cluster.programs.faults.http_filter import HttpFilter
from kube_actors.cluster.programs.faults.http_messages import REQUEST_LINE, Head, matches
from kube_actors.cluster.programs.hosts import ClusterHost
from kube_actors.faults import Bandwidth, HttpFault, covers
from kube_actors.simulation.network import Interface, Middlebox, StreamSocket

_BURST_S: Final = 0.05
_BURST_BYTES_MIN: Final = 1500


class TrafficFaults(Middlebox):
    """Applies the faults that depend on what a packet holds."""

    def __init__(self, faults: Faults, links: MemoryNetwork, random: Random) -> None:
        self._faults, self._links, self._random = faults, links, random
        self._limits: list[tuple[FaultHandle, float]] = []
        self._http: list[tuple[FaultHandle, HttpFault]] = []
        self._empty_at_s: dict[tuple[int, str, bool], float] = {}
        """When each token bucket was empty, by fault, pod and direction."""
        self._delayed: dict[HttpFilter, None] = {}
        faults.listeners.append(lambda handle: self._follow())
        self._follow()

    def _follow(self) -> None:
        active = [(handle, handle.fault) for handle in self._faults.active]
        self._limits = [(h, fault.bytes_per_s) for h, fault in active if type(fault) is Bandwidth]
        self._http = [(h, fault) for h, fault in active if isinstance(fault, HttpFault)]
        duplicates = any(h.effect.link and h.effect.link.duplicate for h, _ in active)
        self.is_active = bool(self._limits or self._http or duplicates)
        if not self._limits:
            self._empty_at_s.clear()
        for waiting in list(self._delayed):
            waiting.resume()

    def admit(self, source: Interface, target: Interface, size: int, *, whole: bool) -> int:
        """Take up to ``size`` bytes from the token bucket of each limit on a path."""
        sender, receiver, now_s = _address(source), _address(target), source.timers.now()
        buckets, admitted = [], size
        for handle, rate in self._limits:
            if not covers(handle, link_end(sender), link_end(receiver)):
                continue
            is_out = link_end(sender).within(handle.remaining)
            key = (handle.id, sender if is_out else receiver, is_out)
            full_s = now_s - max(_BURST_S, _BURST_BYTES_MIN / rate)
            empty_s = max(self._empty_at_s.get(key, full_s), full_s)
            tokens = max(0, int((now_s - empty_s) * rate))
            # A datagram cannot be split, so it overdraws the bucket.
            if tokens < (1 if whole else size):
                handle.affected += 1
                admitted = min(admitted, tokens)
            buckets.append((key, empty_s, rate))
        for key, empty_s, rate in buckets:
            self._empty_at_s[key] = empty_s + admitted / rate
        return admitted

    def duplicates(self, source: Interface, target: Interface) -> bool:
        """Decide whether a packet arrives twice."""
        return self._links.duplicates(_address(source), _address(target))

    def inspect(self, client: StreamSocket, server: StreamSocket, data: bytes) -> None:
        """Filter a connection from its next request on, if an HTTP fault covers it."""
        assert server.local is not None
        path = (_address(client.host), _address(server.host), server.local[1])
        if self._covering(*path) and REQUEST_LINE.match(data):
            requests, choose = deque[tuple[Head, Head]](), partial(self._choose, path)
            for socket in (client, server):
                socket.filter = HttpFilter(socket, requests, choose, self._delayed)

    def _covering(self, client: str, server: str, port: int) -> list[tuple[FaultHandle, HttpFault]]:
        # Unlike a network fault, an HTTP fault also hits the test's own requests.
        ends = evolve(link_end(client), is_client=False), link_end(server)
        return [(h, f) for h, f in self._http if f.port in (0, port) and covers(h, *ends)]

    def _choose(
        self, path: tuple[str, str, int], request: Head, response: Head | None
    ) -> list[FaultHandle]:
        chosen = []
        for handle, fault in self._covering(*path):
            if matches(fault, request, response) and self._random.random() < fault.probability:
                handle.affected += 1
                chosen.append(handle)
        return chosen


def _address(host: Interface) -> Address:
    assert isinstance(host, ClusterHost)
    return host.address
