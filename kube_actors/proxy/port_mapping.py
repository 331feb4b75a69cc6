"""Relays one bound TCP or UDP socket to a fixed address, as a published port of Docker does."""

import socket
from collections.abc import Mapping
from functools import partial

import anyio
from anyio.abc import UDPSocket

from kube_actors.actor import Actor
from kube_actors.proxy.balancer import Backend, Balancer
from kube_actors.proxy.forwarding import Forwarding
from kube_actors.proxy.limits import Limits
from kube_actors.proxy.routing import Route
from kube_actors.proxy.tcp import accept_all
from kube_actors.proxy.udp import relay_datagrams


async def forward_port(actor: Actor, bound: socket.socket, backend: Backend) -> None:
    """Relay what arrives at a listening TCP socket or a bound UDP socket, until cancelled."""
    route = partial(Route, "host", "", (backend,))
    forwarding = Forwarding(route, Balancer(actor.random), actor.clock.monotonic, Limits())
    if bound.type == socket.SOCK_DGRAM:
        await relay_datagrams(await UDPSocket.from_socket(bound), forwarding)
    else:
        async with anyio.create_task_group() as connections:
            await accept_all(bound, forwarding, connections)


async def run_host_ports(actor: Actor, listeners: Mapping[int, socket.socket]) -> None:
    """Relay the connections of each listening socket to that port of 127.0.0.1; never returns."""
    async with anyio.create_task_group() as tasks:
        for port, listener in listeners.items():
            tasks.start_soon(forward_port, actor, listener, ("127.0.0.1", port))
