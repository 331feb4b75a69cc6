"""Who gets room on a node, or more, and who loses it: admission, resize, eviction, shutdown."""

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.api import StatusError
from tests.node.whole import (
    asking,
    cluster_of,
    condition,
    container,
    events,
    pod,
    restarts,
    run,
    until,
)

pytestmark = pytest.mark.anyio


async def resize(cluster: Cluster, name: str, **requests: str) -> None:
    patch = {"spec": {"containers": [asking(**requests)]}}
    await cluster.client.patch("pods", name, patch, type="strategic", subresource="resize")


async def test_a_label_that_somebody_gave_the_node_a_moment_ago_counts() -> None:
    async with cluster_of() as cluster:
        await cluster.client.patch("nodes", "node-1", {"metadata": {"labels": {"disk": "ssd"}}})
        await run(cluster, pod("a", nodeSelector={"disk": "ssd"}))


async def test_a_resource_that_somebody_gave_the_node_stays_and_is_counted() -> None:
    async with cluster_of() as cluster:
        one = {"example.com/dongle": "1"}
        await cluster.client.patch(
            "nodes", "node-1", {"status": {"capacity": one}}, subresource="status"
        )
        wants = container(resources={"limits": one})
        await run(cluster, pod("a", wants))
        await cluster.client.create(pod("b", wants, nodeName="node-1"))
        await until(cluster, "b", "reason", "OutOfexample.com/dongle")


async def test_a_stateful_pod_whose_host_port_is_taken_fails_and_comes_again() -> None:
    listening = container(ports=[{"containerPort": 80, "hostPort": 8080}])
    squatter, labels = pod("squatter", listening, nodeName="node-1"), {"app": "db"}
    spec = {
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": squatter["spec"]},
    }
    async with cluster_of() as cluster:
        await run(cluster, squatter)
        await cluster.client.create(
            {
                "apiVersion": "apps/v1",
                "kind": "StatefulSet",
                "metadata": {"name": "db"},
                "spec": spec,
            }
        )
        await anyio.sleep(1)
        assert len(await events(cluster, "NodePorts")) >= 2
        await cluster.client.delete("pods", "squatter")
        await until(cluster, "db-0", "phase", "Running")


async def test_a_resize_waits_for_room_also_when_its_kubelet_starts_anew() -> None:
    async with cluster_of() as cluster:
        await run(cluster, pod("a", asking(cpu="1")))
        await run(cluster, pod("b", asking(cpu="2")))
        await resize(cluster, "a", cpu="3")
        await cluster.wait_for("pod/a", "PodResizePending")
        cluster.faults.crash("kubelet/node-1")
        await anyio.sleep(5)
        waiting = await until(cluster, "a", "containerStatuses[0].allocatedResources.cpu", "1")
        assert condition(waiting, "PodResizePending")["reason"] == "Deferred"
        await cluster.client.delete("pods", "b")
        resized = await until(cluster, "a", "containerStatuses[0].resources.requests.cpu", "3")
        assert (condition(resized, "PodResizePending"), restarts(resized)) == ({}, {"c": 0})


async def test_a_resize_that_never_can_be_keeps_nobody_off_the_node() -> None:
    async def node_info(cpu: str) -> None:
        status = {"status": {"allocatable": {"cpu": cpu}}}
        await cluster.client.patch("nodes", "node-1", status, subresource="status")

    async with cluster_of() as cluster:
        await run(cluster, pod("a", asking(cpu="1")))
        # It is admitted while the Node says more than it does when its kubelet looks.
        cluster.faults.pause("kubelet/node-1")
        await node_info("100")
        await resize(cluster, "a", cpu="100")
        await node_info("4")
        cluster.faults.crash("kubelet/node-1")
        cluster.faults.resume("kubelet/node-1")
        found = await cluster.wait_for("pod/a", "PodResizePending")
        assert condition(found, "PodResizePending")["reason"] == "Infeasible"
        await run(cluster, pod("b", asking(cpu="3")))


async def test_a_resize_restarts_a_container_for_those_resources_that_it_names() -> None:
    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    async with cluster_of() as cluster:
        await run(cluster, pod("a", {**asking(cpu="1", memory="1Gi"), "resizePolicy": policy}))
        await resize(cluster, "a", cpu="2")
        found = await until(cluster, "a", "containerStatuses[0].allocatedResources.cpu", "2")
        assert restarts(found) == {"c": 0}
        await resize(cluster, "a", memory="2Gi")
        await until(cluster, "a", "containerStatuses[0].restartCount", 1)


async def test_a_resize_changes_neither_a_pods_class_nor_other_resources() -> None:
    async with cluster_of() as cluster:
        await run(cluster, pod("a"))
        with pytest.raises(StatusError, match="QOS Class may not change"):
            await resize(cluster, "a", cpu="1")
        with pytest.raises(StatusError, match="only cpu and memory resources are mutable"):
            await resize(cluster, "a", **{"ephemeral-storage": "1Gi"})


@pytest.mark.system
async def test_of_those_that_use_more_memory_than_they_asked_for_the_least_important_goes() -> None:
    high = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 9}
    async with cluster_of(memory="8Gi") as cluster:
        await cluster.client.create({**high, "metadata": {"name": "high"}})
        await run(cluster, pod("honest", asking(memory="4Gi")))
        await run(cluster, pod("important", script={"memory": "3Gi"}, priorityClassName="high"))
        await run(cluster, pod("greedy", script={"memory": "2Gi"}))
        evicted = await until(cluster, "greedy", "reason", "Evicted")
        assert condition(evicted, "DisruptionTarget")["reason"] == "TerminationByKubelet"
        await cluster.wait_for("node/node-1", "MemoryPressure")
        await cluster.client.create(pod("late", nodeName="node-1"))
        await until(cluster, "late", "reason", "Evicted")
        await run(cluster, pod("modest", asking(memory="1Mi"), nodeName="node-1"))
        await cluster.wait_for("node/node-1", "MemoryPressure=False", timeout_s=400)
        for name in ("honest", "important"):
            await until(cluster, name, "phase", "Running")


async def test_a_node_that_shuts_down_says_so_ends_critical_pods_last_and_goes_off() -> None:
    async with cluster_of() as cluster:
        await run(cluster, pod("slow", script={"stop-s": "100"}))
        await run(cluster, pod("critical", priorityClassName="system-node-critical"))
        began = anyio.current_time()
        cluster.faults.shutdown("node/node-1")
        await cluster.wait_for("node/node-1", "Ready=False", timeout_s=1)
        await until(cluster, "critical", "reason", "Terminated")
        assert 20 <= round(anyio.current_time() - began, 3) < 22
        await until(cluster, "slow", "containerStatuses[0].state.terminated.exitCode", 137)
        await anyio.sleep(1)
        assert not cluster.faults.is_up("node/node-1")
        cluster.faults.heal()
        await run(cluster, pod("next"))
