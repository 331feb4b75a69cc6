"""Where a pod's volumes let it be, and which volumes its claims get."""

from typing import Any

import pytest

from kube_actors.api.selectors import LabelSelector
from kube_actors.api.storage import project_claim, project_class, project_volume
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.cache.storage import project_capacity, project_limits
from kube_actors.scheduler.plugins.volumes import choose_volumes
from tests.scheduler.test_cycle import cluster, node, placed_on, pod, refusal

ZONE = "topology.kubernetes.io/zone"
HOSTNAME = "kubernetes.io/hostname"


def mounting(name: str, *claims: str, **spec: Any) -> Any:
    volumes = [{"name": c, "persistentVolumeClaim": {"claimName": c}} for c in claims]
    return pod(name, volumes=volumes, **spec)


def add_claim(snapshot: Snapshot, name: str, volume: str = "", **more: Any) -> None:
    metadata = {"name": name, "namespace": "default", "uid": name, **more.pop("metadata", {})}
    spec = {
        "volumeName": volume,
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}},
        **more,
    }
    status = {"phase": "Bound" if volume else "Pending"}
    claim = project_claim({"metadata": metadata, "spec": spec, "status": status})
    snapshot.storage.claims["default", name] = claim
    snapshot.changed()


def add_volume(
    snapshot: Snapshot, name: str, on: str = "", size: str = "1Gi", labels: Any = None, **more: Any
) -> None:
    spec = {"capacity": {"storage": size}, "accessModes": ["ReadWriteOnce"], **more}
    if on:
        here = {"key": HOSTNAME, "operator": "In", "values": [on]}
        spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [{"matchExpressions": [here]}]}}
    volume = {"metadata": {"name": name, "labels": labels or {}}, "spec": spec}
    snapshot.storage.set_volume(name, project_volume(volume))
    snapshot.changed()


def add_class(snapshot: Snapshot, name: str, provisioner: str, **more: Any) -> None:
    found = {"metadata": {"name": name}, "provisioner": provisioner, **more}
    snapshot.storage.classes[name] = project_class(found)
    snapshot.changed()


def two_nodes() -> Snapshot:
    return cluster(node("n1", labels={ZONE: "a"}), node("n2", labels={ZONE: "b"}))


@pytest.mark.system
def test_a_pod_goes_where_its_volume_is() -> None:
    snapshot = two_nodes()
    add_volume(snapshot, "v", on="n2")
    add_claim(snapshot, "data", "v")
    assert placed_on(mounting("p", "data"), snapshot) == "n2"
    assert refusal(mounting("p", "data", nodeSelector={ZONE: "a"}), snapshot) == (
        "0/2 nodes are available: 1 node(s) didn't match Pod's node affinity/selector,"
        " 1 node(s) had volume node affinity conflict."
    )


def test_a_volume_of_a_zone_is_mounted_in_its_zone() -> None:
    snapshot = two_nodes()
    add_volume(snapshot, "v", labels={"failure-domain.beta.kubernetes.io/zone": "b__c"})
    add_claim(snapshot, "data", "v")
    assert placed_on(mounting("p", "data"), snapshot) == "n2"
    add_volume(snapshot, "v", labels={ZONE: "c"})
    assert "2 node(s) had no available volume zone" in refusal(mounting("p", "data"), snapshot)


