"""kube-proxy for the simulated network: one node's view of the Services.

The view comes from the node's own watches, so a node that is cut off from the API keeps routing by
what it last saw. A change of an EndpointSlice takes effect after a random lag.
"""

from collections import deque
from collections.abc import Iterable
from functools import partial
from random import Random

import anyio

from kube_actors.actor.loop import Timers
from kube_actors.client import Client, Informer
from kube_actors.proxy.routing import (
    Frontend,
    Route,
    ServiceInfo,
    SliceInfo,
    make_routes,
    project_service,
    project_slice,
)

_Key = tuple[str, str]


def draw_lag_s(random: Random, lag_s: float) -> float:
    """Return how long one change of endpoints takes to reach a proxy: half of ``lag_s`` or more."""
    return random.uniform(lag_s / 2, lag_s)


def by_service(slices: Iterable[SliceInfo]) -> dict[_Key, list[SliceInfo]]:
    """Group EndpointSlices by the namespace and name of their Service."""
    grouped: dict[_Key, list[SliceInfo]] = {}
    for found in slices:
        grouped.setdefault((found.namespace, found.service), []).append(found)
    return grouped


class ServiceResolver:
    """The Service routes of one simulated node, whose IP address is ``address``."""

    def __init__(
        self, node: str, random: Random, *, address: str = "", zone: str = "", lag_s: float = 0.0
    ) -> None:
        self._make_routes = partial(
            make_routes, node=node, node_address=address, zone=zone, balancers=True
        )
        self._random, self._lag_s = random, lag_s
        self._services: Informer[ServiceInfo] | None = None
        self._slices: dict[_Key, SliceInfo] = {}
        self._pending: dict[_Key, deque[SliceInfo | None]] = {}
        self._routes: dict[Frontend, Route] | None = None

    async def run(self, client: Client) -> None:
        """Watch Services and EndpointSlices until cancelled. The last view stays in use."""
        services = Informer(client, "services", project=project_service)
        slices = Informer(client, "endpointslices", project=project_slice)
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(services.run)
            tasks.start_soon(slices.run)
            await services.wait_synced()
            await slices.wait_synced()
            self._services, self._slices, self._pending = services, {}, {}
            services.subscribe(self._invalidate)
            slices.subscribe(partial(self._slice_changed, client.actor.runtime.timers))
            self.catch_up()

    def route(self, frontend: Frontend) -> Route | None:
        """Return the backends of a Service's address and port, if this node knows it."""
        if self._routes is None:
            services = self._services.values() if self._services is not None else ()
            self._routes = self._make_routes(services, by_service(self._slices.values()))
        return self._routes.get(frontend)

    def catch_up(self) -> None:
        """End the lag of each EndpointSlice that has no ready endpoint in this view.

        A simulated pod starts in no time. Without this, it would be refused by a Service that was
        ready before the pod was created, which a real pod is too slow to see.
        """
        for key, changes in list(self._pending.items()):
            known = self._slices.get(key)
            if known is None or not any(endpoint.ready for endpoint in known.endpoints):
                while changes:
                    self._apply_oldest(key, changes)

    def _invalidate(self, old: object, new: object) -> None:
        self._routes = None

    def _slice_changed(self, timers: Timers, old: SliceInfo | None, new: SliceInfo | None) -> None:
        if (known := new or old) and old != new:
            key = known.namespace, known.name
            changes = self._pending.setdefault(key, deque())
            changes.append(new)
            apply = partial(self._apply_oldest, key, changes)
            timers.after(draw_lag_s(self._random, self._lag_s), apply)

    def _apply_oldest(self, key: _Key, changes: deque[SliceInfo | None]) -> None:
        if self._pending.get(key) is not changes:
            return
        if new := changes.popleft():
            self._slices[key] = new
        else:
            self._slices.pop(key, None)
        if not changes:
            del self._pending[key]
        self._routes = None
