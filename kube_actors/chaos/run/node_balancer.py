"""The cloud load balancer in front of a Service with ``externalTrafficPolicy: Local``. Pure.

The load balancer sends to the nodes that have a ready endpoint, and each node only to its own pods.
The load balancer learns of a change from health checks, so for a while it still sends to a node
whose last pod has gone.
"""

from collections import deque
from collections.abc import Callable, Collection

from kube_actors.chaos.plan import HEALTH_CHECK_S
from kube_actors.chaos.run.dialer import SCRIPTED, Backend


class NodeBalancer:
    """Models which pods a load balancer reaches with ``externalTrafficPolicy: Local``.

    ``is_up`` says whether a node answers.
    """

    def __init__(self, ready: Collection[Backend], is_up: Callable[[str], bool]) -> None:
        self._is_up = is_up
        self._routes = deque([(0.0, (frozenset(ready), frozenset(ready)))])
        self._healthy = deque([(0.0, {backend.node: backend for backend in ready})])
        self._down_s: dict[str, float] = {}

    @property
    def is_settled(self) -> bool:
        """True if the nodes and the load balancer have learnt of every change of endpoints."""
        return len(self._routes) == len(self._healthy) == 1

    def update(
        self, due_s: float, ready: Collection[Backend], serving: Collection[Backend]
    ) -> None:
        """Record a Service's new endpoints, which the nodes' proxies use from ``due_s`` on."""
        if (routes := (frozenset(ready), frozenset(serving))) != self._routes[-1][1]:
            self._routes.append((due_s, routes))
            self._healthy.append((due_s + HEALTH_CHECK_S, {each.node: each for each in ready}))

    def backends(self, now_s: float) -> tuple[Backend, ...]:
        """Return the pods that get requests now.

        A node that still gets requests but has no pod left appears as a backend with an empty UID.
        """
        for changes in (self._routes, self._healthy):
            while len(changes) > 1 and changes[1][0] <= now_s:
                changes.popleft()
        healthy = self._healthy[0][1]
        self._down_s = {n: self._down_s.get(n, now_s) for n in healthy if not self._is_up(n)}
        found: list[Backend] = []
        for node, former in sorted(healthy.items()):
            if now_s < self._down_s.get(node, now_s) + HEALTH_CHECK_S:
                ready, serving = (
                    [b for b in some if b.node == node] for some in self._routes[0][1]
                )
                found += sorted(ready or serving) or [former._replace(uid="", kind=SCRIPTED)]
        return tuple(found)
