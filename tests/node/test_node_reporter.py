"""The stored Node converges to the node's state, whatever happens during a report."""

import random
from typing import Any

import anyio
import pytest

from kube_actors import Cluster, Timings
from kube_actors.client import Client
from kube_actors.node.runtimes import SimulatedRuntime
from tests.node.kubelet_world import open_node
from tests.node.whole import cluster_of, condition

pytestmark = pytest.mark.anyio


class Flapping(SimulatedRuntime):
    outage = "no answer"


async def test_an_outage_that_lasts_only_during_a_report_is_corrected(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    runtime, get, update_status = Flapping(random.Random(1)), Client.get, Client.update_status
    written = []

    async def get_and_fail(client: Client, *arguments: Any, **options: Any) -> Any:
        if not options and not written:
            runtime.outage = "no answer"
        return await get(client, *arguments, **options)

    async def recover_and_write(client: Client, node: Any) -> Any:
        runtime.outage = ""
        written.append(condition(node, "Ready")["status"])
        return await update_status(client, node)

    async with open_node(runtime):
        await anyio.sleep(15)
        monkeypatch.setattr(Client, "get", get_and_fail)
        monkeypatch.setattr(Client, "update_status", recover_and_write)
        runtime.outage = ""
        await anyio.sleep(60)
    assert written == ["False", "True"]


@pytest.mark.parametrize(
    ("kind", "wrong", "right"), [("Ready", "False", "True"), ("DiskPressure", "True", "False")]
)
async def test_a_wrong_condition_lasts_one_heartbeat(kind: str, wrong: str, right: str) -> None:
    async with cluster_of() as cluster:
        node = await cluster.client.get("nodes", "node-1")
        condition(node, kind)["status"] = wrong
        await cluster.client.update_status(node)
        await anyio.sleep(11)
        assert condition(await cluster.client.get("nodes", "node-1"), kind)["status"] == right


async def test_frequent_heartbeats_tolerate_a_slow_api_server() -> None:
    timings = Timings(node_heartbeat_s=0.2, node_grace_s=3)
    async with Cluster(1, 1, runtime="simulated", listen=None, timings=timings) as cluster:
        cluster.faults.delay("kubelet/node-1", 0.15)
        await anyio.sleep(10)
        assert condition(await cluster.client.get("nodes", "node-1"), "Ready")["status"] == "True"
