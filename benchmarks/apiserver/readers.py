"""Memory under readers that ask for a long list and then do not read it, and after they have left.

One apiserver answers plain HTTP; the readers are another process, whose sockets take only what the
kernel takes for them. Growth is of the server's resident memory.
"""

import argparse
import json
import socket
import subprocess
import sys
import time

import anyio
from anyio.abc import SocketAttribute

from benchmarks.harness.control_plane import CONFIG_MAPS, Plane, ask, config_map, plane
from benchmarks.harness.memory import MB, forget_peak, held_bytes, peak_bytes
from benchmarks.harness.report import Row, publish
from kube_actors.apiserver import StaticToken, create_app
from kube_actors.apiserver.http import serve

READERS = 30
OBJECTS = 12_500
CALLERS = 32
TOKENS = {"bench": StaticToken("bench", ("system:masters",))}
REQUEST = (
    f"GET {CONFIG_MAPS} HTTP/1.1\r\nhost: bench\r\nauthorization: Bearer bench\r\n"
    "connection: close\r\n\r\n"
).encode()


def _read(port: int, count: int) -> None:
    """Be one reader that reads; print seconds per list and its size."""
    began, size = time.perf_counter(), 0
    for _ in range(count):
        with socket.create_connection(("127.0.0.1", port)) as link:
            link.sendall(REQUEST)
            size = 0
            while data := link.recv(1 << 20):
                size += len(data)
    print(json.dumps([(time.perf_counter() - began) / count, size]), flush=True)


async def _fill(found: Plane, objects: int) -> None:
    async def caller(number: int) -> None:
        for count in range(number, objects, CALLERS):
            await ask(found.actor, "POST", CONFIG_MAPS, config_map(f"c-{count}"))

    async with anyio.create_task_group() as tasks:
        for number in range(CALLERS):
            tasks.start_soon(caller, number)


async def _settled() -> int:
    """Return what is held once it has stopped to grow."""
    last, still = 0, 0
    while still < 10:
        await anyio.sleep(0.05)
        now = held_bytes()
        still = still + 1 if now <= last + MB // 4 else 0
        last = now
    return last


async def measure(readers: int, objects: int) -> list[Row]:
    module = "benchmarks.harness.idle_watchers"
    async with (
        plane(members=1, static_tokens=TOKENS) as running,
        anyio.create_task_group() as tasks,
    ):
        await _fill(running, objects)
        listener = await anyio.create_tcp_listener(local_host="127.0.0.1", backlog=1024)
        port = listener.extra(SocketAttribute.local_port)
        tasks.start_soon(serve, create_app(running.servers[0]), listener)
        read = await anyio.run_process(
            [sys.executable, "-m", __spec__.name, "--read", str(port), "5"], stderr=None
        )
        seconds, size = json.loads(read.stdout)
        forget_peak()
        before = held_bytes()
        async with await anyio.open_process(
            [sys.executable, "-m", module, CONFIG_MAPS, str(port), str(readers)],
            stdin=subprocess.PIPE,
            stderr=None,
        ) as stalled:
            assert stalled.stdout is not None
            assert stalled.stdin is not None
            await stalled.stdout.receive()
            held = await _settled()
            peak = peak_bytes()
            await stalled.stdin.aclose()
            await stalled.wait()
        after = await _settled()
        tasks.cancel_scope.cancel()
    return [
        Row("one list", size / MB, "MB"),
        Row("one list, read", seconds * 1e3, "ms"),
        Row(f"{readers} stalled readers, peak", (peak - before) / MB, "MB"),
        Row(f"{readers} stalled readers, held", (held - before) / MB, "MB"),
        Row("after they left", (after - before) / MB, "MB"),
    ]


def main(arguments: list[str]) -> None:
    if arguments[:1] == ["--read"]:
        _read(int(arguments[1]), int(arguments[2]))
        return
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args(arguments)
    readers, objects = (5, 200) if options.smoke else (READERS, OBJECTS)
    rows = anyio.run(measure, readers, objects, backend=options.backend)
    workload = f"a list of {objects} ConfigMaps of 2 kB, plain HTTP, {options.backend}"
    publish("apiserver readers", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main(sys.argv[1:])
