"""PodResizeInProgress, and the resources that a container reports meanwhile."""

import random
from collections.abc import Iterable, Mapping

import anyio
import pytest

from kube_actors.api import Object
from kube_actors.node import Script, SimulatedRuntime, Stage
from kube_actors.node.runtimes import ContainerStats
from tests.node.kubelet_world import Node, open_node
from tests.node.whole import condition, container

pytestmark = pytest.mark.anyio


class Using(SimulatedRuntime):
    memory_bytes = 0

    def stats(self, container_ids: Iterable[str]) -> Mapping[str, ContainerStats]:
        return {each: ContainerStats(memory_bytes=self.memory_bytes) for each in container_ids}


def memory(amount: str) -> Object:
    return {"requests": {"memory": amount}, "limits": {"memory": amount}}


def in_progress(node: Node) -> Object:
    return condition(node.pod("web"), "PodResizeInProgress")


async def shrink(node: Node, policy: str) -> None:
    rule = [{"resourceName": "memory", "restartPolicy": policy}]
    node.add_pod("web", containers=[container(resources=memory("2Mi"), resizePolicy=rule)])
    await node.wait_ready("web")
    smaller = [container(resources=memory("1Mi"), resizePolicy=rule)]
    spec = {**node.pod("web")["spec"], "containers": smaller}
    node.world.change("pods", "default", "web", spec=spec)
    await node.wait(lambda: bool(in_progress(node)))


@pytest.mark.parametrize(("policy", "restarts"), [("NotRequired", 0), ("RestartContainer", 1)])
async def test_a_resize_is_in_progress_until_it_is_applied(policy: str, restarts: int) -> None:
    async with open_node(Using(random.Random(1), Script(stop=Stage(5)))) as node:
        await shrink(node, policy)
        assert node.container("web")["resources"] == memory("2Mi")
        assert node.container("web")["allocatedResources"] == {"memory": "1Mi"}
        await node.wait(lambda: not in_progress(node))
        status = node.container("web")
        assert (status["resources"], status["restartCount"]) == (memory("1Mi"), restarts)
        await anyio.sleep(1)
        assert [each for each in node.events() if "Resize" in each] == [
            "ResizeStarted",
            "ResizeCompleted",
        ]


async def test_a_limit_below_the_usage_is_an_error_until_the_usage_falls() -> None:
    runtime = Using(random.Random(1))
    runtime.memory_bytes = 3 << 19
    async with open_node(runtime) as node:
        await shrink(node, "NotRequired")
        await anyio.sleep(60)
        assert in_progress(node)["reason"] == "Error"
        assert "below current usage" in in_progress(node)["message"]
        assert node.container("web")["resources"] == memory("2Mi")
        assert list(node.counts("ResizeError").values()) == [1]
        runtime.memory_bytes = 0
        await node.wait(lambda: not in_progress(node))
        assert node.container("web")["resources"] == memory("1Mi")
