"""A kubelet makes room for a critical pod that was bound to it."""

import pytest

from kube_actors.node.lifecycle.preemption import PreemptionCandidate, pods_to_preempt
from tests.node.whole import asking, cluster_of, condition, events, pod, run, until

TENANTS = (
    PreemptionCandidate("idle", "BestEffort", {"pods": 1}),
    PreemptionCandidate("small", "Burstable", {"pods": 1, "cpu": 100, "memory": 10}),
    PreemptionCandidate("large", "Burstable", {"pods": 1, "cpu": 300, "memory": 30}),
    PreemptionCandidate("sure", "Guaranteed", {"pods": 1, "cpu": 500, "memory": 50}),
)


@pytest.mark.parametrize(
    ("lacking", "going"),
    [
        ({"pods": 1}, ["idle"]),
        ({"cpu": 100}, ["small"]),
        ({"cpu": 200}, ["large"]),
        ({"cpu": 400}, ["large", "small"]),
        ({"cpu": 401}, ["sure"]),
        ({"cpu": 550, "pods": 3}, ["sure", "small", "idle"]),
        ({"cpu": 901}, []),
    ],
)
def test_as_few_go_as_will_do_and_of_the_lowest_class(
    lacking: dict[str, int], going: list[str]
) -> None:
    assert [each.uid for each in pods_to_preempt(lacking, TENANTS)] == going


@pytest.mark.anyio
async def test_only_a_critical_pod_that_would_fit_has_others_go() -> None:
    critical = {"nodeName": "node-1", "priorityClassName": "system-node-critical"}
    async with cluster_of() as cluster:
        await run(cluster, pod("small", asking(cpu="1")))
        await run(cluster, pod("large", asking(cpu="3")))
        await cluster.client.create(pod("plain", asking(cpu="2"), nodeName="node-1"))
        await until(cluster, "plain", "reason", "OutOfcpu")
        await cluster.client.create(pod("huge", asking(cpu="5"), **critical))
        await until(cluster, "huge", "reason", "OutOfcpu")
        await run(cluster, pod("vital", asking(cpu="2"), **critical))
        gone = await until(cluster, "large", "phase", "Failed")
        assert gone["status"]["reason"] == "Preempting"
        assert condition(gone, "DisruptionTarget")["reason"] == "TerminationByKubelet"
        assert (await cluster.client.get("pods", "small"))["status"]["phase"] == "Running"


@pytest.mark.anyio
async def test_nobody_goes_for_a_critical_pod_that_is_being_deleted() -> None:
    critical = {"nodeName": "node-1", "priorityClassName": "system-node-critical"}
    async with cluster_of() as cluster:
        await run(cluster, pod("slow", asking(cpu="3"), script={"stop-s": "20"}))
        await cluster.client.create(pod("vital", asking(cpu="4"), **critical))
        await cluster.wait_for("pod/slow", "DisruptionTarget")
        await run(cluster, pod("late", asking(cpu="1"), nodeName="node-1"))
        await cluster.client.delete("pods", "vital")
        await cluster.wait_for("pod/vital", "delete")
        assert await events(cluster, "Preempting") == ["Preempted in order to admit critical pod"]
        assert (await cluster.client.get("pods", "late"))["status"]["phase"] == "Running"
