"""metrics.k8s.io tells what kubelets say, of whom was asked for."""

from typing import Any

import anyio
import pytest

from kube_actors import Cluster, NodeSpec
from kube_actors.api import StatusError

pytestmark = pytest.mark.anyio
LOAD = "simulate.kube-actors.dev/cpu"


def pod(name: str, node: str, **annotations: str) -> dict[str, Any]:
    requests = {"cpu": "100m", "memory": "32Mi"}
    container = {"name": "c", "image": "any", "resources": {"requests": requests}}
    metadata = {"name": name, "namespace": "default", "labels": {"app": name}}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {**metadata, "annotations": annotations},
        "spec": {"nodeName": node, "containers": [container]},
    }


async def test_simulated_pods_use_what_they_say_and_tell_so() -> None:
    nodes = [NodeSpec(name=name, runtime="simulated") for name in ("a", "b")]
    async with Cluster(masters=1, nodes=nodes, listen=None) as cluster:
        client = cluster.client
        await client.create(pod("plain", "a"))
        await client.create(pod("driven", "b", **{LOAD: "250m"}))
        for name in ("plain", "driven"):
            await cluster.wait_for(f"pod/{name}", "Ready")

        async def usage(name: str) -> dict[str, Any]:
            listed = await client.list("podmetrics", "default", label_selector=f"app={name}")
            [found] = listed["items"]
            assert found["metadata"]["labels"] == {"app": name}
            origin = found["metadata"]["annotations"]["simulate.kube-actors.dev/usage"]
            return {"origin": origin, **found["containers"][0]["usage"]}

        assert await usage("plain") == {
            "origin": "requested",
            "cpu": "100m",
            "memory": "32Mi",
        }
        assert (await usage("driven"))["cpu"] == "250m"
        await client.patch("pods", "driven", {"metadata": {"annotations": {LOAD: "2"}}})
        with anyio.fail_after(60):
            while (await usage("driven"))["cpu"] != "2":  # noqa: ASYNC110
                await anyio.sleep(0.1)
        node = await client.get("nodemetrics", "b")
        assert (node["kind"], node["usage"]["cpu"]) == ("NodeMetrics", "2")
        # A node that does not answer is left out, and keeps nobody from the others.
        cluster.faults.kill("kubelet/a")
        listed = await client.list("podmetrics")
        assert [each["metadata"]["name"] for each in listed["items"]] == ["driven"]
        with pytest.raises(StatusError, match="not found") as refused:
            await client.get("nodemetrics", "a")
        assert refused.value.code == 404
