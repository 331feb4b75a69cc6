"""A node's routing table, fed by informers; only a changed Service's routes are rebuilt."""

from typing import Any

import anyio
from anyio.abc import TaskGroup

from kube_actors.api import CNI_LABEL, Object, untwinned
from kube_actors.client import Client, Informer
from kube_actors.net.outbound import is_in_namespaces
from kube_actors.proxy.health import Health
from kube_actors.proxy.routing import (
    Frontend,
    Route,
    make_routes,
    project_service,
    project_slice,
    without_simulated,
)
from kube_actors.proxy.rules import is_address

SETTLE_S = 0.005
OURS = "!service.kubernetes.io/service-proxy-name,!service.kubernetes.io/headless"
"""kube-proxy's label selector: excludes objects labeled as headless or for another proxy."""


def _zone(node: Object) -> tuple[str, str]:
    labels = node["metadata"].get("labels") or {}
    return node["metadata"]["name"], labels.get("topology.kubernetes.io/zone", "")


class RoutingTable:
    """Keeps one node's Service routes up to date by watching Services and EndpointSlices.

    Call ``start`` once, then read ``routes`` and await ``changed`` in a loop. Topology zones and
    load balancer IPs are used only if ``apart`` is true, which means that the node has a network
    namespace of its own.
    """

    def __init__(self, client: Client, node: str, node_address: str, *, apart: bool) -> None:
        self._node, self._address, self._apart = node, node_address, apart
        self._services = Informer(
            client,
            "services",
            project=project_service,
            label_selector=OURS,
            indexes={"checked": lambda s: ("",) if s.health_port else ()},
        )
        self._slices = Informer(
            client,
            "endpointslices",
            project=project_slice,
            label_selector=OURS,
            indexes={"service": lambda s: (f"{s.namespace}/{s.service}",)},
        )
        self._nodes = Informer(
            client, "nodes", project=_zone, field_selector=f"metadata.name={node}"
        )
        self._cni_nodes = Informer(client, "nodes", project=_zone, label_selector=CNI_LABEL)
        self._made: dict[tuple[str, str], dict[Frontend, Route]] = {}
        self._news = anyio.Event()

    async def start(self, tasks: TaskGroup) -> None:
        """Start the informers and wait until they have synced."""
        views: list[Informer[Any]] = [self._services, self._slices, self._cni_nodes]
        if self._apart:
            views.append(self._nodes)
        for view in views:
            view.subscribe(self._on_change)
            tasks.start_soon(view.run)
        for view in views:
            await view.wait_synced()

    async def changed(self) -> None:
        """Wait until a Service or EndpointSlice has changed since ``routes`` was last called.

        It then waits a little longer, so that a burst of changes is handled at once.
        """
        await self._news.wait()
        await anyio.sleep(SETTLE_S)

    def routes(self) -> dict[Frontend, Route]:
        """Return all routes; the first Service by name wins a conflicting frontend."""
        self._news, zone = anyio.Event(), dict(self._nodes.values()).get(self._node, "")
        cni_nodes = dict(self._cni_nodes.values())
        for service in self._services.values():
            if (key := (service.namespace, service.name)) not in self._made:
                listed = self._slices.indexed("service", "/".join(key))
                real = [without_simulated(each, cni_nodes, is_in_namespaces) for each in listed]
                self._made[key] = make_routes(
                    (service,),
                    {key: real},
                    node=self._node,
                    node_address=self._address,
                    zone=zone,
                    balancers=self._apart,
                )
        routes: dict[Frontend, Route] = {}
        for key in sorted(self._made, reverse=True):
            routes.update(self._made[key])
        return routes

    def health(self) -> dict[int, Health]:
        """Return the health to report at each ``healthCheckNodePort``."""
        found = {}
        for service in self._services.indexed("checked", ""):
            slices = self._slices.indexed("service", f"{service.namespace}/{service.name}")
            here = (e for each in slices for e in each.endpoints if e.node == self._node)
            ready = {untwinned(e.address) for e in here if e.ready and is_address(e.address)}
            found[service.health_port] = Health(service.namespace, service.name, len(ready))
        return found

    def _on_change(self, old: Any, new: Any) -> None:
        for each in filter(None, (old, new) if old != new else ()):
            if isinstance(each, tuple):
                self._made.clear()
            else:
                self._made.pop((each.namespace, getattr(each, "service", each.name)), None)
            self._news.set()
