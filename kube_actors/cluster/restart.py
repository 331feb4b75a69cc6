"""The last step of a start on stored data: wait until no status is left from the previous run."""

import logging
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from functools import partial

import anyio

from kube_actors.actor import ActorError, log_event
from kube_actors.api import Object, StatusError, container_statuses
from kube_actors.client import Client
from kube_actors.cluster.faults import Machine
from kube_actors.cluster.stale_status import RESOURCES, WRITERS, is_ready, key_of, overstated
from kube_actors.node import KUBELET_SUFFIX

logger = logging.getLogger(__name__)

_POLL_S, _POLL_S_MAX = 0.02, 0.5


async def wait_for_current_status(
    client: Client,
    machines: Mapping[str, Machine],
    patience_s: float,
    is_on: Callable[[str], bool],
    *,
    owns_store: bool,
) -> None:
    """Wait until kubelets, and then controllers, have replaced the previous run's statuses.

    ``is_on`` tells by its name whether a controller runs; the others' statuses stay as they are.
    If the cluster ``owns_store``, nodes that it no longer has are marked as not ready, with their
    pods. After ``patience_s`` without progress this logs a warning and returns: a full store or a
    failing webhook may block the updates, and only a running cluster can be repaired.
    """
    steps = [
        partial(_unregistered, client, machines),
        *([partial(_retire_absent_nodes, client, machines)] if owns_store else []),
        partial(_stale_pods, client, machines),
        partial(_stale_summaries, client, is_on),
    ]
    for step in steps:
        if stale := await _wait_until_empty(step, patience_s):
            names = ",".join(sorted(stale)[:5])
            log_event(logger, logging.WARNING, "cluster", "stale-status", objects=names)
            return


async def _wait_until_empty(find: Callable[[], Awaitable[set[str]]], patience_s: float) -> set[str]:
    """Poll until each object has been current once; return those that never were."""
    stale: set[str] | None = None
    pause_s = _POLL_S
    with anyio.move_on_after(patience_s) as scope:
        while True:
            with suppress(StatusError, ActorError):
                found = await find()
                if stale is None or not stale <= found:
                    stale = found if stale is None else stale & found
                    scope.deadline = anyio.current_time() + patience_s
                if not stale:
                    break
            await anyio.sleep(pause_s)
            pause_s = min(pause_s * 1.5, _POLL_S_MAX)
    return {"unknown"} if stale is None else stale


async def _list(client: Client, resource: str) -> list[Object]:
    return list((await client.list_all(resource)).get("items") or ())


async def _unregistered(client: Client, machines: Mapping[str, Machine]) -> set[str]:
    nodes = {name for name in machines if name.startswith("node/")}
    if waiting := {name for name in nodes if not machines[name].kubelet_started}:
        return waiting
    ready = filter(is_ready, await _list(client, "nodes"))
    return nodes - {f"node/{node['metadata']['name']}" for node in ready}


async def _retire_absent_nodes(client: Client, machines: Mapping[str, Machine]) -> set[str]:
    """Do at once what the node controller would do after its grace period."""
    for node in filter(is_ready, await _list(client, "nodes")):
        name = node["metadata"]["name"]
        version = node["status"].get("nodeInfo", {}).get("kubeletVersion", "")
        if version.endswith(KUBELET_SUFFIX) and f"node/{name}" not in machines:
            pods = await client.list("pods", field_selector=f"spec.nodeName={name}")
            for pod in filter(is_ready, pods.get("items") or ()):
                await _set_ready(client, {"apiVersion": "v1", "kind": "Pod", **pod}, "False")
            await _set_ready(client, {"apiVersion": "v1", "kind": "Node", **node}, "Unknown")
    return set()


async def _set_ready(client: Client, obj: Object, status: str) -> None:
    now = client.actor.clock.timestamp()
    for condition in obj["status"]["conditions"]:
        if condition["type"] in ("Ready", "ContainersReady"):
            condition.update(
                status=status,
                reason="NodeStatusUnknown",
                message="The cluster was started without this node.",
                lastTransitionTime=now,
            )
    await client.update_status(obj)


async def _stale_pods(client: Client, machines: Mapping[str, Machine]) -> set[str]:
    """Return the pods whose status shows a running container that their node does not know."""
    stale = set()
    for pod in await _list(client, "pods"):
        machine = machines.get(f"node/{pod['spec'].get('nodeName')}")
        if machine and machine.runtime and pod["status"].get("phase") in ("Pending", "Running"):
            known = {run.id for run in machine.runtime.containers(pod["metadata"]["uid"])}
            for status in container_statuses(pod).values():
                if "running" in status.get("state", ()) and status.get("containerID") not in known:
                    stale.add(f"pods/{key_of(pod)}")
    return stale


async def _stale_summaries(client: Client, is_on: Callable[[str], bool]) -> set[str]:
    stale = overstated({resource: await _list(client, resource) for resource in RESOURCES})
    kept = {resource for resource, names in WRITERS.items() if all(map(is_on, names))}
    return {name for name in stale if name.partition("/")[0] in kept}
