"""Latency benchmark: sequential API requests through each Kubernetes client."""

import base64
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

from anyio.from_thread import start_blocking_portal

from benchmarks.harness.compared import clients
from benchmarks.harness.compared.costs import Costs
from benchmarks.harness.compared.operations import (
    LISTED,
    WEBHOOK_LABEL,
    Object,
    Operation,
    listed_objects,
    operations,
    route_definition,
)
from benchmarks.harness.compared.servers import Ours, Side, write_server_keys
from kube_actors import connect
from kube_actors.testing import BlockingCluster
from kube_actors.testing.blocking_client import BlockingClient

type Perform = Callable[[Sequence[Operation]], list[float]]

_REMOTE = {
    "client-go": (clients.client_go, 1.0),
    "official client": (clients.official, 0.5),
    "async client": (clients.asynchronous, 0.5),
    "kubectl": (clients.kubectl, 0.2),
}
"""The clients that connect over HTTPS, and the fraction of the requests that each one sends."""


def requests(side: Side, smoke: bool) -> Costs:
    """Measure each client's request latency against an API server whose store has one member.

    The blocking client exists only in a ``BlockingCluster``, so on our side it has one of its own.
    For Kubernetes, it wraps the client of ``connect``.
    """
    costs: Costs = {}
    with _webhook() as webhook, side.api() as running, ExitStack() as stack:
        portal = stack.enter_context(start_blocking_portal())
        remote = stack.enter_context(portal.wrap_async_context_manager(connect(running.kubeconfig)))
        client = BlockingClient(lambda: portal, remote)
        _populate(client, webhook)
        for name, (perform, share) in _REMOTE.items():
            costs |= _time(
                client, name, partial(perform, running.kubeconfig), 0 if smoke else share
            )
        if isinstance(side, Ours):
            data = running.directory / "embedded"
            cluster = BlockingCluster(masters=1, nodes=0, runtime="simulated", data_dir=data)
            client = stack.enter_context(cluster).client
            _populate(client, webhook)
        perform = partial(clients.blocking, client)
        return costs | _time(client, "blocking client", perform, 0 if smoke else 0.5)


def _time(admin: BlockingClient, name: str, perform: Perform, share: float) -> Costs:
    """Return one client's mean time per request for each operation, after a warm-up."""
    namespace = name.replace(" ", "-")
    for each in (namespace, f"{namespace}-warm-up"):
        admin.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": each}})
    timed = operations(namespace, share)
    warm_up = operations(f"{namespace}-warm-up", 0) if share else []
    seconds = perform([*warm_up, *timed])[len(warm_up) :]
    return {
        f"{name}: {operation.name}": (1000 * took_s / len(operation.objects), "ms")
        for operation, took_s in zip(timed, seconds, strict=True)
    }


def _populate(admin: BlockingClient, webhook: Object) -> None:
    head = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    admin.apply([head | route_definition(), webhook])
    for name in LISTED:
        admin.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(admin.create, listed_objects()))


@contextmanager
def _webhook() -> Iterator[Object]:
    """Run an admission webhook in a subprocess, and yield its ValidatingWebhookConfiguration."""
    with tempfile.TemporaryDirectory() as directory:
        write_server_keys(Path(directory))
        authority = base64.b64encode(Path(directory, "ca.pem").read_bytes()).decode()
        command = [sys.executable, "-m", "benchmarks.harness.compared.webhook", directory]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as process, ExitStack() as stack:
            stack.callback(process.kill)
            url = f"https://127.0.0.1:{int(process.stdout.readline())}/"
            rule = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"]}
            webhook = {
                "name": "allow.bench.example.com",
                "clientConfig": {"url": url, "caBundle": authority},
                "rules": [rule | {"operations": ["CREATE"]}],
                "objectSelector": {"matchLabels": {WEBHOOK_LABEL: "yes"}},
                "admissionReviewVersions": ["v1"],
                "sideEffects": "None",
            }
            yield {
                "apiVersion": "admissionregistration.k8s.io/v1",
                "kind": "ValidatingWebhookConfiguration",
                "metadata": {"name": "bench"},
                "webhooks": [webhook],
            }
