"""How many pods a budget lets go."""

import pytest

from kube_actors import Cluster
from kube_actors.controllers.workloads.disruption import DISRUPTION
from tests.cluster.few_controllers import DEPLOYMENTS, only
from tests.controllers.objects import condition, deployment, owned_by, pod, replicaset
from tests.controllers.world import World, timestamp

BUDGETS = [
    # spec, ready of 4 → desired, allowed
    ({"minAvailable": 3}, 4, 3, 1),
    ({"minAvailable": 3}, 2, 3, 0),
    ({"maxUnavailable": 1}, 4, 3, 1),
    ({"maxUnavailable": "50%"}, 4, 2, 2),
    ({"minAvailable": "60%"}, 4, 3, 1),
    ({"maxUnavailable": 0}, 4, 4, 0),
]


def budget(**spec):
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"selector": {"matchLabels": {"app": "web"}}, **spec},
    }


def status(world):
    return world.get("pdb", "web")["status"]


@pytest.mark.parametrize(("spec", "ready", "desired", "allowed"), BUDGETS)
def test_healthy_pods_beyond_the_minimum_may_go(spec, ready, desired, allowed):
    world = World(replicaset(replicas=4))
    owner = [owned_by(world.get("rs", "web"))]
    for number in range(4):
        world.create(pod(f"p{number}", node="n", ready=number < ready, ownerReferences=owner))
    world.create(budget(**spec))
    world.settle(DISRUPTION)
    found = status(world)
    assert (found["desiredHealthy"], found["disruptionsAllowed"]) == (desired, allowed)
    assert (found["expectedPods"], found["currentHealthy"]) == (4, ready)


def test_a_percentage_counts_from_what_the_topmost_owner_wants():
    world = World(deployment(replicas=10))
    world.create(replicaset(replicas=4, ownerReferences=[owned_by(world.get("deploy", "web"))]))
    owner = [owned_by(world.get("rs", "web"))]
    for number in range(4):
        world.create(pod(f"p{number}", node="n", ready=True, ownerReferences=owner))
    world.create(budget(minAvailable="50%"))
    world.settle(DISRUPTION)
    assert (status(world)["expectedPods"], status(world)["desiredHealthy"]) == (10, 5)
    assert status(world)["disruptionsAllowed"] == 0


def test_pods_that_are_leaving_or_over_are_expected_and_not_healthy():
    world = World(*(pod(f"p{number}", node="n", ready=True) for number in range(4)))
    world.create(budget(minAvailable=1))
    world.delete("Pod", "p0")
    world.edit("Pod", "p1", {"status": {"phase": "Succeeded"}})
    world.settle(DISRUPTION)
    assert (status(world)["expectedPods"], status(world)["currentHealthy"]) == (4, 2)


def test_an_evicted_pod_counts_as_gone_until_it_is_clear_that_it_stays():
    world = World(*(pod(f"p{number}", node="n", ready=True) for number in range(4)))
    world.create(budget(minAvailable=3))
    world.settle(DISRUPTION)
    noted = {"p0": timestamp(world.now_s), "long-gone": timestamp(world.now_s)}
    world.edit("pdb", "web", {"status": {"disruptedPods": noted, "disruptionsAllowed": 0}})
    world.settle(DISRUPTION)
    assert list(status(world)["disruptedPods"]) == ["p0"]
    assert (status(world)["currentHealthy"], status(world)["disruptionsAllowed"]) == (3, 0)
    world.now_s += 120
    world.settle(DISRUPTION)
    assert "disruptedPods" not in status(world)
    assert (status(world)["currentHealthy"], status(world)["disruptionsAllowed"]) == (4, 1)


def test_pods_that_nobody_scales_are_not_counted_and_said_to_be_so():
    world = World(pod("alone", node="n", ready=True))
    world.create(budget(maxUnavailable=1))
    world.settle(DISRUPTION)
    assert (status(world)["expectedPods"], status(world)["disruptionsAllowed"]) == (0, 0)
    assert "UnmanagedPods" in world.events[0]
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": "j", "uid": "u", "controller": True}
    world.create(pod("odd", node="n", ready=True, ownerReferences=[owner]))
    world.settle(DISRUPTION)
    failed = condition(world.get("pdb", "web"), "DisruptionAllowed")
    assert failed["reason"] == "SyncFailed"
    assert failed["message"] == "jobs.batch does not implement the scale subresource"


@pytest.mark.anyio
async def test_custom_controllers_are_asked_for_their_scale():
    paths = {"specReplicasPath": ".spec.n", "statusReplicasPath": ".status.n"}
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema}
    definition = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "herds.example.com"},
        "spec": {
            "group": "example.com",
            "scope": "Namespaced",
            "names": {"kind": "Herd", "plural": "herds"},
            "versions": [{**version, "subresources": {"scale": paths}}],
        },
    }
    async with Cluster(
        1, 1, runtime="simulated", listen=None, controllers=only(*DEPLOYMENTS, "disruption")
    ) as cluster:
        await cluster.client.create(definition)
        await cluster.wait_for("crd/herds.example.com", "Established")
        for number in range(12):
            meta = {"name": f"h{number}", "namespace": "default"}
            kind = {"apiVersion": "example.com/v1", "kind": "Herd"}
            herd = await cluster.client.create({**kind, "metadata": meta, "spec": {"n": 2}})
            await cluster.client.create(pod(f"p{number}", ownerReferences=[owned_by(herd)]))
        await cluster.client.create(budget(maxUnavailable=13))
        await cluster.wait_for("pdb/web", "DisruptionAllowed")
        found = (await cluster.client.get("pdb", "web", "default"))["status"]
    assert (found["expectedPods"], found["desiredHealthy"]) == (24, 11)
