"""The simulated network of an operator on virtual time: its own host, and the API server's."""

from collections.abc import Callable
from functools import partial
from ipaddress import ip_address
from itertools import cycle
from random import Random
from typing import Final

from anyio.abc import ByteStream

from kube_actors.actor.loop import Timers
from kube_actors.operators.runners.servers import Handler, Servers
from kube_actors.simulation.network import (
    ANY_PORT,
    Endpoint,
    Fabric,
    Host,
    Network,
    Stream,
    connect,
)

API_HOST: Final = "10.0.0.1"
HOSTNAME: Final = "operator"
LATENCY_S: Final = (0.0005, 0.003)
"""The range from which the one-way latency of a connection is drawn."""
_PACKET_S: Final = 1e-6
_OPERATOR_IP: Final = "10.0.0.2"
_GATEWAY_IP: Final = "198.18.0.1"
"""Connections to other servers end here. The addresses after it go to the names of stand-ins."""
API_NAMES: Final = {
    "kubernetes" + suffix
    for suffix in ("", ".default", ".default.svc", ".default.svc.cluster.local")
}


class OperatorNetwork(Fabric):
    """Links the operator's simulated ``host`` to the API server (``serve``) and to ``servers``."""

    def __init__(
        self,
        timers: Timers,
        random: Random,
        serve: Callable[[ByteStream], None],
        servers: Servers | None = None,
    ) -> None:
        self._random = random
        self._servers = servers
        self._names: dict[str, str] = {}
        self._handlers: dict[int, Handler] = {}
        self._ports = cycle(range(1, 1 << 16))
        network = Network(timers, self)
        self.host = network.add_host(_OPERATOR_IP, HOSTNAME)
        self._api = network.add_host(API_HOST)
        for port in (80, 443):
            self._listen(self._api, port, serve)
        if servers:
            self._gateway = network.add_host(_GATEWAY_IP)
            self._listen(self._gateway, ANY_PORT, self._accept)
            if servers.has_stand_in("localhost") or servers.has_stand_in("127.0.0.1"):
                sidecar = partial(servers.start, servers.serve_script)
                self._listen(self.host, ANY_PORT, sidecar, "127.0.0.1")

    def _listen(self, host: Host, port: int, serve: Callable[[Stream], None], ip: str = "") -> None:
        listener = host.stream()
        listener.plaintext = True
        listener.bind((ip, port))
        listener.listen()
        listener.on_change = lambda: serve(self._delayed(Stream(listener.accept())))

    def _delayed(self, stream: Stream) -> Stream:
        # One draw per connection: a watch that is always slower than the writes shows stale caches.
        stream.socket.set_latency(self._random.uniform(*LATENCY_S))
        return stream

    async def dial(self, port: int) -> ByteStream:
        """Connect from the API server to a port of the operator. Raises OSError.

        A server that listens only on loopback is reached too, as when an operator runs locally.
        """
        for ip in ("127.0.0.1", "::1"):
            stand_in = self.host.bound("TCP", (ip, ANY_PORT))
            on_loopback = self.host.bound("TCP", (ip, port)) not in (None, stand_in)
            if on_loopback and not self.host.bound("TCP", (_OPERATOR_IP, port)):
                return self._delayed(await connect(self.host, ip, port))
        return self._delayed(await connect(self._api, _OPERATOR_IP, port))

    def resolve(self, source: Host, name: str) -> list[str]:
        """Resolve the names of the ``kubernetes`` Service, of mock servers and of managed pods."""
        hostname = name.rstrip(".")
        servers = self._servers
        if hostname in API_NAMES:
            return [API_HOST]
        if servers and servers.has_stand_in(hostname):
            next_ip = str(ip_address(_GATEWAY_IP) + 1 + len(self._names))
            return [self._names.setdefault(hostname, next_ip)]
        if servers and (addresses := servers.addresses(hostname)):
            return addresses
        return super().resolve(source, name)

    def route(self, source: Host, protocol: str, to: Endpoint) -> Endpoint | None:
        """Route a connection to a mock server or a pod, giving each its own gateway port."""
        if self._servers and protocol == "TCP" and to[0] not in source.network.hosts:
            name = next((name for name, ip in self._names.items() if ip == to[0]), to[0])
            if handler := self._servers.find(name, to[1]):
                port = next(self._ports)
                self._handlers[port] = handler
                return _GATEWAY_IP, port
        return super().route(source, protocol, to)

    def _accept(self, stream: Stream) -> None:
        assert stream.socket.local
        if self._servers and (handler := self._handlers.pop(stream.socket.local[1], None)):
            self._servers.start(handler, stream)
        else:
            stream.abort()

    def delay_s(self, source: Host, target: Host) -> float:
        """Return a negligible packet delay, since latency is simulated per connection instead."""
        return _PACKET_S
