"""Load balancer that exposes LoadBalancer Services and node ports to the host.

Ingress IPs come from the cluster's block of loopback addresses and need no allocation: the cluster
IP 240.N.x.y or 10.N.x.y maps to 127.N.x.y. Services that already have loopback addresses are
reached at those. Loopback has a single IPv6 address, so IPv6 Services are also reached over IPv4.
"""

import math
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from ipaddress import IPv4Address
from typing import Any

import anyio

from kube_actors.actor import Actor, ActorError, Address
from kube_actors.api import (
    SIMULATE_PREFIX,
    Object,
    StatusError,
    ip_family,
    ipv6_counterpart,
    simulated_ingress,
    untwinned,
)
from kube_actors.client import Client, EventRecorder, Informer
from kube_actors.proxy.frontends import Frontends, report_bind_failure
from kube_actors.proxy.limits import Limits
from kube_actors.proxy.routing import Frontend, Route

_USER = "system:serviceaccount:kube-system:service-controller"
_AGAIN_S = 5.0


def on_loopback(address: str) -> str:
    """Return the loopback address at which host programs reach a cluster address."""
    return f"127.{untwinned(address).partition('.')[2]}"


def _exposed(service: Object) -> Object:
    return service if service["spec"].get("type") in ("LoadBalancer", "NodePort") else {}


def _ingress(address: str) -> str:
    """Return a cluster IP's loopback ingress IP; IPv6 ones map into the pod range instead."""
    return str(IPv4Address(int(IPv4Address(on_loopback(address))) ^ (":" in address) << 13))


def _address(spec: Object) -> str:
    return str(min(spec["clusterIPs"], key=ip_family))


def _is_ours(service: Object) -> bool:
    return service["spec"]["type"] == "LoadBalancer" and "loadBalancerClass" not in service["spec"]


def _routes(service: Object, nodes: Sequence[str]) -> Iterator[tuple[Frontend, Route]]:
    spec, name = service["spec"], "{namespace}/{name}".format_map(service["metadata"])
    address = _address(spec)
    nodes = list(map(ipv6_counterpart, nodes)) if ip_family(address) == "IPv6" else nodes
    for port in spec.get("ports", ()):
        ways = [(node, port["nodePort"]) for node in nodes if port.get("nodePort")]
        fronts: dict[Any, Any] = {(on_loopback(way[0]), way[1]): (way,) for way in ways}
        if _is_ours(service):
            # Use node ports, like a cloud load balancer: a node that refuses is skipped.
            direct = not ways or port["protocol"] != "TCP"
            own = (address, port["port"])
            fronts[_ingress(address), port["port"]] = (own,) if direct else tuple(ways)
        for (host, number), backends in fronts.items():
            yield Frontend(host, number, port["protocol"]), Route(name, "", backends)


async def run_load_balancer(
    actor: Actor, apiservers: Sequence[Address], nodes: Sequence[str]
) -> None:
    """Run the actor that exposes LoadBalancer Services and node ports to the host; never returns.

    ``nodes`` holds the IP addresses of the nodes that are not on the host's loopback.
    """
    client = Client(actor, apiservers, user=_USER, groups=("system:authenticated",))
    services, news = Informer(client, "services", project=_exposed), anyio.Event()
    services.subscribe(lambda old, new: news.set() if old or new else None)
    events = EventRecorder(client, "service-controller", actor.clock)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(services.run)
        tasks.start_soon(events.run)
        refused = partial(report_bind_failure, events)
        frontends = Frontends(tasks, actor.random, actor.clock.monotonic, refused, Limits())
        while True:
            with anyio.move_on_after(_AGAIN_S):
                await news.wait()
            news, exposed = anyio.Event(), list(filter(None, services.values()))
            frontends.apply(dict(way for each in exposed if nodes for way in _routes(each, nodes)))
            frontends.retry_failed()
            for each in filter(_is_ours, exposed):
                await _announce(client, events, each)


async def run_simulated_load_balancer(actor: Actor, apiservers: Sequence[Address]) -> None:
    """Give each LoadBalancer Service a simulated, unreachable ingress IP; never returns."""
    client = Client(actor, apiservers, user=_USER, groups=("system:authenticated",))
    indexes = {"pending": lambda service: ("",) if service else ()}
    services, news = Informer(client, "services", project=_pending, indexes=indexes), anyio.Event()
    services.subscribe(lambda old, new: news.set() if new else None)
    actor.spawn(services.run)
    while True:
        # The timer retries failed writes; an idle cluster has none.
        with anyio.move_on_after(_AGAIN_S if services.count("pending", "") else math.inf):
            await news.wait()
        news = anyio.Event()
        for each in services.indexed("pending", ""):
            addresses = map(simulated_ingress, each["spec"]["clusterIPs"])
            balancer = {"ingress": [{"ip": address, "ipMode": "VIP"} for address in addresses]}
            status = {**(each.get("status") or {}), "loadBalancer": balancer}
            with suppress(StatusError, ActorError):
                await client.update_status({**each, "status": status})


def _pending(service: Object) -> Object:
    """Project a Service to itself if it still needs a simulated ingress IP, otherwise to ``{}``."""
    annotations = service["metadata"].get("annotations") or {}
    if not _is_ours(service) or annotations.get(f"{SIMULATE_PREFIX}load-balancer") == "pending":
        return {}
    return {} if (service.get("status") or {}).get("loadBalancer", {}).get("ingress") else service


async def _announce(client: Client, events: EventRecorder, service: Object) -> None:
    spec, status = service["spec"], service.get("status") or {}
    about = {key: service["metadata"][key] for key in ("namespace", "name", "uid")}
    warn = partial(events.record, about | {"apiVersion": "v1", "kind": "Service"}, "Warning")
    if not (status.get("loadBalancer") or {}).get("ingress"):
        ingress = {"ingress": [{"ip": _ingress(_address(spec)), "ipMode": "VIP"}]}
        for field in filter(spec.get, ("loadBalancerIP", "loadBalancerSourceRanges")):
            text = f"{field} is ignored: the load balancer is open to all local programs"
            warn("NotEnforced", text)
        with suppress(StatusError, ActorError):
            await client.update_status({**service, "status": {**status, "loadBalancer": ingress}})
