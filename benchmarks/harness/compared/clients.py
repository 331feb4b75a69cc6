"""One driver for each Kubernetes client: it performs API operations, and times each one."""

import json
import subprocess
import tempfile
import time
from collections.abc import Sequence
from functools import partial
from itertools import islice
from pathlib import Path

import anyio
import attrs
import kubernetes

from benchmarks.harness.compared.costs import seconds_of
from benchmarks.harness.compared.operations import RESOURCES, Object, Operation, path_of
from benchmarks.harness.peers import find_program
from kube_actors import connect
from kube_actors.client import Client
from kube_actors.testing.blocking_client import BlockingClient
from tests.support.go_project import PROJECT, go_environment

_WATCHED = {"label_selector": "listed", "resource_version": "0"}


def client_go(kubeconfig: Path, operations: Sequence[Operation]) -> list[float]:
    """Time the operations in controller-runtime's client, which uses HTTP/2 and protobuf."""
    source = Path(__file__).with_name("client.go")
    done = subprocess.run(
        [find_program("go") or "go", "run", source, kubeconfig],
        cwd=PROJECT,
        env=go_environment(),
        input=json.dumps([attrs.asdict(each) for each in operations]).encode(),
        stdout=subprocess.PIPE,
        check=True,
    )
    return list(json.loads(done.stdout))


def kubectl(kubeconfig: Path, operations: Sequence[Operation]) -> list[float]:
    """Time the operations in kubectl. One command writes or gets all objects of an operation."""
    with tempfile.TemporaryDirectory() as cache:
        command = [find_program("kubectl"), f"--kubeconfig={kubeconfig}", f"--cache-dir={cache}"]
        subprocess.run([*command, "api-resources"], stdout=subprocess.DEVNULL, check=True)
        return [seconds_of(partial(_with_kubectl, command, each)) for each in operations]


def _with_kubectl(command: list[str], operation: Operation) -> None:
    if operation.verb not in ("list", "watch"):
        flags = ["--server-side"] if operation.verb == "apply" else []
        items = json.dumps({"apiVersion": "v1", "kind": "List", "items": operation.objects})
        words = [*command, operation.verb, *flags, "--filename=-"]
        subprocess.run(words, input=items.encode(), stdout=subprocess.DEVNULL, check=True)
        return
    for obj in operation.objects:
        flags = ["--watch"] if operation.verb == "watch" else []
        words = [*command, "get", *flags, "--no-headers", obj["kind"], "-n", _namespace(obj)]
        with subprocess.Popen([*words, "-l", "listed"], stdout=subprocess.PIPE) as process:
            _check_count(operation, len(list(islice(process.stdout, operation.expected))))
            process.kill()


def official(kubeconfig: Path, operations: Sequence[Operation]) -> list[float]:
    """Time the operations in the official Python client, with its models for built-in kinds."""
    with kubernetes.config.new_client_from_config(str(kubeconfig)) as client:
        return [seconds_of(partial(_with_official, client, each)) for each in operations]


def _with_official(client: kubernetes.client.ApiClient, operation: Operation) -> None:
    core = kubernetes.client.CoreV1Api(client)
    for obj in operation.objects:
        name, namespace = obj["metadata"]["name"], _namespace(obj)
        match operation.verb, obj["kind"]:
            case "create", "Route":
                version, plural = RESOURCES["Route"]
                kubernetes.client.CustomObjectsApi(client).create_namespaced_custom_object(
                    *version.split("/"), namespace, plural, obj
                )
            case "create", "ConfigMap":
                core.create_namespaced_config_map(namespace, obj)
            case "create", "PodTemplate":
                core.create_namespaced_pod_template(namespace, obj)
            case "get", "ConfigMap":
                core.read_namespaced_config_map(name, namespace)
            case "apply", "PodTemplate":
                options = {
                    "field_manager": "bench",
                    "_content_type": "application/apply-patch+yaml",
                }
                core.patch_namespaced_pod_template(name, namespace, obj, **options)
            case "list", "ConfigMap":
                found = core.list_namespaced_config_map(namespace, label_selector="listed")
                _check_count(operation, len(found.items))
            case "watch", "ConfigMap":
                events = kubernetes.watch.Watch().stream(
                    core.list_namespaced_config_map, namespace, **_WATCHED
                )
                _check_count(operation, len(list(islice(events, operation.expected))))
                events.close()
            case _:
                raise ValueError(f"no call for {operation.verb} {path_of(obj)}")


def asynchronous(kubeconfig: Path, operations: Sequence[Operation]) -> list[float]:
    """Time the operations in the async client that ``kube_actors.connect`` returns."""

    async def run() -> list[float]:
        seconds = []
        async with connect(kubeconfig) as client:
            await client.discover()
            for operation in operations:
                began_s = time.perf_counter()
                await _with_async(client, operation)
                seconds.append(time.perf_counter() - began_s)
        return seconds

    return anyio.run(run)


async def _with_async(client: Client, operation: Operation) -> None:
    for obj in operation.objects:
        kind, namespace = obj["kind"], _namespace(obj)
        match operation.verb:
            case "create" | "apply":
                await getattr(client, operation.verb)(obj)
            case "get":
                await client.get(kind, obj["metadata"]["name"], namespace)
            case "list":
                items = await client.items(kind, namespace, label_selector="listed")
                _check_count(operation, len(items))
            case "watch":
                async with client.watch(kind, namespace, **_WATCHED) as watch:
                    events = aiter(watch)
                    for _ in range(operation.expected):
                        await anext(events)


def blocking(client: BlockingClient, operations: Sequence[Operation]) -> list[float]:
    client.discover()
    return [seconds_of(partial(_with_blocking, client, each)) for each in operations]


def _with_blocking(client: BlockingClient, operation: Operation) -> None:
    for obj in operation.objects:
        kind, namespace = obj["kind"], _namespace(obj)
        match operation.verb:
            case "create" | "apply":
                getattr(client, operation.verb)(obj)
            case "get":
                client.get(kind, obj["metadata"]["name"], namespace)
            case "list":
                _check_count(operation, len(client.items(kind, namespace, label_selector="listed")))
            case "watch":
                with client.watch(kind, namespace, **_WATCHED) as events:
                    _check_count(operation, len(list(islice(events, operation.expected))))


def _namespace(obj: Object) -> str:
    return obj["metadata"]["namespace"]


def _check_count(operation: Operation, count: int) -> None:
    if count != operation.expected:
        raise RuntimeError(f"{operation.name}: got {count} items")
