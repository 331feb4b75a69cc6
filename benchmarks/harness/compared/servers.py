"""Starts either side of a comparison: kube_actors, or Kubernetes' own programs.

A server runs in a directory of its own. There it leaves ``kubeconfig``, and the same credentials as
``ca.pem`` and ``client.pem``. Both sides sync each write on a majority of their store's members.
"""

import base64
import json
import os
import random
import shutil
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from pathlib import Path

import attrs
import httpx
import yaml

from benchmarks.harness.peers import find_etcd, find_program, free_ports
from kube_actors.apiserver.auth import create_authority, issue_client, issue_server

KUBE_ACTORS = (sys.executable, "-m", "kube_actors")
NO_ADDRESS = "--advertise-address=192.0.2.1"
"""Without a route to the outside, kube-apiserver finds no address of its own."""
_POLL_S = 0.02
_READY_S = 120


@attrs.frozen
class Running:
    """A started control plane: the directory with its credentials, and its HTTPS port."""

    directory: Path
    port: int

    @property
    def kubeconfig(self) -> Path:
        return self.directory / "kubeconfig"

    def http(self) -> httpx.Client:
        """Return an administrator's HTTP client."""
        context = ssl.create_default_context(cafile=self.directory / "ca.pem")
        context.load_cert_chain(self.directory / "client.pem")
        return httpx.Client(base_url=f"https://127.0.0.1:{self.port}", verify=context, timeout=60)


class Ours:
    """``kube-actors up``: one process, which always has its controllers and its scheduler."""

    def api(self, members: int = 1) -> AbstractContextManager[Running]:
        return self._up(masters=members, nodes=0)

    def control_plane(self, nodes: int) -> AbstractContextManager[Running]:
        """Start one master and simulated nodes, whose kubelets start the pods."""
        return self._up(masters=1, nodes=nodes)

    @contextmanager
    def _up(self, masters: int, nodes: int) -> Iterator[Running]:
        with ExitStack() as stack:
            running = _prepare(stack)
            flags = f"""up --masters {masters} --nodes {nodes} --runtime simulated --data-dir data
                --listen 127.0.0.1:{running.port} --kubeconfig kubeconfig"""
            _start(stack, running, KUBE_ACTORS, flags)
            deadline_s = time.monotonic() + _READY_S
            while not running.kubeconfig.exists():
                _pause_before(deadline_s)
            _extract_keys(running)
            _wait_until_ready(running)
            yield running


@attrs.frozen
class Kubernetes:
    """The real etcd and Kubernetes programs. Those in the directory ``binaries`` are preferred."""

    binaries: Path | None

    def program(self, name: str) -> str:
        """Return the path of a program; exits if there is none."""
        given = self.binaries and shutil.which(name, path=self.binaries)
        found = given or (find_etcd() if name == "etcd" else find_program(name))
        if not found:
            raise SystemExit(f"{name} is missing: run `make programs`, or give --binaries")
        return found

    @contextmanager
    def api(self, members: int = 1) -> Iterator[Running]:
        """Start one kube-apiserver, which uses every core, on this many etcd members."""
        with ExitStack() as stack:
            running = _prepare(stack)
            _write_keys(running)
            urls = [f"http://127.0.0.1:{port}" for port in free_ports(2 * members)]
            clients, peers = urls[:members], urls[members:]
            group = ",".join(f"m{n}={peer}" for n, peer in enumerate(peers))
            for n in range(members):
                flags = f"""--name=m{n} --initial-cluster={group}
                    --listen-client-urls={clients[n]} --advertise-client-urls={clients[n]}
                    --listen-peer-urls={peers[n]} --initial-advertise-peer-urls={peers[n]}"""
                _start(stack, running, [self.program("etcd")], flags)
            flags = f"""--etcd-servers={",".join(clients)} --secure-port={running.port} {NO_ADDRESS}
                --bind-address=127.0.0.1 --client-ca-file=ca.pem --tls-cert-file=server.pem
                --tls-private-key-file=server.pem --authorization-mode=Node,RBAC
                --service-account-key-file=server.pem --service-account-signing-key-file=server.pem
                --service-account-issuer=bench --service-cluster-ip-range=10.0.0.0/24"""
            _start(stack, running, [self.program("kube-apiserver")], flags)
            _wait_until_ready(running)
            yield running

    @contextmanager
    def control_plane(self, nodes: int) -> Iterator[Running]:
        """Start etcd, kube-apiserver, kube-controller-manager and kube-scheduler.

        Leader election and rate limits are off. The nodes have no kubelets, so no pod starts.
        """
        flags = """--kubeconfig=kubeconfig --leader-elect=false --secure-port=0
            --kube-api-qps=10000 --kube-api-burst=10000"""
        with self.api() as running, ExitStack() as stack:
            for name in ("kube-controller-manager", "kube-scheduler"):
                _start(stack, running, [self.program(name)], flags)
            room = {"cpu": "8", "memory": "32Gi", "pods": "110"}
            status = {"capacity": room, "allocatable": room}
            with running.http() as http:
                for number in range(nodes):
                    node = {"metadata": {"name": f"node-{number}"}, "status": status}
                    http.post("/api/v1/nodes", json=node).raise_for_status()
            yield running