@pytest.mark.parametrize(
    ("claim", "message"),
    [
        (None, 'persistentvolumeclaim "data" not found'),
        ({}, "pod has unbound immediate PersistentVolumeClaims"),
        (
            {"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}},
            'persistentvolumeclaim "data" is being deleted',
        ),
    ],
)
def test_a_claim_that_cannot_be_mounted_anywhere_keeps_its_pod_from_every_node(
    claim: Any, message: str
) -> None:
    snapshot = two_nodes()
    if claim is not None:
        add_claim(snapshot, "data", **claim)
    said = refusal(mounting("p", "data"), snapshot)
    assert said == f"0/2 nodes are available: {message}."


def test_a_claim_that_waits_for_its_pod_gets_the_smallest_volume_that_is_large_enough() -> None:
    snapshot = two_nodes()
    add_class(
        snapshot, "local", "kubernetes.io/no-provisioner", volumeBindingMode="WaitForFirstConsumer"
    )
    for name, size in (("large", "9Gi"), ("right", "2Gi"), ("small", "1Mi")):
        add_volume(snapshot, name, on="n2", size=size, storageClassName="local")
    add_claim(snapshot, "data", storageClassName="local")
    wanted = mounting("p", "data")
    assert placed_on(wanted, snapshot) == "n2"
    chosen = choose_volumes(wanted, snapshot, snapshot.nodes["n2"])
    assert not isinstance(chosen, FilterFailure)
    assert [choice.volume for choice in chosen] == ["right"]
    snapshot.storage.assumed["right"] = ("default", "other")
    snapshot.storage.assumed["large"] = ("default", "other")
    snapshot.changed()
    said = refusal(wanted, snapshot)
    assert "2 node(s) didn't find available persistent volumes to bind" in said


def test_a_new_volume_is_made_where_its_class_can_make_one() -> None:
    snapshot = two_nodes()
    topology = {"matchLabelExpressions": [{"key": ZONE, "values": ["b"]}]}
    waits = "WaitForFirstConsumer"
    add_class(snapshot, "cloud", "c", volumeBindingMode=waits, allowedTopologies=[topology])
    add_claim(snapshot, "data", storageClassName="cloud")
    wanted = mounting("p", "data")
    assert placed_on(wanted, snapshot) == "n2"
    chosen = choose_volumes(wanted, snapshot, snapshot.nodes["n2"])
    assert not isinstance(chosen, FilterFailure)
    assert [choice.volume for choice in chosen] == [""]


def test_a_node_attaches_no_more_volumes_than_its_driver_can() -> None:
    snapshot = cluster(node("n1"))
    limits = {"name": "d", "allocatable": {"count": 1}}
    name, counts = project_limits({"metadata": {"name": "n1"}, "spec": {"drivers": [limits]}})
    snapshot.storage.limits[name] = counts
    for each in ("one", "two"):
        add_volume(snapshot, each, csi={"driver": "d", "volumeHandle": each})
        add_claim(snapshot, each, each)
    first = mounting("p1", "one", on="n1")
    assert placed_on(mounting("p1", "one"), snapshot) == "n1"
    snapshot.set_pod(first)
    assert placed_on(mounting("p2", "one"), snapshot) == "n1"
    assert "1 node(s) exceed max volume count" in refusal(mounting("p3", "two"), snapshot)


def test_a_claim_for_one_pod_is_mounted_by_one_pod_in_the_whole_cluster() -> None:
    snapshot = two_nodes()
    add_volume(snapshot, "v")
    add_claim(snapshot, "data", "v", accessModes=["ReadWriteOncePod"])
    snapshot.set_pod(mounting("p1", "data", on="n1"))
    assert "2 node has pod using PersistentVolumeClaim" in refusal(mounting("p2", "data"), snapshot)
    snapshot.remove_pod("uid-p1")
    assert placed_on(mounting("p2", "data"), snapshot)


def test_a_disk_is_written_by_one_pod_of_a_node_and_read_by_many() -> None:
    def with_disk(name: str, read_only: bool, **more: Any) -> Any:
        disk = {"pdName": "disk", "readOnly": read_only}
        return pod(name, volumes=[{"name": "v", "gcePersistentDisk": disk}], **more)

    snapshot = cluster(node("n1"), pods=(with_disk("reader", True, on="n1"),))
    assert placed_on(with_disk("p", True), snapshot) == "n1"
    assert "1 node(s) had no available disk" in refusal(with_disk("p", False), snapshot)


def test_a_node_is_compared_with_its_own_capacities_only(monkeypatch: pytest.MonkeyPatch) -> None:
    def room(name: str, size: str, **topology: Any) -> Any:
        said = {"storageClassName": "c", "capacity": size, "nodeTopology": topology or None}
        return project_capacity({"metadata": {"namespace": "d", "name": name}, **said})

    names = [f"n{number}" for number in range(50)]
    snapshot = cluster(*(node(name, labels={ZONE: "a"}) for name in names))
    storage = snapshot.storage
    add_class(snapshot, "c", "driver", volumeBindingMode="WaitForFirstConsumer")
    add_claim(snapshot, "data", storageClassName="c")
    storage.capacity_drivers.add("driver")
    claim = storage.claims["default", "data"]
    own = [room(name, "1Gi", matchLabels={ZONE: "a", HOSTNAME: name}) for name in names]
    for each in own:
        storage.set_capacity(None, each)
    compared, matches = [], LabelSelector.matches
    monkeypatch.setattr(LabelSelector, "matches", lambda *a: compared.append(a) or matches(*a))

    def roomy() -> list[str]:
        return [
            name for name in names if storage.has_capacity(claim, snapshot.nodes[name].info.labels)
        ]

    assert roomy() == names
    assert len(compared) == len(names)
    for each in own:
        storage.set_capacity(each, None)
    two = [{"key": HOSTNAME, "operator": "In", "values": ["n1", "n2"]}]
    storage.set_capacity(None, room("two", "1Gi", matchExpressions=two))
    storage.set_capacity(None, room("small", "1Mi", matchLabels={ZONE: "a"}))
    storage.set_capacity(None, room("nowhere", "1Gi"))
    assert roomy() == ["n1", "n2"]
