"""StatefulSets: order, stable names, claims, partitions."""

import pytest

from kube_actors.controllers.workloads.statefulset.statefulset import STATEFULSET
from tests.controllers.objects import template
from tests.controllers.world import World


def statefulset(**spec):
    return {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {"name": "db", "namespace": "default"},
        "spec": {
            "replicas": 3,
            "serviceName": "db",
            "selector": {"matchLabels": {"app": "db"}},
            "template": template("db", "v1"),
            **spec,
        },
    }


def names(world):
    return [one["metadata"]["name"] for one in world.all("pods")]


def images(world):
    return [one["spec"]["containers"][0]["image"] for one in world.all("pods")]


def settle(world, rounds=20):
    for _ in range(rounds):
        before = world.revision
        world.settle(STATEFULSET)
        world.run()
        world.finish()
        if world.revision == before:
            return
    raise AssertionError("does not come to rest")


def test_pods_come_one_after_the_other_and_go_in_the_opposite_order():
    world = World(statefulset())
    world.settle(STATEFULSET)
    assert names(world) == ["db-0"]
    world.run()
    world.settle(STATEFULSET)
    assert names(world) == ["db-0", "db-1"]
    settle(world)
    assert names(world) == ["db-0", "db-1", "db-2"]
    world.edit("sts", "db", {"spec": {"replicas": 1}})
    world.settle(STATEFULSET)
    going = [
        one["metadata"]["name"]
        for one in world.all("pods")
        if "deletionTimestamp" in one["metadata"]
    ]
    assert going == ["db-2"]
    settle(world)
    assert names(world) == ["db-0"]


def test_in_parallel_nobody_waits():
    world = World(statefulset(podManagementPolicy="Parallel"))
    world.settle(STATEFULSET)
    assert names(world) == ["db-0", "db-1", "db-2"]


def test_a_pod_has_its_name_its_index_its_host_and_its_claims():
    claim = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"]}}
    world = World(statefulset(volumeClaimTemplates=[claim]))
    world.settle(STATEFULSET)
    (pod,) = world.all("pods")
    labels = pod["metadata"]["labels"]
    assert labels["statefulset.kubernetes.io/pod-name"] == "db-0"
    assert labels["apps.kubernetes.io/pod-index"] == "0"
    assert (pod["spec"]["hostname"], pod["spec"]["subdomain"]) == ("db-0", "db")
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data-db-0"}}
    assert pod["spec"]["volumes"] == [volume]
    assert world.get("pvc", "data-db-0")["metadata"]["labels"] == {"app": "db"}


def test_a_deleted_pod_comes_back_under_its_name_when_it_is_gone():
    world = World(statefulset())
    settle(world)
    uid = world.get("Pod", "db-1")["metadata"]["uid"]
    world.delete("Pod", "db-1")
    world.settle(STATEFULSET)
    assert world.get("Pod", "db-1")["metadata"]["uid"] == uid
    world.finish()
    settle(world)
    assert world.get("Pod", "db-1")["metadata"]["uid"] != uid


def test_an_update_goes_from_the_top_and_tells_when_it_is_complete():
    world = World(statefulset())
    settle(world)
    world.edit("sts", "db", {"spec": {"template": template("db", "v2")}})
    world.settle(STATEFULSET)
    world.finish()
    world.settle(STATEFULSET)
    assert images(world) == ["v1", "v1", "v2"]
    settle(world)
    assert images(world) == ["v2", "v2", "v2"]
    status = world.get("sts", "db")["status"]
    hashes = {one["metadata"]["labels"]["controller-revision-hash"] for one in world.all("pods")}
    assert hashes == {status["updateRevision"]}
    assert status["currentRevision"] == status["updateRevision"]
    assert (status["updatedReplicas"], status["currentReplicas"]) == (3, 3)
    assert sorted(one["revision"] for one in world.all("controllerrevisions")) == [1, 2]


def test_below_the_partition_even_a_replaced_pod_keeps_the_old_template():
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"partition": 2}}
    world = World(statefulset(updateStrategy=strategy))
    settle(world)
    world.edit("sts", "db", {"spec": {"template": template("db", "v2")}})
    settle(world)
    assert images(world) == ["v1", "v1", "v2"]
    world.delete("Pod", "db-0")
    world.finish()
    settle(world)
    assert images(world) == ["v1", "v1", "v2"]


def test_a_template_asked_for_again_gets_the_next_number():
    world = World(statefulset(replicas=1))
    for image in ("v1", "v2", "v1"):
        world.edit("sts", "db", {"spec": {"template": template("db", image)}})
        settle(world)
    assert images(world) == ["v1"]
    assert sorted(one["revision"] for one in world.all("controllerrevisions")) == [2, 3]


def going(world, kind="pods"):
    return [
        one["metadata"]["name"] for one in world.all(kind) if "deletionTimestamp" in one["metadata"]
    ]


