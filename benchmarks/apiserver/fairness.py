"""What one greedy client leaves to others: a modest one asks alone, then beside 100 connections.

One apiserver with three store members in memory; both clients are plain users with processes of
their own, so that they do not steal the server's loop. The modest one gets a ConfigMap again and
again over two connections; the greedy one lists 100 of them, or creates more. Two that are both
greedy show what sharing costs.
"""

import argparse
import asyncio
import json
import subprocess
import sys
import time
from contextlib import AsyncExitStack
from typing import Any

import anyio

from benchmarks.harness.control_plane import CONFIG_MAPS, ask, config_map, plane
from benchmarks.harness.report import Row, publish
from kube_actors.apiserver import StaticToken, create_app
from kube_actors.apiserver.http import serve

MODEST, GREEDY = 2, 100
GROUP = "rbac.authorization.k8s.io"
TOKENS = {name: StaticToken(name, ("system:authenticated",)) for name in ("modest", "greedy")}
BINDING = {
    "metadata": {"name": "open"},
    "roleRef": {"apiGroup": GROUP, "kind": "ClusterRole", "name": "cluster-admin"},
    "subjects": [{"apiGroup": GROUP, "kind": "Group", "name": "system:authenticated"}],
}


async def _caller(
    port: int, who: str, number: int, what: str, until: float, latencies: list[float]
) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", port, limit=1 << 24)
    count = 0
    while not count or time.perf_counter() < until:
        count += 1
        body, path, method = b"", CONFIG_MAPS, "GET"
        if what == "get":
            path += "/c-0"
        elif what == "create":
            method, body = "POST", bytes(config_map(f"{who}-{number}-{count}"))
        head = f"{method} {path} HTTP/1.1\r\nhost: b\r\nauthorization: Bearer {who}\r\n"
        began = time.perf_counter()
        writer.write(head.encode() + b"content-length: %d\r\n\r\n" % len(body) + body)
        header = await reader.readuntil(b"\r\n\r\n")
        at = header.lower().find(b"content-length: ") + 16
        if at >= 16:
            await reader.readexactly(int(header[at : header.index(b"\r", at)]))
        else:
            await reader.readuntil(b"\r\n0\r\n\r\n")
        if header[9:12] in (b"200", b"201"):
            latencies.append(time.perf_counter() - began)
        elif header[9:12] != b"429":
            raise RuntimeError(header.decode())
    writer.close()


async def _load(port: int, who: str, connections: int, what: str, seconds: float) -> list[float]:
    latencies: list[float] = []
    until = time.perf_counter() + seconds
    callers = (_caller(port, who, n, what, until, latencies) for n in range(connections))
    await asyncio.gather(*callers)
    latencies.sort()
    p99 = latencies[int(len(latencies) * 0.99)] if latencies else float("inf")
    return [len(latencies) / seconds, p99 * 1e3]


async def _client(port: int, who: str, connections: int, what: str, seconds: float) -> list[float]:
    words = [str(port), who, str(connections), what, str(seconds)]
    command = [sys.executable, "-m", __spec__.name, "--load", *words]
    done = await anyio.run_process(command, stderr=subprocess.STDOUT, check=False)
    if done.returncode:
        raise RuntimeError(done.stdout.decode())
    found: list[float] = json.loads(done.stdout)
    return found


async def measure(seconds: float, greedy: int, seats: int, objects: int) -> dict[str, list[float]]:
    """Return requests per second and the 99th percentile in ms, by case."""
    found: dict[str, list[float]] = {}
    async with AsyncExitStack() as stack:
        running = await stack.enter_async_context(
            plane(static_tokens=TOKENS, **({"seats": seats} if seats else {}))
        )
        path = f"/apis/{GROUP}/v1/clusterrolebindings"
        await ask(running.actor, "POST", path, json.dumps(BINDING).encode())
        for number in range(objects):
            await ask(running.actor, "POST", CONFIG_MAPS, bytes(config_map(f"c-{number}")))
        tasks = await stack.enter_async_context(anyio.create_task_group())
        listener = await anyio.create_tcp_listener(local_host="127.0.0.1", backlog=1024)
        port = listener.extra(anyio.abc.SocketAttribute.local_port)
        app, answered = create_app(running.servers[0]), [0]

        async def counted(scope: Any, receive: Any, send: Any) -> None:
            await app(scope, receive, send)
            answered[0] += 1

        tasks.start_soon(serve, counted, listener)
        found["alone"] = await _client(port, "modest", MODEST, "get", seconds)
        found["greedy alone"] = await _client(port, "greedy", greedy, "list", seconds)

        async def alike(who: str) -> None:
            found[f"alike {who}"] = await _client(port, who, greedy, "list", seconds)

        async with anyio.create_task_group() as clients:
            for who in TOKENS:
                clients.start_soon(alike, who)
        for what in ("list", "create"):
            async with anyio.create_task_group() as clients:

                async def flood(what: str = what) -> None:
                    found[f"greedy {what}"] = await _client(
                        port, "greedy", greedy, what, seconds * 3 + min(2, seconds * 4)
                    )

                began = answered[0]
                clients.start_soon(flood)
                while answered[0] < began + 2 * greedy and f"greedy {what}" not in found:
                    # Its first wave is over when every connection has been served twice.
                    await anyio.sleep(0.1)
                found[what] = await _client(port, "modest", MODEST, "get", seconds)
        tasks.cancel_scope.cancel()
    return found


def main(arguments: list[str]) -> None:
    if arguments[:1] == ["--load"]:
        port, who, connections, what, seconds = arguments[1:]
        loaded = _load(int(port), who, int(connections), what, float(seconds))
        print(json.dumps(asyncio.run(loaded)))
        return
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--seconds", type=float, default=5.0, help="how long each case runs")
    parser.add_argument("--greedy", type=int, default=GREEDY, help="connections of the greedy one")
    parser.add_argument("--seats", type=int, default=0, help="of the server, 0 for its default")
    parser.add_argument("--objects", type=int, default=100, help="how many a list has")
    options = parser.parse_args(arguments)
    seconds = 0.1 if options.smoke else options.seconds
    greedy = 20 if options.smoke else options.greedy
    found = anyio.run(measure, seconds, greedy, options.seats, options.objects)
    rows = [Row("modest client alone", found["alone"][0], "gets/s")]
    for what in ("list", "create"):
        rows += [
            Row(f"beside {greedy} that {what}", found[what][0], "gets/s"),
            Row(f"beside {greedy} that {what}, 99th percentile", found[what][1], "ms"),
            Row(f"the {greedy} meanwhile", found[f"greedy {what}"][0], f"{what}s/s"),
        ]
    rows += [
        Row(f"the {greedy} alone", found["greedy alone"][0], "lists/s"),
        Row(f"two users with {greedy} each, the one", found["alike greedy"][0], "lists/s"),
        Row(f"two users with {greedy} each, the other", found["alike modest"][0], "lists/s"),
    ]
    workload = f"{MODEST} connections of one user, {greedy} of another, 3 members in memory"
    publish("apiserver fairness", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main(sys.argv[1:])
