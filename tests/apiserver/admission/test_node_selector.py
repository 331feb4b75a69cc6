"""PodNodeSelector, which is off unless it is asked for."""

import pytest

from kube_actors import Cluster
from kube_actors.api import StatusError
from kube_actors.apiserver.admission.placement.node_selector import ANNOTATION
from tests.cluster.few_controllers import only
from tests.node.whole import pod


@pytest.mark.anyio
@pytest.mark.parametrize("plugins", [[], ["PodNodeSelector"]])
async def test_pods_keep_to_the_nodes_of_their_namespace(plugins: list[str]) -> None:
    async with Cluster(
        1, 0, runtime="simulated", listen=None, admission_plugins=plugins, controllers=only()
    ) as cluster:
        noted = {"metadata": {"annotations": {ANNOTATION: "a=b, c=d"}}}
        await cluster.client.patch("namespaces", "default", noted)
        made = await cluster.client.create(pod("a", nodeSelector={"a": "b", "e": "f"}))
        assert set(made["spec"]["nodeSelector"]) == set("ace" if plugins else "ae")
        if plugins:
            with pytest.raises(StatusError, match="conflicts with its namespace node label"):
                await cluster.client.create(pod("b", nodeSelector={"a": "x"}))
