"""Drains, rollout restarts and scaling behave as kubectl's."""

import anyio
import pytest

from kube_actors.faults import UnknownTarget, UnsupportedFault
from tests.cluster.programs.harness import pod, running
from tests.faults.effects.world import workload

pytestmark = pytest.mark.anyio

BUDGET = {
    "apiVersion": "policy/v1",
    "kind": "PodDisruptionBudget",
    "metadata": {"name": "subject"},
    "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "subject"}}},
}


async def cordoned(cluster):
    await anyio.sleep(1)
    nodes = (await cluster.client.list("nodes"))["items"]
    return [node["metadata"]["name"] for node in nodes if node["spec"].get("unschedulable")]


async def test_drain_waits_for_a_budget_and_leaves_daemon_set_pods():
    objects = workload(), workload("DaemonSet", "agent"), pod("bare"), pod("far", 2), BUDGET
    async with running(*objects) as (cluster, _):
        drain = cluster.faults.drain("node/node-1")
        assert len(drain.pending) == 2
        await anyio.sleep(6)
        ((name, refusal),) = drain.pending.items()
        assert name.startswith("pod/default/subject-")
        assert "disruption budget" in refusal
        await cluster.client.delete("poddisruptionbudgets", "subject", "default")
        await anyio.sleep(8)
        assert (drain.pending, drain.affected) == ({}, 2)


async def test_healing_uncordons_only_what_no_other_drain_or_user_has_cordoned():
    async with running() as (cluster, _):
        await cluster.client.patch("nodes", "node-2", {"spec": {"unschedulable": True}})
        first, second = cluster.faults.drain("node/*"), cluster.faults.drain("node/node-1")
        await anyio.sleep(1)
        first.heal()
        assert await cordoned(cluster) == ["node-1", "node-2"]
        second.heal()
        assert await cordoned(cluster) == ["node-2"]


async def test_rollout_restart_rejects_unknown_and_paused_deployments():
    async with running(workload()) as (cluster, _):
        with pytest.raises(UnknownTarget, match="choose from deployment/default/subject"):
            cluster.faults.rollout_restart("deployment/subjcet")
        await cluster.client.patch("deployments", "subject", {"spec": {"paused": True}}, "default")
        with pytest.raises(UnsupportedFault, match="it is paused"):
            cluster.faults.rollout_restart("deployment/default/subject")


async def test_overlapping_scale_downs_add_up_and_healing_restores_the_replicas():
    async def replicas():
        await anyio.sleep(1)
        return (await cluster.client.get("deployments", "subject", "default"))["spec"]["replicas"]

    deployment = workload()
    deployment["spec"]["replicas"] = 4
    async with running(deployment) as (cluster, _):
        with pytest.raises(UnsupportedFault, match="its replicas are only 4"):
            cluster.faults.scale_down("deployment/subject", by=5)
        first = cluster.faults.scale_down("deployment/subject")
        second = cluster.faults.scale_down("deployment/subject", by=2)
        assert await replicas() == 1
        first.heal()
        assert await replicas() == 2
        second.heal()
        assert await replicas() == 4
        assert (first.affected, first.warnings) == (1, [])
