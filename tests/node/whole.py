"""Simulated nodes under a whole control plane, and pods for them."""

from typing import Any

from kube_actors import Cluster, NodeSpec
from kube_actors.api import Object, container_statuses


def cluster_of(count: int = 1, **node: Any) -> Cluster:
    return Cluster(masters=1, nodes=[NodeSpec("simulated", **node)] * count, listen=None, seed=1)


def container(name: str = "c", image: str = "any:1", **more: Any) -> Object:
    return {"name": name, "image": image, **more}


def asking(**requests: str) -> Object:
    return container(resources={"requests": requests})


def pod(name: str, *containers: Object, script: Object | None = None, **spec: Any) -> Object:
    said = {f"simulate.kube-actors.dev/{key}": text for key, text in (script or {}).items()}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "annotations": said},
        "spec": {"containers": list(containers) or [container()], **spec},
    }


async def until(cluster: Cluster, name: str, path: str, value: object) -> Object:
    """Wait until a field of the pod's status has a value; return the pod."""
    found = await cluster.wait_for(
        f"pod/{name}", f"jsonpath={{.status.{path}}}={value}", timeout_s=120
    )
    assert found is not None
    return found


async def run(cluster: Cluster, made: Object) -> Object:
    await cluster.client.create(made)
    return await until(cluster, made["metadata"]["name"], "phase", "Running")


def restarts(found: Object) -> dict[str, int]:
    return {name: each["restartCount"] for name, each in container_statuses(found).items()}


def condition(found: Object, kind: str) -> Object:
    return next((each for each in found["status"]["conditions"] if each["type"] == kind), {})


async def events(cluster: Cluster, reason: str) -> list[str]:
    listed = await cluster.client.list("events", "default")
    return [each["message"] for each in listed["items"] if each["reason"] == reason]