type Side = Ours | Kubernetes


def write_server_keys(directory: Path) -> None:
    """Write a new CA, and a server and an administrator certificate that it has signed."""
    given = {"now_s": time.time(), "entropy": random.Random(1).randbytes}
    authority = create_authority("bench", **given)
    (directory / "ca.pem").write_bytes(authority.certificate_pem)
    for name, pair in {
        "server": issue_server(authority, "bench", ["127.0.0.1"], **given),
        "client": issue_client(authority, "admin", ["system:masters"], **given),
    }.items():
        (directory / f"{name}.pem").write_bytes(pair.key_pem + pair.certificate_pem)


def _write_keys(running: Running) -> None:
    write_server_keys(running.directory)
    cluster = {"server": f"https://127.0.0.1:{running.port}", "certificate-authority": "ca.pem"}
    user = {"client-certificate": "client.pem", "client-key": "client.pem"}
    config = {
        "clusters": [{"name": "bench", "cluster": cluster}],
        "users": [{"name": "bench", "user": user}],
        "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "bench"}}],
        "current-context": "bench",
    }
    running.kubeconfig.write_text(json.dumps(config))


def _extract_keys(running: Running) -> None:
    config = yaml.safe_load(running.kubeconfig.read_text())
    fields = config["clusters"][0]["cluster"] | config["users"][0]["user"]
    authority, key, certificate = (
        base64.b64decode(fields[f"{name}-data"])
        for name in ("certificate-authority", "client-key", "client-certificate")
    )
    (running.directory / "ca.pem").write_bytes(authority)
    (running.directory / "client.pem").write_bytes(key + certificate)


def _prepare(stack: ExitStack) -> Running:
    return Running(Path(stack.enter_context(tempfile.TemporaryDirectory())), free_ports(1)[0])


def _start(stack: ExitStack, running: Running, program: Sequence[str], flags: str) -> None:
    process = subprocess.Popen(
        [*program, *flags.split()],
        cwd=running.directory,
        env=os.environ | {"KUBECONFIG": os.devnull},
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    stack.callback(stack.enter_context(process).kill)


def _wait_until_ready(running: Running) -> None:
    deadline_s = time.monotonic() + _READY_S
    paths = ("/readyz", "/api/v1/namespaces/default")
    with running.http() as http:
        while True:
            with suppress(httpx.TransportError):
                if all(http.get(path).is_success for path in paths):
                    return
            _pause_before(deadline_s)


def _pause_before(deadline_s: float) -> None:
    if time.monotonic() > deadline_s:
        raise TimeoutError(f"the control plane was not ready within {_READY_S} s")
    time.sleep(_POLL_S)
