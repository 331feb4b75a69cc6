"""Scenes for a scheduler, each drawn from a seed, in a cluster without kubelets and controllers."""

from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Any

import anyio
import orjson

from kube_actors.api import Object, StatusError
from kube_actors.client import Client
from tests.support.drawing import Drawing, choices_in

FOLDER = Path(__file__).parent
OUTCOMES = FOLDER / "outcomes.json.xz"
_PRIORITIES = {"low": 1, "middle": 5, "high": 9}
_SETTLING_S = 3


def scenes() -> dict[str, Object]:
    """Return them by name, which is also that of each one's namespace."""
    choices = choices_in(FOLDER / "scenes.yaml")
    count, words = choices.pop("scenes"), choices.pop("words")
    drawn = {f"s{seed}": Drawing(Random(seed), words)(choices) for seed in range(count)}
    return {
        name: orjson.loads(orjson.dumps(scene).decode().replace("$n", name))
        for name, scene in drawn.items()
    }


async def play(client: Client) -> dict[str, str]:
    """Return for each pod that was tried its node, or why there is none and whom it preempts."""
    for name, value in _PRIORITIES.items():
        await _create(client, "scheduling.k8s.io/v1 PriorityClass", name, {"value": value})
    drawn, found = scenes(), {}
    for name, scene in drawn.items():
        await _furnish(client, name, scene)
    await anyio.sleep(_SETTLING_S)
    # In turns: kube-scheduler may hear of a new pod before it hears that the last one has gone.
    for index, pods in enumerate(zip(*(each["tried"] for each in drawn.values()), strict=True)):
        for name, pod in zip(drawn, pods, strict=True):
            with suppress(StatusError):
                found[f"{name}/tried-{index}"] = await _tried(client, name, f"tried-{index}", pod)
                await client.delete("pods", f"tried-{index}", name, grace_period_s=0)
    for name, scene in drawn.items():
        with suppress(StatusError):
            found[f"{name}/pressing"] = await _tried(client, name, "pressing", scene["pressing"])
    await anyio.sleep(_SETTLING_S)
    for pod in (await client.list("pods"))["items"]:
        if "deletionTimestamp" in (metadata := pod["metadata"]):
            found[f"{metadata['namespace']}/pressing"] += f" {metadata['name']}"
    return found


async def _create(client: Client, what: str, name: str, obj: Any, namespace: str = "") -> None:
    version, kind = what.split()
    metadata = {**obj.get("metadata", {}), "name": name, "namespace": namespace}
    await client.create({**obj, "apiVersion": version, "kind": kind, "metadata": metadata})
    # Only a Node keeps the status that it is created with.
    if "status" in obj and kind != "Node":
        status = {"status": obj["status"]}
        await client.patch(kind, name, status, namespace or None, subresource="status")


async def _furnish(client: Client, name: str, scene: Object) -> None:
    await _create(client, "v1 Namespace", name, {})
    for index, node in enumerate(scene["nodes"]):
        node["metadata"]["labels"][f"{name}/host"] = str(index)
        await _create(client, "v1 Node", f"{name}-{index}", node)
        # Admission has added the taint of a node that is not ready yet.
        await client.patch("nodes", f"{name}-{index}", {"spec": node["spec"]})
    for index, each in enumerate(scene["bound"]):
        spec = {**each["pod"]["spec"], "nodeName": f"{name}-{each['node']}"}
        status = {"startTime": f"2020-01-01T00:00:{index:02}Z"}
        with suppress(StatusError):
            pod = {**each["pod"], "spec": spec, "status": status}
            await _create(client, "v1 Pod", f"bound-{index}", pod, name)
    if budget := scene.get("budget"):
        spec = {"selector": {"matchLabels": {"app": budget["app"]}}, "minAvailable": 1}
        obj = {"spec": spec, "status": {"disruptionsAllowed": budget["allowed"]}}
        await _create(client, "policy/v1 PodDisruptionBudget", "b", obj, name)


async def _tried(client: Client, namespace: str, name: str, pod: Object) -> str:
    await _create(client, "v1 Pod", name, pod, namespace)
    found = await client.wait_for(
        f"pod/{name}", lambda pod: "conditions" in pod["status"], namespace=namespace
    )
    assert found is not None
    if node := found["spec"].get("nodeName"):
        return str(node)
    why = found["status"]["conditions"][0]["message"]
    return f"{why} {found['status'].get('nominatedNodeName', '')}".rstrip()
