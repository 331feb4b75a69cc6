"""Requests per CPU second of an echo service in coroutine pods, and of the same on simloop.

Clients on one host send 64 bytes to a server on another, and wait for them to come back. Both
networks take 0.5 ms each way. Ours is inside a running cluster, through a Service, and the
cluster's start is not counted. The two take turns. simloop is left
out unless it is installed.
"""

import argparse
import asyncio
import resource
import statistics
from functools import partial
from importlib.util import find_spec
from typing import Any

import anyio

import kube_actors
from benchmarks.harness.report import Row, publish
from kube_actors.plugins import Container

MESSAGE = bytes(64)
MANIFEST = """
{apiVersion: v1, kind: Service, metadata: {name: echo},
 spec: {selector: {app: echo}, ports: [{name: tcp, port: 7}, {name: http, port: 80}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: echo, labels: {app: echo}},
 spec: {nodeName: node-1, containers: [{name: tcp, image: tcp}, {name: http, image: http}]}}
---
{apiVersion: v1, kind: Pod, metadata: {name: load},
 spec: {nodeName: node-2, containers: [{name: load, image: load}]}}
"""


def cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_SELF)  # time.process_time is virtual inside a run.
    return usage.ru_utime + usage.ru_stime


async def echo_app(scope: Any, receive: Any, send: Any) -> None:
    if scope["type"] == "http":
        await send({"type": "http.response.start", "status": 200})
        await send({"type": "http.response.body", "body": (await receive())["body"]})


async def in_pods(clients: int, connections: int, requests: int, http: bool = False) -> float:
    """Return the CPU seconds that ``clients`` take for ``connections`` of ``requests`` each."""
    spent_s, done = [], anyio.Event()

    async def echo(stream: Any) -> None:
        async for data in stream:
            await stream.send(data)

    async def client(container: Container) -> None:
        for _ in range(connections):
            if http:
                assert (await container.http.post("http://echo", body=MESSAGE)).body == MESSAGE
                continue
            async with await container.connect_tcp("echo", 7) as stream:
                for _ in range(requests):
                    await stream.send(MESSAGE)
                    assert await stream.receive() == MESSAGE

    async def load(container: Container) -> None:
        await anyio.sleep(2)
        try:
            began_s = cpu_s()
            async with anyio.create_task_group() as tasks:
                for _ in range(clients):
                    tasks.start_soon(client, container)
            spent_s.append(cpu_s() - began_s)
        finally:
            done.set()

    images = {"tcp": lambda container: container.serve_tcp(echo, 7), "http": echo_app, "load": load}
    async with kube_actors.Cluster(1, 2, images=images) as cluster:
        await cluster.client.apply(MANIFEST)
        await done.wait()
        assert spent_s, await cluster.pod("load").logs()
    return spent_s[0]


def on_simloop(clients: int, connections: int, requests: int) -> float:
    import simloop

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()
        writer.close()

    async def client() -> None:
        for _ in range(connections):
            reader, writer = await asyncio.open_connection("echo", 7)
            for _ in range(requests):
                writer.write(MESSAGE)
                await writer.drain()
                assert await reader.read(65536) == MESSAGE
            writer.close()

    async def load() -> float:
        server = await loop.net.host("echo").create_task(asyncio.start_server(echo, port=7))
        began_s = cpu_s()
        await asyncio.gather(*(loop.net.host("load").create_task(client()) for _ in range(clients)))
        spent_s = cpu_s() - began_s
        await asyncio.sleep(1)
        server.close()
        return spent_s

    loop = simloop.SimLoop(1)
    loop.net.set_defaults(latency=(0.0005, 0.0005))
    try:
        return float(loop.run_until_complete(load()))
    finally:
        loop.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else "")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--smoke", action="store_true", help="a few requests, no meaning")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    rounds, count = (1, 50) if options.smoke else (options.rounds, 3000)
    workloads: dict[str, tuple[Any, ...]] = {
        "1 client, one connection": (1, 1, count),
        "10 clients, one connection each": (10, 1, count // 10),
        "10 clients, a connection per request": (10, count // 10, 1),
        "10 clients, HTTP to an ASGI app": (10, count // 10, 1, True),
    }
    rows = []
    for name, load in workloads.items():
        ours, theirs = [], []
        for _ in range(rounds):
            ours.append(count / kube_actors.run(partial(in_pods, *load), virtual_time=True, seed=1))
            if find_spec("simloop") and "HTTP" not in name:
                theirs.append(count / on_simloop(*load))
        rows.append(Row(name, statistics.median(ours), "requests/s"))
        if theirs:
            ratios = (one / other for one, other in zip(ours, theirs, strict=True))
            rows.append(Row(f"{name}: simloop", statistics.median(theirs), "requests/s"))
            rows.append(Row(f"{name}: ratio", statistics.median(ratios), "x"))
    workload = f"{count} echoes of 64 bytes, per CPU second, median of {rounds}"
    publish("simulation_echo", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main()
