"""Which claim gets which volume, and what becomes of volumes without one."""

from typing import Any

import pytest

from kube_actors.api.storage import LOCAL_PROVISIONER, SELECTED_NODE
from kube_actors.controllers.loop import Look, Round
from kube_actors.controllers.storage.binder import VOLUME_BINDER
from tests.controllers.world import World, WorldView

Object = dict[str, Any]


def volume(name: str, size: str = "1Gi", **spec: Any) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": name},
        "spec": {
            "capacity": {"storage": size},
            "accessModes": ["ReadWriteOnce", "ReadOnlyMany"],
            **spec,
        },
        "status": {"phase": "Pending"},
    }


def claim(name: str, size: str = "1Gi", **spec: Any) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": size}},
            **spec,
        },
        "status": {"phase": "Pending"},
    }


def storage_class(provisioner: str, **more: Any) -> Object:
    kind = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass"}
    return {**kind, "metadata": {"name": "c"}, "provisioner": provisioner, **more}


def settle(world: World) -> None:
    for _ in range(12):
        if not world.step(VOLUME_BINDER):
            return
    raise AssertionError("it never comes to rest")


def phase(world: World, kind: str, name: str) -> str:
    namespace = "" if kind == "PersistentVolume" else "default"
    return str(world.get(kind, name, namespace)["status"]["phase"])


def test_a_claim_gets_the_smallest_volume_that_is_large_enough() -> None:
    world = World(
        volume("large", "9Gi"), volume("right", "2Gi"), volume("small"), claim("data", "2Gi")
    )
    settle(world)
    found = world.get("PersistentVolumeClaim", "data")
    assert found["spec"]["volumeName"] == "right"
    assert found["status"] == {
        "phase": "Bound",
        "accessModes": ["ReadWriteOnce", "ReadOnlyMany"],
        "capacity": {"storage": "2Gi"},
    }
    assert phase(world, "PersistentVolume", "right") == "Bound"
    assert phase(world, "PersistentVolume", "large") == "Available"


def test_two_claims_never_get_one_volume() -> None:
    world = World(volume("only"), claim("a"), claim("b"))
    settle(world)
    phases = sorted(phase(world, "PersistentVolumeClaim", name) for name in ("a", "b"))
    assert phases == ["Bound", "Pending"]
    assert any("no persistent volumes available for this claim" in e for e in world.events)


def test_a_volume_that_is_kept_for_a_claim_waits_for_it() -> None:
    reference = {"namespace": "default", "name": "data"}
    world = World(volume("kept", "5Gi", claimRef=reference), volume("free"), claim("other", "2Gi"))
    settle(world)
    assert phase(world, "PersistentVolumeClaim", "other") == "Pending"
    assert phase(world, "PersistentVolume", "kept") == "Available"
    world.create(claim("data"))
    settle(world)
    assert world.get("PersistentVolumeClaim", "data")["spec"]["volumeName"] == "kept"


def test_a_class_that_waits_has_nothing_bound_until_a_node_was_chosen() -> None:
    waits = storage_class(LOCAL_PROVISIONER, volumeBindingMode="WaitForFirstConsumer")
    world = World(waits, claim("data", storageClassName="c"))
    settle(world)
    assert world.all("PersistentVolume") == []
    chosen = {"metadata": {"annotations": {SELECTED_NODE: "n1"}}}
    world.edit("PersistentVolumeClaim", "data", chosen)
    settle(world)
    assert phase(world, "PersistentVolumeClaim", "data") == "Bound"
    (made,) = world.all("PersistentVolume")
    (term,) = made["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"]
    assert term["matchExpressions"][0]["values"] == ["n1"]


@pytest.mark.parametrize(
    ("more", "said"), [({}, "WaitForFirstConsumer"), ({"mountOptions": ["ro"]}, "mountOptions")]
)
def test_no_directory_is_made_without_a_node_or_with_options(more: Any, said: str) -> None:
    world = World(storage_class(LOCAL_PROVISIONER, **more), claim("data", storageClassName="c"))
    world.step(VOLUME_BINDER)
    assert world.all("PersistentVolume") == []
    assert "ProvisioningFailed" in world.events[0]
    assert said in world.events[0]


def test_a_volume_that_was_made_for_a_claim_goes_with_it_and_others_stay() -> None:
    world = World(
        storage_class(LOCAL_PROVISIONER), claim("made", storageClassName="c"), claim("given")
    )
    world.create(volume("mine"))
    world.edit("PersistentVolumeClaim", "made", {"metadata": {"annotations": {SELECTED_NODE: "n"}}})
    settle(world)
    assert {one["spec"]["capacity"]["storage"] for one in world.all("PersistentVolume")} == {"1Gi"}
    for name in ("made", "given"):
        world.delete("PersistentVolumeClaim", name)
    settle(world)
    (left,) = world.all("PersistentVolume")
    assert (left["metadata"]["name"], left["status"]["phase"]) == ("mine", "Released")


def test_a_view_that_is_behind_takes_no_volume_from_its_claim() -> None:
    world = World(storage_class(LOCAL_PROVISIONER), claim("data", storageClassName="c"))
    world.edit("PersistentVolumeClaim", "data", {"metadata": {"annotations": {SELECTED_NODE: "n"}}})
    settle(world)
    (made,) = world.all("PersistentVolume")
    name = made["metadata"]["name"]

    class Behind(WorldView):
        def get(self, kind: str, namespace: str, name: str) -> Any:
            return None if kind == "persistentvolumeclaims" else super().get(kind, namespace, name)

    state = VOLUME_BINDER.gather(Behind(world, VOLUME_BINDER), name)
    assert state is not None
    look = Look("PersistentVolumeClaim", "default", "data")
    assert VOLUME_BINDER.decide(state, Round(0.0, "")) == (look,)
    answers = {look: world.get("PersistentVolumeClaim", "data")}
    assert VOLUME_BINDER.decide(state, Round(0.0, "", answers=answers)) == ()


def test_a_claim_whose_volume_is_gone_is_lost() -> None:
    world = World(volume("v"), claim("data"))
    settle(world)
    world.delete("PersistentVolume", "v", "")
    settle(world)
    assert phase(world, "PersistentVolumeClaim", "data") == "Lost"
