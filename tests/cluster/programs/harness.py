"""Coroutine pods whose containers a test can use directly, to see the network from inside."""

from contextlib import asynccontextmanager
from functools import partial

import anyio

from kube_actors import Cluster
from tests.cluster.few_controllers import SERVICES, only

TCP, UDP = 7, 9


def pod(name, node=1, *, app=None, image="echo", namespace="default", container=(), **spec):
    containers = [{"name": "c", "image": image, **dict(container)}]
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": namespace, "labels": {"app": app or name}},
        "spec": {"nodeName": f"node-{node}", "containers": containers, **spec},
    }


def service(name, annotations=(), **spec):
    ports = [
        {"name": "http", "port": 80},
        {"name": "tcp", "port": TCP},
        {"name": "udp", "port": UDP, "protocol": "UDP"},
    ]
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "annotations": dict(annotations)},
        "spec": {"selector": {"app": name}, "ports": ports, **spec},
    }


async def pod_name(scope, receive, send):
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": scope["state"]["container"].pod.encode()})


async def echo(stream):
    async for data in stream:
        await stream.send(data)


@asynccontextmanager
async def running(*objects, masters=1, nodes=2, app=pod_name, images=(), seed=1, **options):
    """Yield a cluster and its containers by pod. Each serves ``app``, and echoes TCP and UDP."""
    containers = {}

    async def http_only(scope, receive, send):
        if scope["type"] != "lifespan":
            await app(scope, receive, send)

    async def echo_datagrams(container):
        with container.udp_socket(UDP) as socket:
            while True:
                data, sender = await socket.receive()
                await socket.sendto(data, *sender)

    async def program(container):
        containers[container.pod] = container
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(container.serve_tcp, echo, TCP)
            tasks.start_soon(echo_datagrams, container)
            await container.serve(http_only, 80)
            tasks.cancel_scope.cancel()

    options |= {"runtime": "simulated", "listen": None, "images": {"echo": program, **dict(images)}}
    async with Cluster(masters, nodes, seed=seed, **options) as cluster:
        await cluster.client.apply(list(objects))
        await anyio.sleep(2)
        yield cluster, containers


running_pods = partial(running, controllers=only(*SERVICES))
"""``running`` for tests that make only pods and services."""


async def fetch(client, host):
    """Return the name of the pod that answers, or that of the error."""
    try:
        return (await client.http.get(f"http://{host}", timeout_s=0.5)).text
    except OSError as error:
        return type(error).__name__


async def ping(container, host):
    """Return the sender of the reply to a datagram, or None."""
    with container.udp_socket() as socket, anyio.move_on_after(0.5):
        await socket.sendto(b"ping", host, UDP)
        return (await socket.receive())[1]
    return None
