"""The simulated network of an operator on virtual time: its own host, and the API server's."""

from collections.abc import Callable
from random import Random
from typing import Final

from anyio.abc import ByteStream

from kube_actors.actor.loop import Timers
from kube_actors.machine.network import Fabric, Host, Network, Stream, connect

API_HOST: Final = "10.0.0.1"
HOSTNAME: Final = "operator"
LATENCY_S: Final = (0.0005, 0.003)
"""The range from which the one-way latency of a connection is drawn."""
_PACKET_S: Final = 1e-6
_OPERATOR_IP: Final = "10.0.0.2"
_API_NAMES: Final = {
    "kubernetes" + suffix
    for suffix in ("", ".default", ".default.svc", ".default.svc.cluster.local")
}


class OperatorNetwork(Fabric):
    """Connects ``host`` to the API server and nothing else. ``serve`` gets each connection."""

    def __init__(self, timers: Timers, random: Random, serve: Callable[[ByteStream], None]) -> None:
        self._random = random
        network = Network(timers, self)
        self.host = network.add_host(_OPERATOR_IP, HOSTNAME)
        self._api = network.add_host(API_HOST)
        for port in (80, 443):
            self._listen(port, serve)

    def _listen(self, port: int, serve: Callable[[ByteStream], None]) -> None:
        listener = self._api.stream()
        listener.plaintext = True
        listener.bind(("", port))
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
            if self.host.bound("TCP", (ip, port)) and not self.host.bound(
                "TCP", (_OPERATOR_IP, port)
            ):
                return self._delayed(await connect(self.host, ip, port))
        return self._delayed(await connect(self._api, _OPERATOR_IP, port))

    def resolve(self, source: Host, name: str) -> list[str]:
        """Resolve the names of the ``kubernetes`` Service."""
        return [API_HOST] if name.rstrip(".") in _API_NAMES else super().resolve(source, name)

    def delay_s(self, source: Host, target: Host) -> float:
        """Return next to no delay, since each connection has its own."""
        return _PACKET_S
