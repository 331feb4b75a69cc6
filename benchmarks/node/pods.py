"""Real pods: from creation to Ready on each runtime, and what Services cost with nftables.

python -m benchmarks.node.pods [--smoke] [--json] [--image NAME] [--cri]

Runtimes with images are measured if one is named that has ``sleep``.
"""

import argparse
import socket
import sys
import time
from contextlib import AsyncExitStack
from inspect import getsource

import anyio
from anyio.abc import SocketAttribute

from benchmarks.harness.report import Row, median, publish
from kube_actors import Cluster, InvalidConfig
from kube_actors.network import NodeNetwork
from kube_actors.outbound import connect_tcp
from kube_actors.proxy import Frontend, Nftables, Route

REQUEST = b"GET / HTTP/1.1\r\nhost: x\r\n\r\n"
REST_S = 0.08
"""Between two pods, so that one does not pay for the events of the other."""
WEB = """
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  # This process asks a Service from the first node, and a pod from the pod's: the same way to both.
  nodeName: node-1
  containers:
  - {name: c, image: "kube-actors/web:1", readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1}}
---
{apiVersion: v1, kind: Service, metadata: {name: web},
 spec: {selector: {app: web}, ports: [{port: 8080}]}}
"""


async def start(cluster: Cluster, name: str, image: str, **spec: bool) -> float:
    began, container = (
        time.perf_counter(),
        {"name": "c", "image": image, "command": ["sleep", "999"]},
    )
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}}
    await cluster.client.create(pod | {"spec": {"containers": [container], **spec}})
    await cluster.wait_for(f"pod/{name}", "Ready", timeout_s=300)
    return time.perf_counter() - began


def ask(count: int, descriptors: list[int]) -> float:
    """Keep a request under way on each connection; return how many were answered a second."""
    links, began = [socket.socket(fileno=each) for each in descriptors], time.perf_counter()
    for link in links:
        link.setblocking(True)
        link.sendall(REQUEST)
    for link in links * count:
        assert b" 200 " in link.recv(4096)
        link.sendall(REQUEST)
    return len(links) * count / (time.perf_counter() - began)


async def requests_per_s(address: str, count: int) -> float:
    """The client is a process of its own, as a proxy's clients are; it is handed its sockets."""
    async with AsyncExitStack() as stack:
        links = [
            await stack.enter_async_context(await connect_tcp(address, 8080)) for _ in range(16)
        ]
        given = [each.extra(SocketAttribute.raw_socket).fileno() for each in links]
        program = f"import socket, time\n{REQUEST=}\n{getsource(ask)}\nprint(ask({count}, {given}))"
        done = await anyio.run_process([sys.executable, "-S", "-c", program], pass_fds=given)
    return float(done.stdout)


async def traffic(cluster: Cluster, count: int) -> list[Row]:
    service = (await cluster.client.apply(WEB))[1]["spec"]["clusterIP"]
    pod = (await cluster.wait_for("pod/web", "Ready", timeout_s=300))["status"]["podIP"]
    while True:
        try:
            await (await connect_tcp(service, 8080)).aclose()
            break
        except OSError:
            await anyio.sleep(0.1)
    rounds = min(count, 7)
    pairs = [
        [await requests_per_s(each, count * 5) for each in (service, pod)] for _ in range(rounds)
    ]
    if cluster.wiring.fabric is None:
        return [
            Row(
                "  HTTP through a Service, 16 connections",
                median([p[0] for p in pairs]),
                "1/s",
            )
        ]
    return [
        Row("  HTTP through a Service", median([a / b for a, b in pairs]), "× direct"),
        *await syncs(cluster, count * 100),
    ]


async def syncs(cluster: Cluster, services: int) -> list[Row]:
    kernel = Nftables(NodeNetwork(cluster.wiring.fabric, "10.0.0.1", "10.1.0.0/25", "127.1.0.0/20"))
    routes = {
        Frontend(f"10.2.{n >> 8}.{n & 255}", 80, "TCP"): Route(
            "", "", (("10.1.0.2", 80), ("10.1.0.3", 80))
        )
        for n in range(services)
    }
    taken = []
    for frontend in list(routes)[:10]:
        routes, began = routes | {frontend: Route("", "", (("10.1.0.4", 80),))}, time.perf_counter()
        await kernel.apply(routes)
        taken.append(time.perf_counter() - began)
    return [
        Row(f"  {services} Services", taken[0], "s"),
        Row("  one change of them", median(taken[1:]) * 1000, "ms"),
    ]


async def measure(name: str, image: str, count: int, options: dict[str, str]) -> list[Row]:
    async with Cluster(1, 2, listen=None, **options) as cluster:
        await cluster.wait_for("configmap/kube-root-ca.crt", "create")
        rows = []
        for token, what in ((True, f"{name}: to Ready"), (False, "  without a token's volume")):
            taken = []
            for number in range(count):
                await anyio.sleep(REST_S)
                pod = f"a{token:d}-{number}"
                taken.append(await start(cluster, pod, image, automountServiceAccountToken=token))
            rows.append(Row(what, median(taken) * 1000, "ms"))
        if name.startswith("isolated"):
            began = time.perf_counter()
            async with anyio.create_task_group() as tasks:
                for number in range(2 * count):
                    tasks.start_soon(start, cluster, f"b{number}", image)
            rows.append(Row(f"  {2 * count} at once", time.perf_counter() - began, "s"))
            rows += await traffic(cluster, count)
        return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for flag in ("--smoke", "--json", "--cri"):
        parser.add_argument(flag, action="store_true")
    parser.add_argument("--image")
    asked, rows = parser.parse_args(), []
    count = 1 if asked.smoke else 50
    for name, wanted, options in (
        ("plain", True, {"isolation": "none"}),
        ("isolated", True, {}),
        ("isolated, with a network", True, {"pod_network": "namespaces"}),
        ("oci", asked.image, {"runtime": "oci"}),
        ("containerd", asked.image and asked.cri, {"runtime": "cri"}),
    ):
        try:
            rows += (
                anyio.run(measure, name, asked.image or "any:1", count, options) if wanted else ()
            )
        except InvalidConfig as lacking:
            print(f"{name}: {lacking}", file=sys.stderr)
    publish(
        "node_pods",
        f"sleep on two nodes, each in a cluster at rest, median of {count}",
        rows,
        as_json=asked.json,
    )


if __name__ == "__main__":
    main()
