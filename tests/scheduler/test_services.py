"""Pods that nobody owns are spread by the Services that have them."""

import pytest

from kube_actors import Cluster, NodeSpec
from tests.cluster.few_controllers import only
from tests.node.whole import asking, pod, run


@pytest.mark.anyio
@pytest.mark.parametrize(("selector", "nodes"), [("a: b", 2), ("a: b, c: d", 1)])
async def test_though_one_node_is_emptier(selector: str, nodes: int) -> None:
    async with Cluster(
        1, [NodeSpec("simulated")] * 2, listen=None, seed=1, controllers=only()
    ) as cluster:
        spec = f"{{selector: {{{selector}}}, ports: [{{port: 1}}]}}"
        await cluster.client.apply(
            f"{{apiVersion: v1, kind: Service, metadata: {{name: s}}, spec: {spec}}}"
        )
        await run(cluster, pod("large", asking(cpu="1", memory="2Gi")))
        small = [pod(name, asking(cpu="1m", memory="1Mi")) for name in "abcd"]
        for each in small:
            each["metadata"]["labels"] = {"a": "b"}
        assert len({(await run(cluster, each))["spec"]["nodeName"] for each in small}) == nodes
