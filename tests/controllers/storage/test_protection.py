"""Claims and volumes that are deleted go when nobody uses them."""

from typing import Any

from kube_actors.controllers.storage.protection import PV_PROTECTION, PVC_PROTECTION
from tests.controllers.objects import pod
from tests.controllers.world import World

CLAIMS, VOLUMES = "pvc", "pv"


def claim(name: str, *finalizers: str) -> dict[str, Any]:
    metadata = {"name": name, "namespace": "default", "finalizers": list(finalizers)}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": {}}


def using(name: str, claimed: str, node: str) -> dict[str, Any]:
    made = pod(name, node=node)
    source = {"persistentVolumeClaim": {"claimName": claimed}}
    return {**made, "spec": {**made["spec"], "volumes": [{"name": "v", **source}]}}


def test_a_claim_stays_until_its_last_pod_is_gone():
    world = World(using("p", "c", "n"), using("q", "d", ""))
    for name in ("c", "d"):
        world.create(claim(name, "kubernetes.io/pvc-protection"))
        world.delete(CLAIMS, name)
    world.settle(PVC_PROTECTION)
    # No kubelet has seen the pod that uses the other, and none will start it now.
    assert [one["metadata"]["name"] for one in world.all(CLAIMS)] == ["c"]
    world.delete("pods", "p")
    world.finish()
    world.settle(PVC_PROTECTION)
    assert world.all(CLAIMS) == []


def test_a_volume_stays_while_a_claim_is_bound_to_it():
    volume = {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": "v"},
        "status": {"phase": "Bound"},
    }
    world = World(volume)
    world.settle(PV_PROTECTION)
    world.delete(VOLUMES, "v", "")
    world.settle(PV_PROTECTION)
    assert len(world.all(VOLUMES)) == 1
    world.edit(VOLUMES, "v", {"status": {"phase": "Released"}}, namespace="")
    world.settle(PV_PROTECTION)
    assert world.all(VOLUMES) == []
