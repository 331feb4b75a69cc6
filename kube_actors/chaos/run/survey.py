"""Counts the packets between pods, to find replica groups and dependencies between workloads."""

from collections import Counter
from collections.abc import Awaitable, Callable
from typing import Final

import anyio

from kube_actors.chaos.plan import API, CLIENTS, Application, Objects, Packets, name_of
from kube_actors.cluster import Cluster
from kube_actors.net.namespaces import count_connections, start_counting, stop_counting

_QUIET_S: Final = 5.0
_ECHO_S: Final = 0.2
"""The time for asynchronous replication to follow a write."""


class Survey:
    """Counts the packets between pods while no fault is active, to infer who talks to whom.

    Packets on the loopback network are not counted.

    Attributes:
        ever: The packet counts by pair of pods, summed over the start-up and every call of
            ``measure``.
        lately: The packet counts by pair of pods from the latest measurement.
        dialled: The pairs of a pod and the pod, or the API, to which it has opened a connection.
    """

    def __init__(self, cluster: Cluster, objects: Callable[[], Objects]) -> None:
        self._nodes, self._objects = list(cluster.wiring.nodes.values()), objects
        self._simulated, self._counted = cluster.simulated_packets, Counter[tuple[str, str]]()
        self._api_address = cluster.wiring.plan.api_address
        self.dialled: set[tuple[str, str]] = set()
        self.ever = Counter[tuple[str, str]]()
        self.lately: Packets = {}

    async def start(self) -> None:
        """Start counting packets from zero. The first call must come before any pod starts."""
        self._counted = self._simulated()
        await start_counting(self._nodes)

    async def finish_start(self) -> None:
        """Store the packet counts of the application's start-up in ``lately``."""
        self.lately = await self._collect()

    async def measure(self, burst: Callable[[], Awaitable[None]] | None) -> None:
        """Count the packets between pods while ``burst`` sends writes.

        Without ``burst``, count them for a few seconds.
        """
        await self.start()
        if burst:
            await burst()
        await anyio.sleep(_ECHO_S if burst else _QUIET_S)
        self.lately = await self._collect()

    async def _collect(self) -> Packets:
        connections = await count_connections(self._nodes) + self._simulated(first_only=True)
        counts = await stop_counting(self._nodes) + (self._simulated() - self._counted)
        pods = self._objects().get("pods", ())
        live = (pod for pod in pods if pod["status"].get("phase") == "Running")
        names = {pod["status"].get("podIP"): name_of(pod) for pod in live}
        # Real pods reach the API at the node's router address, which is also the clients' source.
        routers = [node.fabric.address for node in self._nodes]
        servers = names | dict.fromkeys((self._api_address, *routers), API)
        self.dialled.update(
            (names[source], servers[destination])
            for source, destination in connections
            if source in names and destination in servers
        )
        names |= dict.fromkeys(routers, CLIENTS)
        packets = {
            (names[source], names[destination]): count
            for (source, destination), count in counts.items()
            if source != destination and {source, destination} <= names.keys()
        }
        self.ever.update(packets)
        return packets

    def written_to(self, app: Application) -> str:
        """Guess which Service or workload receives the client's writes.

        It is the one whose pods sent the most packets to clients during the last burst of writes.
        """

        def answers(name: str) -> int:
            pods = map(name_of, app.workloads[name].pods)
            return sum(self.lately.get((pod, CLIENTS), 0) for pod in pods)

        workload = max(app.workloads, key=answers)
        services = [name for name, behind in app.services.items() if workload in behind]
        services.sort(key=lambda name: app.specs[name].get("clusterIP") == "None")
        return next(iter(services), workload)
