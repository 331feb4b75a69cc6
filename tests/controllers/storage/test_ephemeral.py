"""Claims that live as long as their pod."""

from typing import Any

from kube_actors.controllers.storage.ephemeral import EPHEMERAL_VOLUMES
from tests.controllers.world import World


def pod(name: str) -> dict[str, Any]:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    template = {"metadata": {"labels": {"a": "b"}}, "spec": spec}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"volumes": [{"name": "tmp", "ephemeral": {"volumeClaimTemplate": template}}]},
    }


def test_a_pods_ephemeral_volume_has_a_claim_of_its_own() -> None:
    world = World(pod("p"))
    world.step(EPHEMERAL_VOLUMES)
    claim = world.get("PersistentVolumeClaim", "p-tmp")
    (owner,) = claim["metadata"]["ownerReferences"]
    assert owner["uid"] == world.get("Pod", "p")["metadata"]["uid"]
    assert claim["metadata"]["labels"] == {"a": "b"}
    assert not world.step(EPHEMERAL_VOLUMES)


def test_a_claim_that_is_not_the_pods_own_is_left_alone() -> None:
    meta = {"name": "p-tmp", "namespace": "default"}
    theirs = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": meta, "spec": {}}
    world = World(theirs, pod("p"))
    assert not world.step(EPHEMERAL_VOLUMES)
    assert any("was not created for pod default/p" in event for event in world.events)
