"""Unwritten Lease renewals change neither failover and eviction times nor what a reader sees."""

from datetime import datetime
from functools import partial
from typing import Any

import anyio
import pytest

import kube_actors
from kube_actors import Cluster, Timings
from kube_actors.apiserver import Mutating
from kube_actors.client.election.lazy_leases import could_tell
from tests.cluster.few_controllers import EVICTION, only

POD = """
apiVersion: v1
kind: Pod
metadata: {name: web}
spec: {nodeName: node-1, containers: [{name: web, image: nginx}]}
"""
EVICTION_INTERVAL_S = 10
LEADER = "kube-controller-manager", "kube-system"


def seconds(timestamp: str) -> float:
    return datetime.fromisoformat(timestamp).timestamp() - kube_actors.cluster.EPOCH_S


async def eviction(cluster: Cluster, *, read: bool = False) -> list[float]:
    await cluster.client.apply(POD)
    cluster.faults.kill("node/node-1")
    await anyio.sleep(20)
    if read:
        await cluster.client.list("leases", "kube-node-lease")
    await cluster.wait_for("node/node-1", "Ready=Unknown", timeout_s=100)
    unknown_s = anyio.current_time()
    await cluster.wait_for("pod/web", lambda pod: "deletionTimestamp" in pod["metadata"])
    # Two controllers race to taint the node, and the order of tasks may cost eviction its turn.
    return [unknown_s, (anyio.current_time() - unknown_s) % EVICTION_INTERVAL_S]


async def failover(cluster: Cluster, part: str = "controllers") -> list[float]:
    leading = next(name for name in cluster.system.ports if name.startswith("controller/node-life"))
    cluster.faults.kill(f"{part}/{leading[-1]}")
    await anyio.sleep(30)
    spec = (await cluster.client.get("leases", *LEADER))["spec"]
    assert spec["leaseTransitions"] == 1
    return [seconds(spec["acquireTime"])]


async def failover_with_a_node_down(cluster: Cluster) -> list[float]:
    cluster.faults.kill("node/node-1")
    before = await cluster.store.current_revision()
    await anyio.sleep(25)
    writes = await cluster.store.current_revision() - before
    assert (writes < 10) == cluster.config.timings.lazy_leases
    return await failover(cluster)


async def reading(cluster: Cluster) -> list[float]:
    times = []
    for lease in (LEADER, ("node-1", "kube-node-lease"), LEADER):
        times.append(seconds((await cluster.client.get("leases", *lease))["spec"]["renewTime"]))
        await anyio.sleep(3)
    return times


async def after_idling(
    story: Any, idle_s: float, lazy: bool, controllers: list[str], masters: int
) -> tuple[int, list[float]]:
    timings = Timings(lazy_leases=lazy, default_toleration_s=10, store_tick_s=0.5)
    async with Cluster(masters, 2, timings=timings, controllers=controllers) as cluster:
        before = await cluster.store.current_revision()
        await anyio.sleep(idle_s)
        return await cluster.store.current_revision() - before, await story(cluster)


STORIES = {
    "eviction": eviction,
    "eviction-read": partial(eviction, read=True),
    "failover": failover,
    "master": partial(failover, part="master"),
    "reading": reading,
    "node-down": failover_with_a_node_down,
}


@pytest.mark.system
@pytest.mark.parametrize(("seed", "story"), list(enumerate([*STORIES, *STORIES])))
def test_times_are_the_same_with_far_fewer_writes(story: str, seed: int) -> None:
    """The first seeds show that the controllers which take no part leave the Leases alone."""
    is_repeated, needs_standby = seed >= len(STORIES), story in ("failover", "master", "node-down")
    masters = 1 if is_repeated and not needs_standby else 3
    assert_same_times(STORIES[story], seed, [] if seed < 3 else only(*EVICTION), masters)


@pytest.mark.soak
@pytest.mark.parametrize("story", STORIES)
def test_times_are_the_same_with_new_seeds(story: str, first_seed: int) -> None:
    for seed in range(first_seed, first_seed + 5):
        assert_same_times(STORIES[story], seed, [])


def assert_same_times(story: Any, seed: int, controllers: list[str], masters: int = 3) -> None:
    idle_s = 71.3 + seed % 5 * 1.7 + seed % 2 * 0.6
    run = partial(kube_actors.run, virtual_time=True, seed=seed)
    eager, lazy = (
        run(after_idling, story, idle_s, lazy, controllers, masters) for lazy in (False, True)
    )
    assert lazy[1] == pytest.approx(eager[1], abs=0.001)
    assert lazy[0] < eager[0] / 3


@pytest.mark.parametrize(
    ("request_", "expected"),
    [
        (("watch", "coordination.k8s.io", "leases", "", ""), True),
        (("delete", "coordination.k8s.io", "leases", "kube-system", "kube-scheduler"), True),
        (("update", "coordination.k8s.io", "leases", "kube-system", "my-operator"), False),
        (("list", "coordination.k8s.io", "leases", "default", ""), False),
        (("list", "", "componentstatuses", "", ""), True),
        (("create", "admissionregistration.k8s.io", "validatingadmissionpolicies", "", ""), True),
        (("delete", "rbac.authorization.k8s.io", "clusterroles", "", "system:node"), True),
        (("patch", "rbac.authorization.k8s.io", "clusterroles", "", "system:coredns"), False),
        (("create", "", "pods", "default", ""), False),
    ],
)
def test_which_requests_could_tell(request_: tuple[str, ...], expected: bool) -> None:
    assert could_tell(*request_) is expected


@pytest.mark.anyio
@pytest.mark.parametrize(("resource", "sees_renewals"), [("*", True), ("storageclasses", False)])
async def test_only_admission_for_leases_makes_renewals_written(
    resource: str, sees_renewals: bool
) -> None:
    admission = [Mutating(resource, lambda obj, request: None)]
    timings = Timings(lazy_leases=True)
    async with Cluster(1, 1, runtime="simulated", timings=timings, admission=admission) as cluster:
        await anyio.sleep(5)
        before = await cluster.store.current_revision()
        await anyio.sleep(30)
        assert (await cluster.store.current_revision() - before > 10) == sees_renewals