@pytest.mark.parametrize(
    ("policy", "most", "ill", "replaced"),
    [
        ("Parallel", 2, (), ["db-2", "db-3"]),
        ("OrderedReady", 2, (), ["db-2", "db-3"]),
        ("Parallel", "50%", (), ["db-2", "db-3"]),
        ("Parallel", 2, ("db-0",), ["db-0", "db-3"]),
        ("Parallel", 1, ("db-0",), ["db-0"]),
        ("OrderedReady", 2, ("db-0",), []),
        ("Parallel", None, ("db-0",), ["db-3"]),
        ("Parallel", None, ("db-0", "db-1", "db-2", "db-3"), ["db-3"]),
    ],
)
def test_an_update_makes_no_more_pods_unavailable_than_it_may(policy, most, ill, replaced):
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": most} if most else {}}
    world = World(statefulset(replicas=4, podManagementPolicy=policy, updateStrategy=strategy))
    settle(world)
    for name in ill:
        world.edit("Pod", name, {"status": {"conditions": []}})
    world.edit("sts", "db", {"spec": {"template": template("db", "v2")}})
    world.settle(STATEFULSET)
    assert going(world) == replaced


def test_ordinals_start_where_they_are_told_to():
    world = World(statefulset(replicas=2, ordinals={"start": 5}))
    settle(world)
    assert names(world) == ["db-5", "db-6"]
    world.edit("sts", "db", {"spec": {"ordinals": {"start": 6}}})
    settle(world)
    assert names(world) == ["db-6", "db-7"]


def test_scaling_down_halts_while_several_are_ill():
    world = World(statefulset())
    settle(world)
    for name in names(world):
        world.edit("Pod", name, {"status": {"conditions": []}})
    world.edit("sts", "db", {"spec": {"replicas": 0}})
    world.settle(STATEFULSET)
    assert going(world) == []
    ready = [{"type": "Ready", "status": "True"}]
    world.edit("Pod", "db-2", {"status": {"conditions": ready}})
    world.settle(STATEFULSET)
    assert going(world) == ["db-2"]


@pytest.mark.parametrize(
    ("deleted", "scaled", "of_0", "of_2"),
    [
        ("Retain", "Retain", [], []),
        ("Delete", "Retain", ["StatefulSet"], ["StatefulSet"]),
        ("Retain", "Delete", [], ["Pod"]),
        ("Delete", "Delete", ["StatefulSet"], ["Pod"]),
    ],
)
def test_claims_go_with_whom_the_policy_says(deleted, scaled, of_0, of_2):
    policy = {"whenDeleted": deleted, "whenScaled": scaled}
    claim = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"]}}
    more = {"volumeClaimTemplates": [claim], "persistentVolumeClaimRetentionPolicy": policy}
    world = World(statefulset(**more))
    settle(world)
    world.edit("sts", "db", {"spec": {"replicas": 2}})
    world.settle(STATEFULSET)
    found = [
        [owner["kind"] for owner in one["metadata"].get("ownerReferences", [])]
        for one in world.all("pvc")
    ]
    assert (found[0], found[2]) == (of_0, of_2)
    settle(world)
    world.edit("sts", "db", {"spec": {"replicas": 3}})
    settle(world)
    # The claim of the pod that went is the collector's now: the next pod waits for a new one.
    assert ("db-2" in names(world)) == (scaled == "Retain")
    world.delete("pvc", "data-db-2")
    settle(world)
    assert "db-2" in names(world)


def world_with_claim_owners(owners, **policy):
    """Return a settled set whose last claim had ``owners`` when it got the retention policy."""
    claim = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"]}}
    world = World(statefulset(volumeClaimTemplates=[claim]))
    settle(world)
    world.edit("pvc", "data-db-2", {"metadata": {"ownerReferences": owners(world)}})
    world.edit("sts", "db", {"spec": {"persistentVolumeClaimRetentionPolicy": policy}})
    settle(world)
    return world


def claim_owners(world):
    return world.get("pvc", "data-db-2")["metadata"]["ownerReferences"]


OTHER = {"apiVersion": "v1", "kind": "ConfigMap", "name": "other", "uid": "other"}


@pytest.mark.parametrize("when", ["whenDeleted", "whenScaled"])
def test_a_claim_with_another_controller_is_left_to_it(when):
    owners = [{**OTHER, "controller": True}]
    world = world_with_claim_owners(lambda _: owners, **{when: "Delete"})
    world.edit("sts", "db", {"spec": {"replicas": 0}})
    settle(world)
    assert (names(world), claim_owners(world)) == ([], owners)


def test_another_owner_of_a_claim_stays_as_it_was_written():
    other, ours = claim_owners(world_with_claim_owners(lambda _: [OTHER], whenDeleted="Delete"))
    assert (other, ours["name"]) == (OTHER, "db")


def test_a_set_that_only_owns_a_claim_becomes_its_controller():
    def owners(world):
        uid = world.get("sts", "db")["metadata"]["uid"]
        return [{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": uid}]

    (owner,) = claim_owners(world_with_claim_owners(owners, whenDeleted="Delete"))
    assert owner.get("controller")


def test_a_pod_that_lost_the_label_of_its_name_gets_it_again():
    world = World(statefulset())
    settle(world)
    before = world.get("pods", "db-1")["metadata"]["labels"]
    world.edit(
        "Pod", "db-1", {"metadata": {"labels": {"statefulset.kubernetes.io/pod-name": None}}}
    )
    settle(world)
    assert world.get("pods", "db-1")["metadata"]["labels"] == before
