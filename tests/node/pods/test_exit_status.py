"""A container's exit is published before the container restarts."""

from collections.abc import Callable

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.api import Object
from tests.node.whole import cluster_of, condition, container, pod, restarts, run

pytestmark = pytest.mark.anyio
PROBED = container(livenessProbe={"exec": {"command": ["true"]}, "periodSeconds": 1})
SIDECAR = container("sidecar", restartPolicy="Always")
EXITS: dict[str, tuple[Object, Callable[[Cluster], object]]] = {
    "oom": (pod("p"), lambda cluster: cluster.faults.oom_kill("pod/p")),
    "sidecar": (
        pod("p", initContainers=[SIDECAR]),
        lambda cluster: cluster.faults.oom_kill("pod/p", container="sidecar"),
    ),
    "completed": (pod("p", script={"run-s": "20"}), lambda _: None),
    "liveness": (pod("p", PROBED, script={"unhealthy-after-s": "18"}), lambda _: None),
}


@pytest.mark.parametrize("cause", EXITS)
async def test_a_pod_is_not_ready_between_an_exit_and_the_restart(cause: str) -> None:
    manifest, inject = EXITS[cause]
    seen = []

    def record(found: Object) -> bool:
        seen.append((condition(found, "Ready")["status"], sum(restarts(found).values())))
        return True

    async with cluster_of() as cluster:
        await run(cluster, manifest)
        async with cluster.always("pod/p", record):
            inject(cluster)
            await anyio.sleep(30)
    assert seen == [("True", 0), ("False", 0), ("True", 1)]


async def test_a_partitioned_node_still_restarts_containers() -> None:
    async with cluster_of() as cluster:
        await run(cluster, pod("p"))
        cluster.faults.partition("node/node-1", "master/1", for_s=20)
        cluster.faults.oom_kill("pod/p")
        await anyio.sleep(5)
        partitioned_at = cluster.actor.clock.timestamp()
        await anyio.sleep(40)
        [status] = (await cluster.client.get("pods", "p"))["status"]["containerStatuses"]
    assert status["restartCount"] == 1
    assert status["state"]["running"]["startedAt"] < partitioned_at


async def test_a_pod_stays_ready_while_a_container_is_replaced_for_a_new_image() -> None:
    seen = []

    def record(found: Object) -> bool:
        seen.append((condition(found, "Ready")["status"], sum(restarts(found).values())))
        return True

    async with cluster_of() as cluster:
        await run(cluster, pod("p"))
        async with cluster.always("pod/p", record):
            changed = await cluster.client.get("pods", "p")
            changed["spec"]["containers"][0]["image"] = "other"
            await cluster.client.update(changed)
            await anyio.sleep(60)
    assert set(seen) == {("True", 0), ("True", 1)}
