"""Tracks the endpoints of Services for the load generator, with the lag of a kube-proxy."""

from collections import deque
from collections.abc import Iterable
from random import Random

import anyio
from attrs import Factory, define

from kube_actors.api import Object
from kube_actors.chaos.plan import (
    READY,
    Application,
    Objects,
    Probe,
    is_node_local,
    main_port,
    name_of,
    slices_by_service,
    state_of,
)
from kube_actors.chaos.run.dialer import Backend, Dialer
from kube_actors.chaos.run.node_balancer import NodeBalancer
from kube_actors.proxy import draw_lag_s


@define
class Route:
    """The pods behind a Service's port or, without ``service``, the ready pods of a workload.

    Attributes:
        number: The port's number, by which it is found again if an upgrade renames the port.
        first_count: The number of the Service's pods when the route was made.
        updates: The pending backends, each with the time at which it takes effect.
    """

    workloads: tuple[str, ...]
    service: str = ""
    port_name: str | None = None
    cluster_ip: str = ""
    backends: tuple[Backend, ...] = ()
    first_count: int = 0
    updates: deque[tuple[float, tuple[Backend, ...]]] = Factory(deque)
    balancer: NodeBalancer | None = None
    number: int = 0
    other_port_name: str | None = None

    def catch_up(self, now_s: float) -> None:
        """Update ``backends`` with the endpoint changes whose propagation delay has passed."""
        if self.balancer:
            self.backends = self.balancer.backends(now_s)
        while self.updates and self.updates[0][0] <= now_s:
            self.backends = self.updates.popleft()[1]


class Endpoints:
    """Keeps the load generator's view of the pods behind each Service (a ``Route``) up to date.

    Attributes:
        pods: Every pod so far, by UID. A deleted pod may still be an endpoint.
    """

    def __init__(self, dialer: Dialer, lag_s: float, random: Random) -> None:
        self._dialer, self._lag_s, self._random = dialer, lag_s, random
        self.pods: dict[str, Object] = {}

    def remember(self, objects: Objects) -> None:
        """Add the cluster's current pods to ``self.pods``, which also keeps deleted pods."""
        self.pods |= {pod["metadata"]["uid"]: pod for pod in objects.get("pods", ())}

    def route(self, name: str, probe: Probe | None, app: Application, objects: Objects) -> Route:
        """Return the route to a Service's main port, or to the port of ``probe``."""
        self.remember(objects)
        spec = next(found["spec"] for found in objects["services"] if name_of(found) == name)
        ports = [each for each in spec.get("ports", ()) if not probe or each["port"] == probe.port]
        port = main_port(name, {"ports": ports}, objects)
        port_name = port.get("name", "") if port else None
        route = Route(app.services.get(name, ()), name, port_name, spec.get("clusterIP", ""))
        route.number = port["port"] if port else 0
        route.backends = self._usable(route, slices_by_service(objects))
        route.first_count = len({backend.pod for backend in route.backends})
        if is_node_local(spec):
            route.balancer = NodeBalancer(route.backends, self._dialer.is_up)
        return route

    def pods_changed(self, routes: Iterable[Route], by_workload: Objects) -> None:
        """Update the routes of workloads that have no Service, so that they lead to ready pods."""
        for route in routes:
            if not route.service:
                pods = by_workload.get(route.workloads[0], ())
                ready = (pod for pod in pods if state_of(pod).state == READY)
                route.backends = tuple(self._dialer.backend(pod, 0) for pod in ready)

    def slices_changed(self, routes: Iterable[Route], objects: Objects) -> None:
        """Queue each Service's new endpoints, to take effect after kube-proxy's delay."""
        slices = slices_by_service(objects)
        specs = {name_of(service): service["spec"] for service in objects.get("services", ())}
        for route in routes:
            ports = specs.get(route.service, {}).get("ports", ())
            for port in (each for each in ports if each["port"] == route.number or len(ports) == 1):
                if port.get("name", "") != route.port_name and port["protocol"] == "TCP":
                    route.other_port_name = port.get("name", "")
            if route.balancer:
                route.balancer.update(self._due_s(), *self._by_condition(route, slices))
                continue
            latest = route.updates[-1][1] if route.updates else route.backends
            if route.service and (backends := self._usable(route, slices)) != latest:
                route.updates.append((self._due_s(), backends))

    def _due_s(self) -> float:
        return anyio.current_time() + draw_lag_s(self._random, self._lag_s)

    def _usable(self, route: Route, slices: Objects) -> tuple[Backend, ...]:
        """Return a Service's ready endpoints.

        If none is ready, fall back to the serving endpoints, as kube-proxy does.
        """
        ready, serving = self._by_condition(route, slices)
        return tuple(sorted(ready or serving))

    def _by_condition(self, route: Route, slices: Objects) -> tuple[set[Backend], set[Backend]]:
        found: dict[str, set[Backend]] = {"ready": set(), "serving": set()}
        for part in slices.get(route.service, ()):
            ports = {port.get("name", ""): port.get("port") for port in part.get("ports") or ()}
            name = route.port_name if route.port_name in ports else route.other_port_name
            port = 0 if route.port_name is None else ports.get(name)
            for endpoint in part.get("endpoints") or ():
                pod = self.pods.get(endpoint.get("targetRef", {}).get("uid"))
                for condition, backends in found.items():
                    if pod and port is not None and endpoint["conditions"].get(condition):
                        backends.add(self._dialer.backend(pod, port))
        return found["ready"], found["serving"]
