"""Users' filter and score functions take part in scheduling as built-in plugins do."""

import anyio
import pytest

from kube_actors import Cluster, InvalidConfig
from kube_actors.plugins import SchedulerPlugin
from kube_actors.scheduler import read_scheduler
from tests.cluster.few_controllers import only

pytestmark = pytest.mark.anyio

PROFILES = b"""
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
profiles:
- schedulerName: default-scheduler
  plugins: {score: {enabled: [{name: Last, weight: 50}]}}
- schedulerName: strict
  plugins: {multiPoint: {enabled: [{name: Last}]}}
"""


def cluster_of(nodes, **options):
    return Cluster(
        1, nodes, runtime="simulated", listen=None, dns=False, controllers=only(), **options
    )


async def placed(cluster, name, **spec):
    spec["containers"] = [{"name": "c", "image": "app"}]
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
    await cluster.client.apply(pod)
    return await outcome(cluster, name, 2)


async def outcome(cluster, name, after_s):
    await anyio.sleep(after_s)
    pod = await cluster.client.get("pods", name)
    return pod["spec"].get("nodeName") or pod["status"]["conditions"][0]["message"]


async def test_a_filter_gives_its_reason_is_retried_and_allows_preemption():
    alone = SchedulerPlugin("Alone", filter=lambda pod, node: "is taken" if node.pods else None)
    async with cluster_of(1, scheduler_plugins=[alone]) as cluster:
        assert await placed(cluster, "a") == "node-1"
        assert "0/1 nodes are available: 1 is taken." in await placed(cluster, "b")
        await cluster.client.delete("pods", "a", grace_period_s=0)
        assert await outcome(cluster, "b", 12) == "node-1"
        await placed(cluster, "c", priorityClassName="system-cluster-critical")
        assert await outcome(cluster, "c", 15) == "node-1"


async def test_a_profile_enables_a_plugin_by_name_at_each_extension_point():
    last = SchedulerPlugin(
        "Last", filter=lambda *_: "never", score=lambda pod, node: 100 * (node.name == "node-3")
    )
    async with cluster_of(3, scheduler=read_scheduler(PROFILES, [last])) as cluster:
        assert [await placed(cluster, name) for name in "abc"] == ["node-3"] * 3
        assert "3 never" in await placed(cluster, "d", schedulerName="strict")
    with pytest.raises(ValueError, match='there is no plugin "Last"'):
        read_scheduler(PROFILES)


@pytest.mark.parametrize(
    ("point", "wrong", "message"),
    [("filter", lambda: {}["key"], "KeyError"), ("score", lambda: 101, "from 0 to 100")],
)
async def test_a_failing_plugin_delays_only_its_pod(caplog, point, wrong, message):
    def function(pod, node):
        right = None if point == "filter" else 0
        return wrong() if pod["metadata"]["name"] == "bad" else right

    plugin = SchedulerPlugin("Mine", **{point: function})
    async with cluster_of(2, scheduler_plugins=[plugin]) as cluster:
        said = await placed(cluster, "bad")
        assert said.startswith(f'running "Mine" {point} plugin')
        assert message in said
        assert (await placed(cluster, "good")).startswith("node-")
    assert [each.message[:21] for each in caplog.records if each.exc_info] == [
        "scheduler plugin Mine"
    ]


def test_a_built_in_name_is_rejected():
    with pytest.raises(InvalidConfig, match="two scheduler plugins are named NodePorts"):
        Cluster(scheduler_plugins=[SchedulerPlugin("NodePorts", score=lambda *_: 0)])
