"""A network disk is on one node at a time, and leaves a lost node only by force."""

import anyio
import pytest
from attrs import evolve

from kube_actors import Cluster, Timings
from kube_actors.api.storage import SIMULATED_VOLUMES, network_disk, project_claim, project_class
from kube_actors.controllers.loop import Delete, Independent, Remember, RequeueAfter, Round
from kube_actors.controllers.storage.attachment import Attachable, Attachment, Host, reconcile
from kube_actors.controllers.storage.records import volume_record
from kube_actors.controllers.storage.simulated import Location, volume_source
from tests.cluster.few_controllers import VOLUMES, only
from tests.node.whole import events

ZONE = "topology.kubernetes.io/zone"
CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "cloud", "annotations": {SIMULATED_VOLUMES: "network"}},
    "provisioner": "kubernetes.io/aws-ebs",
}
CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "data", "namespace": "default"},
    "spec": {
        "storageClassName": "cloud",
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Gi"}},
    },
}
SOURCE = {"awsElasticBlockStore": {"volumeID": "1"}}
DISK = network_disk(SOURCE)
HEALTHY = Host("", "a", "uid", "1", True, False, (DISK.unique_name,))
LOST = evolve(HEALTHY, ready=False)


def detaches(*steps):
    """Reconcile a volume that no pod needs at each (time, host); say if the last one detaches."""
    metadata = {"name": "disk", "uid": "uid", "resourceVersion": "1"}
    volume = volume_record({"metadata": metadata, "spec": SOURCE}).volume
    attachment, memory = Attachment("", "csi", "uid", "1", "disk", "a", False), None
    for now_s, host in steps:
        state = Attachable(volume, DISK, (), [attachment], {"a": host} if host else {})
        effects = reconcile(state, Round(now_s, "", memory=memory))
        memory = next((each.value for each in effects if isinstance(each, Remember)), memory)
    effects = [e.branches[0][0] if isinstance(e, Independent) else e for e in effects]
    waits_s = [each.delay_s for each in effects if isinstance(each, RequeueAfter)]
    return any(isinstance(each, Delete) for each in effects), waits_s


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ([(0, evolve(HEALTHY, in_use=()))], (True, [])),
        ([(0, HEALTHY), (999, HEALTHY)], (False, [])),
        ([(0, HEALTHY), (359, LOST)], (False, [1])),
        ([(0, HEALTHY), (360, LOST)], (True, [])),
        ([(0, evolve(LOST, out_of_service=True))], (True, [])),
        ([(0, LOST), (300, None)], (False, [60])),
        ([(0, LOST), (360, None)], (True, [])),
    ],
)
def test_a_mounted_volume_is_detached_only_by_force(steps, expected):
    assert detaches(*steps) == expected


def source(kind, *, zones=None, **claim):
    nodes = [Location("", name, name, "1", {ZONE: name.upper()}) for name in "ab"]
    topologies = zones and [{"matchLabelExpressions": [{"key": ZONE, "values": zones}]}]
    storage_class = project_class(CLASS | {"allowedTopologies": topologies})
    spec = volume_source(kind, evolve(project_claim(CLAIM), **claim), storage_class, nodes)
    terms = spec.pop("nodeAffinity", {"required": {"nodeSelectorTerms": []}})["required"]
    return *spec, *(t["matchExpressions"][0]["values"][0] for t in terms["nodeSelectorTerms"])


def test_each_kind_of_simulated_volume_has_its_source_and_place():
    assert source("network", selected_node="a") == ("csi",)
    assert source("zonal", selected_node="a") == source("zonal", zones=["A"]) == ("csi", "A")
    assert source("zonal", zones=["B"]) == ("csi", "B")
    assert source("local", selected_node="b") == ("hostPath", "b")
    assert source("shared", modes=("ReadWriteMany",)) == ("nfs",)
    with pytest.raises(ValueError, match="cannot be ReadWriteMany"):
        source("zonal", modes=("ReadWriteMany",))
    with pytest.raises(ValueError, match="allowedTopologies"):
        source("zonal", zones=["C"])
    with pytest.raises(ValueError, match="'ssd': expected one of network, "):
        source("ssd")


def pod(name, node):
    container = {"name": "main", "image": "db", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": "data"}}
    spec = {"nodeName": node, "containers": [container], "volumes": [volume]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


@pytest.mark.anyio
async def test_a_pod_waits_for_its_disk_until_the_other_node_lets_go_or_is_lost(monkeypatch):
    monkeypatch.setattr("kube_actors.controllers.storage.attachment.FORCE_DETACH_S", 20)
    timings = Timings(node_grace_s=15, store_tick_s=0.5)
    async with Cluster(
        1, 2, runtime="simulated", listen=None, controllers=only(*VOLUMES), timings=timings
    ) as cluster:
        client = cluster.client
        await client.apply([CLASS, CLAIM])
        await cluster.wait_for("pvc/data", "jsonpath={.status.phase}=Bound")
        await client.create(pod("a", "node-1"))
        await cluster.wait_for("pod/a", "Ready", timeout_s=2)
        await client.create(pod("b", "node-2"))
        cluster.faults.crash("kubelet/node-1")
        await anyio.sleep(4)
        assert (await client.get("pods", "b"))["status"]["phase"] == "Pending"
        assert "Multi-Attach" in (await events(cluster, "FailedAttachVolume"))[0]
        assert (await client.get("nodes", "node-1"))["status"]["volumesInUse"]
        await client.delete("pods", "a")
        await cluster.wait_for("pod/b", "Ready", timeout_s=7)
        await anyio.sleep(1)

        cluster.faults.kill("node/node-2")
        await client.delete("pods", "b", grace_period_s=0)
        began_s = anyio.current_time()
        await client.create(pod("c", "node-1"))
        await cluster.wait_for("pod/c", "Ready", timeout_s=40)
        assert 20 <= anyio.current_time() - began_s <= 27
