"""How long after a write was sent its event reaches each of many watchers over HTTPS.

The watchers are one other process with a connection each; all hear of all writes, which come at
their rate whether or not earlier ones are answered. Three durable members, objects of 400 bytes.
"""

import argparse
import re
import select
import socket
import ssl
import sys
import tempfile
import time
from pathlib import Path

import anyio

from benchmarks.harness.report import Row, publish

RATE = 100
SENT = re.compile(rb'"sent":"([0-9.]+)"')


def watch(port: int, directory: str, watchers: int, writes: int) -> None:
    context = ssl.create_default_context(cafile=f"{directory}/ca.pem")
    context.load_cert_chain(f"{directory}/client.pem")
    links, rests, poll, late = {}, {}, select.epoll(), list[float]()
    for _ in range(watchers):
        link = socket.create_connection(("127.0.0.1", port))
        link = context.wrap_socket(link, server_hostname="127.0.0.1")
        link.sendall(b"GET /api/v1/configmaps?watch=1 HTTP/1.1\r\nhost: a\r\n\r\n")
        link.recv(1 << 16)
        links[link.fileno()], rests[link.fileno()] = link, b""
        poll.register(link, select.EPOLLIN)
    print(flush=True)
    while len(late) < watchers * writes:
        for number, _ in poll.poll():
            data = links[number].recv(1 << 16)
            assert data, "a watch has ended"
            lines, _, rests[number] = (rests[number] + data).rpartition(b"\n")
            now_s = time.monotonic()
            late += [now_s - float(each) for each in SENT.findall(lines)]
    late.sort()
    print(late[len(late) // 2], late[int(len(late) * 0.99)])


async def measure(directory: Path, watchers: int, writes: int) -> list[float]:
    from kube_actors import Cluster

    async with Cluster(3, 0, data_dir=directory / "data") as cluster:
        keys, port = cluster.keys, cluster.url.rpartition(":")[2]
        (directory / "ca.pem").write_bytes(keys.authority.certificate_pem)
        (directory / "client.pem").write_bytes(keys.admin.key_pem + keys.admin.certificate_pem)
        command = [
            sys.executable,
            "-m",
            __spec__.name,
            "--watch",
            port,
            str(directory),
            str(watchers),
            str(writes),
        ]
        async with (
            await anyio.open_process(command, stderr=None) as others,
            anyio.create_task_group() as tasks,
        ):
            assert others.stdout is not None
            await others.stdout.receive()
            began_s = time.monotonic()
            for number in range(writes):
                if (due_s := began_s + number / RATE) > time.monotonic():
                    await anyio.sleep(due_s - time.monotonic())
                head = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"c{number}"}}
                tasks.start_soon(cluster.client.create, head | {"data": {"sent": str(due_s)}})
            said = b"".join([each async for each in others.stdout])
    return [1000 * float(each) for each in said.split()]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--watch", nargs=4, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.watch:
        port, directory, *counts = options.watch
        watch(int(port), directory, *map(int, counts))
        return
    from kube_actors.actor.loop import short_collections

    watchers, writes = (5, 5) if options.smoke else (1000, 10 * RATE)
    # As ``up`` does.
    with tempfile.TemporaryDirectory() as directory, short_collections():
        usual, slow = anyio.run(measure, Path(directory), watchers, writes)
    rows = [Row("median", usual, "ms"), Row("99th percentile", slow, "ms")]
    publish(
        "watch latency", f"{watchers} watchers, {RATE} writes a second", rows, as_json=options.json
    )


if __name__ == "__main__":
    main()
