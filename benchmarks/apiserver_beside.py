"""Creates and gets over HTTPS of a cluster with three durable members, beside a kube-apiserver.

    python benchmarks/apiserver_beside.py [--smoke] [--json] [--kube-apiserver PROGRAM]

That one stands on a single etcd, the development package's. Both take turns under the same load,
which comes from a process of its own; without the program only our figures are told.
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
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, suppress
from pathlib import Path

import anyio
import httpx
import yaml
from apiserver_https import load
from report import Row, median, publish

from kube_actors import Cluster
from kube_actors.actor.loop import short_collections
from kube_actors.apiserver.who import create_authority, issue_client, issue_server

GOALS = {"POST": ("create", "≥ 1.0"), "GET": ("get", "≥ 1.2")}


@asynccontextmanager
async def ours(directory: Path) -> AsyncIterator[int]:
    async with Cluster(3, 0, runtime="simulated", data_dir=directory / "data") as cluster:
        config = yaml.safe_load(cluster.write_kubeconfig(directory / "config").read_text())
        told = config["clusters"][0]["cluster"] | config["users"][0]["user"]
        authority, key, certificate = (
            base64.b64decode(told[f"{name}-data"])
            for name in ("certificate-authority", "client-key", "client-certificate")
        )
        (directory / "ca.pem").write_bytes(authority)
        (directory / "client.pem").write_bytes(key + certificate)
        yield int(cluster.url.rpartition(":")[2])


def write_keys(directory: Path) -> ssl.SSLContext:
    given = {"now_s": time.time(), "entropy": random.Random(1).randbytes}
    authority = create_authority("bench", **given)
    (directory / "ca.pem").write_bytes(authority.certificate_pem)
    for name, pair in {
        "server": issue_server(authority, "bench", ["127.0.0.1"], **given),
        "client": issue_client(authority, "admin", ["system:masters"], **given),
    }.items():
        (directory / f"{name}.pem").write_bytes(pair.key_pem + pair.certificate_pem)
    context = ssl.create_default_context(cafile=directory / "ca.pem")
    context.load_cert_chain(directory / "client.pem")
    return context


@asynccontextmanager
async def theirs(directory: Path, program: Path) -> AsyncIterator[int]:
    with ExitStack() as held:
        taken = [held.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
        port, store, peer = (each.getsockname()[1] for each in taken)
    at, context = "http://127.0.0.1", write_keys(directory)
    commands = {
        Path(sys.executable).with_name("etcd"): f"""--listen-client-urls={at}:{store}
            --advertise-client-urls={at}:{store} --listen-peer-urls={at}:{peer}""",
        program: f"""--etcd-servers={at}:{store} --secure-port={port} --bind-address=127.0.0.1
            --advertise-address=192.0.2.1 --client-ca-file=ca.pem --tls-cert-file=server.pem
            --tls-private-key-file=server.pem --authorization-mode=Node,RBAC
            --service-account-key-file=server.pem --service-account-signing-key-file=server.pem
            --service-account-issuer=bench --service-cluster-ip-range=10.0.0.0/24""",
    }
    async with AsyncExitStack() as stack, httpx.AsyncClient(verify=context) as client:
        for path, flags in commands.items():
            process = await anyio.open_process(
                [path, *flags.split()], cwd=directory, stderr=subprocess.DEVNULL
            )
            stack.callback((await stack.enter_async_context(process)).kill)
        with anyio.fail_after(60):
            while True:
                await anyio.sleep(0.5)
                with suppress(httpx.TransportError):
                    if (await client.get(f"https://127.0.0.1:{port}/readyz")).is_success:
                        break
        yield port


async def measure(program: Path | None, connections: int, seconds: float) -> dict[str, float]:
    with tempfile.TemporaryDirectory() as name:
        async with theirs(Path(name), program) if program else ours(Path(name)) as port:
            return await load(port, Path(name), seconds, connections, list(GOALS))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--kube-apiserver", type=lambda text: Path(text).absolute())
    options = parser.parse_args()
    rounds, seconds = (1, 0.1) if options.smoke else (3, 3.0)
    rows = []
    for connections in (16, 64):
        runs: dict[Path | None, list[dict[str, float]]] = {None: [], options.kube_apiserver: []}
        for program in [*runs] * rounds:
            # As ``up`` does.
            with short_collections():
                runs[program].append(anyio.run(measure, program, connections, seconds))
        for method, (verb, goal) in GOALS.items():
            rate, *others = (median([run[method] for run in each]) for each in runs.values())
            rows.append(Row(f"{verb}, {connections} connections", rate, "objects/s"))
            rows += [Row("  of kube-apiserver's", rate / other, "times", goal) for other in others]
    publish("apiserver beside", f"2 kB ConfigMaps, medians of {rounds}", rows, as_json=options.json)


if __name__ == "__main__":
    main()
