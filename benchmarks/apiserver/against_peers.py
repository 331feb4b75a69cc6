"""Creates and gets over HTTPS: N durable masters beside a kube-apiserver on N etcd members.

    python -m benchmarks.apiserver.against_peers [--smoke] [--json] [--rounds N] [--quick]
        [--masters N] [--kube-apiserver PROGRAM]

Both sides sync each write on a majority of N members. kube-apiserver is one process, which uses
every core. Ours is measured in one process, and with each master in a process of its own and the
connections spread over them. All take turns under the same load, from another process. Without the
program, only ours is measured.
"""

import argparse
import base64
import random
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import (
    AbstractAsyncContextManager,
    AsyncExitStack,
    ExitStack,
    asynccontextmanager,
    suppress,
)
from functools import partial
from pathlib import Path

import anyio
import httpx
import yaml

from benchmarks.apiserver.https import load
from benchmarks.harness.peers import find_etcd
from benchmarks.harness.report import Row, median, publish
from kube_actors import Cluster
from kube_actors.actor.loop import short_collections
from kube_actors.apiserver.auth import create_authority, issue_client, issue_server

VERBS = {"POST": "create", "GET": "get"}
THEIRS = "kube-apiserver"
Server = Callable[[Path], AbstractAsyncContextManager[list[int]]]
"""Serves the API with a directory of its own; gives its ports."""


def take_keys(kubeconfig: Path, directory: Path) -> ssl.SSLContext:
    config = yaml.safe_load(kubeconfig.read_text())
    told = config["clusters"][0]["cluster"] | config["users"][0]["user"]
    authority, key, certificate = (
        base64.b64decode(told[f"{name}-data"])
        for name in ("certificate-authority", "client-key", "client-certificate")
    )
    (directory / "ca.pem").write_bytes(authority)
    (directory / "client.pem").write_bytes(key + certificate)
    return client_context(directory)


def client_context(directory: Path) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=directory / "ca.pem")
    context.load_cert_chain(directory / "client.pem")
    return context


