"""metrics.k8s.io: node and pod resource usage, fetched from the kubelets and never stored.

As in metrics-server, a kubelet that does not respond in time is omitted. See
https://github.com/kubernetes/metrics/blob/master/pkg/apis/metrics/v1beta1/types.go.
"""

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from typing import Any

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import errors, parse_quantity
from kube_actors.apiserver.cache import Entry
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.freshness import catch_up
from kube_actors.apiserver.objects import encode_value, object_key
from kube_actors.apiserver.request import AnyAnswer, ApiServerResponse
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.verbs.lists import Page, answer_list
from kube_actors.apiserver.verbs.reads import selection
from kube_actors.client import ContainerUsage, NodeUsage, PodUsage, ReadUsage

PATIENCE_S = 5.0
"""Timeout for a kubelet's response; its first measurement takes a second."""
_AT_ONCE = 100
ORIGIN = "simulate.kube-actors.dev/usage"
"""The annotation that marks simulated usage; its value is ``scripted`` or ``requested``."""


async def list_usage(call: Call) -> AnyAnswer:
    """List the NodeMetrics or PodMetrics that match the selectors; raises ``StatusError``."""
    return answer_list(call, Page(await _entries(call), call.server.cache.revision))


async def get_usage(call: Call) -> ApiServerResponse:
    """Get the metrics of one node or pod; raises ``StatusError`` 404 if there are none."""
    for entry in await _entries(call):
        return call.answer_body(call.form().encode(entry.value, entry.revision))
    raise errors.not_found(call.kind, call.name)


async def _entries(call: Call) -> list[Entry]:
    server, chosen = call.server, selection(call)
    await catch_up(server, "")
    listed = server.cache.resource("", call.kind.plural).entries(call.namespace)
    wanted = [entry for entry in listed if chosen.matches(entry)]
    if call.kind.plural == "nodes":
        by_node = await _ask(server, (entry.name for entry in wanted))
        found = [
            (each, node_metrics(each, by_node[each.name]))
            for each in wanted
            if each.name in by_node
        ]
    else:
        wanted = [entry for entry in wanted if entry.node and entry.phase == "Running"]
        nodes = await _ask(server, (entry.node for entry in wanted))
        found = list(_of_pods(wanted, nodes.values()))
    return [_entry(call, source, metrics) for source, metrics in found]


async def _ask(server: Server, nodes: Iterable[str]) -> dict[str, NodeUsage]:
    by_node: dict[str, NodeUsage] = {}

    async def ask(node: str) -> None:
        try:
            by_node[node] = await server.ask(f"kubelet/{node}", ReadUsage(), timeout_s=PATIENCE_S)
        except ActorError:
            return

    names = sorted(set(nodes))
    for first in range(0, len(names), _AT_ONCE):
        async with anyio.create_task_group() as tasks:
            for name in names[first : first + _AT_ONCE]:
                tasks.start_soon(ask, name)
    return by_node


def _of_pods(
    pods: Iterable[Entry], nodes: Iterable[NodeUsage]
) -> Iterator[tuple[Entry, dict[str, Any]]]:
    used = {pod.pod_uid: (node.at, pod) for node in nodes for pod in node.pods}
    for entry in pods:
        sample = used.get(entry.decode()["metadata"]["uid"])
        if sample is not None:
            yield entry, pod_metrics(entry, *sample)


def node_metrics(node: Entry, usage: NodeUsage) -> dict[str, Any]:
    """Build a NodeMetrics object from a kubelet's report, by summing the usage of its pods."""
    containers = [each for pod in usage.pods for each in pod.containers]
    cores = sum(each.cpu_cores for each in containers)
    size = sum(each.memory_bytes for each in containers)
    window_s = max((pod.window_s for pod in usage.pods), default=0.0)
    made_up = next((pod.made_up for pod in usage.pods if pod.made_up), "")
    return {
        **_about("NodeMetrics", node, usage.at, window_s, made_up),
        "usage": _usage(ContainerUsage("", cores, size)),
    }


def pod_metrics(pod: Entry, at: float, usage: PodUsage) -> dict[str, Any]:
    """Return a PodMetrics object with the usage of each container."""
    return {
        **_about("PodMetrics", pod, at, usage.window_s, usage.made_up),
        "containers": [{"name": each.name, "usage": _usage(each)} for each in usage.containers],
    }


def _about(kind: str, of: Entry, at: float, window_s: float, made_up: str) -> dict[str, Any]:
    timestamp = datetime.fromtimestamp(int(at), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    metadata: dict[str, Any] = {"name": of.name, "creationTimestamp": timestamp}
    if of.namespace:
        metadata["namespace"] = of.namespace
    if of.labels:
        metadata["labels"] = dict(of.labels)
    if made_up:
        metadata["annotations"] = {ORIGIN: made_up}
    return {
        "apiVersion": "metrics.k8s.io/v1beta1",
        "kind": kind,
        "metadata": metadata,
        "timestamp": timestamp,
        "window": f"{round(window_s, 3):g}s",
    }


def _usage(used: ContainerUsage) -> dict[str, str]:
    amounts = {"cpu": f"{round(used.cpu_cores * 1e9)}n", "memory": f"{used.memory_bytes // 1024}Ki"}
    return {name: parse_quantity(text).canonical() for name, text in amounts.items()}


def _entry(call: Call, of: Entry, metrics: dict[str, Any]) -> Entry:
    kind, revision = call.kind, call.server.cache.revision
    key = object_key(kind.group, kind.plural, of.namespace, of.name)
    return Entry(kind, key, of.namespace, of.name, encode_value(metrics), revision)