def free_ports(count: int) -> list[int]:
    with ExitStack() as held:
        taken = [held.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [each.getsockname()[1] for each in taken]


@asynccontextmanager
async def running(directory: Path, *commands: tuple[Path, str]) -> AsyncIterator[None]:
    async with AsyncExitStack() as stack:
        for path, flags in commands:
            process = await anyio.open_process(
                [path, *flags.split()], cwd=directory, stderr=subprocess.DEVNULL
            )
            stack.callback((await stack.enter_async_context(process)).kill)
        yield


async def until_ready(
    context: Callable[[], ssl.SSLContext], ports: Sequence[int], poll_s: float = 0.5
) -> None:
    with anyio.fail_after(120):
        for port in ports:
            while True:
                await anyio.sleep(poll_s)
                with suppress(httpx.TransportError, FileNotFoundError):
                    async with httpx.AsyncClient(verify=context()) as client:
                        paths = ("readyz", "api/v1/namespaces/default")
                        responses = [
                            await client.get(f"https://127.0.0.1:{port}/{p}") for p in paths
                        ]
                        if all(response.is_success for response in responses):
                            break


@asynccontextmanager
async def together(masters: int, directory: Path) -> AsyncIterator[list[int]]:
    async with Cluster(masters, 0, runtime="simulated", data_dir=directory / "data") as cluster:
        take_keys(cluster.write_kubeconfig(directory / "config"), directory)
        yield [int(cluster.url.rpartition(":")[2])]


@asynccontextmanager
async def apart(masters: int, directory: Path) -> AsyncIterator[list[int]]:
    program, ports = Path(sys.executable), free_ports(2 * masters)
    names = [f"m{n + 1}" for n in range(masters)]
    for words in (["init", "pki"], ["issue", "pki", *names]):
        await anyio.run_process([program, "-m", "kube_actors", "pki", *words], cwd=directory)
    join = " ".join(f"--join {name}=127.0.0.1:{ports.pop()}" for name in names)
    flags = (
        f"--name {name} --data-dir {name} --listen 127.0.0.1:{port}"
        for name, port in zip(names, ports, strict=True)
    )
    async with running(
        directory, *((program, f"-m kube_actors master {each} {join} --pki pki") for each in flags)
    ):
        await until_ready(partial(take_keys, directory / "m1/kubeconfig", directory), ports)
        yield ports


def write_keys(directory: Path) -> None:
    given = {"now_s": time.time(), "entropy": random.Random(1).randbytes}
    authority = create_authority("bench", **given)
    (directory / "ca.pem").write_bytes(authority.certificate_pem)
    for name, pair in {
        "server": issue_server(authority, "bench", ["127.0.0.1"], **given),
        "client": issue_client(authority, "admin", ["system:masters"], **given),
    }.items():
        (directory / f"{name}.pem").write_bytes(pair.key_pem + pair.certificate_pem)


@asynccontextmanager
async def theirs(
    program: Path, directory: Path, poll_s: float = 0.5, members: int = 1
) -> AsyncIterator[list[int]]:
    port, *others = free_ports(1 + 2 * members)
    write_keys(directory)
    urls = [f"http://127.0.0.1:{each}" for each in others]
    clients, peers = urls[:members], urls[members:]
    group = ",".join(f"m{n}={peer}" for n, peer in enumerate(peers))
    etcd = Path(find_etcd() or "etcd")
    etcd_flags = (
        f"""--name=m{n} --initial-cluster={group}
        --listen-client-urls={clients[n]} --advertise-client-urls={clients[n]}
        --listen-peer-urls={peers[n]} --initial-advertise-peer-urls={peers[n]}"""
        for n in range(members)
    )
    flags = f"""--etcd-servers={",".join(clients)} --secure-port={port} --bind-address=127.0.0.1
        --advertise-address=192.0.2.1 --client-ca-file=ca.pem --tls-cert-file=server.pem
        --tls-private-key-file=server.pem --authorization-mode=Node,RBAC
        --service-account-key-file=server.pem --service-account-signing-key-file=server.pem
        --service-account-issuer=bench --service-cluster-ip-range=10.0.0.0/24"""
    async with running(directory, *((etcd, each) for each in etcd_flags), (program, flags)):
        await until_ready(partial(client_context, directory), [port], poll_s)
        yield [port]


async def measure(server: Server, connections: int, seconds: float) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as name:
        async with server(Path(name)) as ports:
            return await load(ports, Path(name), seconds, connections, list(VERBS))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--kube-apiserver", type=lambda text: Path(text).absolute())
    parser.add_argument("--rounds", type=int, default=3, help="more where the machine is noisy")
    parser.add_argument("--quick", action="store_true", help="only 16 connections, for 4 s a verb")
    parser.add_argument(
        "--masters", type=int, choices=(1, 3, 5), default=3, help="and as many etcd members"
    )
    options = parser.parse_args()
    masters, rounds = options.masters, options.rounds
    seconds, sizes = (4.0, [16]) if options.quick else (5.0, [16, 64])
    if options.smoke:
        masters, rounds, seconds, sizes = 1, 1, 0.1, [16]
    servers: dict[str, Server] = {
        "one process": partial(together, masters),
        "separate processes": partial(apart, masters),
    }
    if options.kube_apiserver:
        servers[THEIRS] = partial(theirs, options.kube_apiserver, members=masters)
    rows = []
    for connections in sizes:
        runs: dict[str, list[dict[str, float]]] = {name: [] for name in servers}
        for name in [*servers] * rounds:
            # As ``up`` does.
            with short_collections():
                runs[name].append(anyio.run(measure, servers[name], connections, seconds))
        for method, verb in VERBS.items():
            rates = {name: median([run[method] for run in each]) for name, each in runs.items()}
            for name, rate in rates.items():
                rows.append(Row(f"{verb}, {connections} connections, {name}", rate, "objects/s"))
                if THEIRS in rates and name != THEIRS:
                    rows.append(Row(f"  of {THEIRS}'s", rate / rates[THEIRS], "times"))
    workload = f"2 kB ConfigMaps, stores of {masters} durable members, medians of {rounds}"
    publish("apiserver beside", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main()
