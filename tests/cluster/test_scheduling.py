"""What is configured for the scheduler, or published for it, decides where a cluster's pods go."""

from typing import Any

import anyio
import pytest

from kube_actors import Cluster, NodeSpec
from kube_actors.cli.status import render_pods
from kube_actors.scheduler import read_scheduler

pytestmark = pytest.mark.anyio
NODES = [NodeSpec(name=name, runtime="simulated", labels={"rack": name}) for name in "abc"]
PROFILES = b"""
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
profiles:
- schedulerName: default-scheduler
- schedulerName: meek
  plugins:
    multiPoint: {disabled: [{name: DefaultPreemption}]}
    preScore: {disabled: [{name: "*"}]}
    score: {disabled: [{name: "*"}]}
  pluginConfig:
  - name: NodeAffinity
    args:
      addedAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms: [{matchExpressions: [{key: rack, operator: In, values: [b, c]}]}]
"""
STORAGE = """
{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: d}, spec: {storageCapacity: true}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: c}, provisioner: d,
 volumeBindingMode: WaitForFirstConsumer}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
 spec: {storageClassName: c, accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}}
"""
ROOM = """
{apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: {name: %(rack)s},
 storageClassName: c, capacity: %(size)s, nodeTopology: {matchLabels: {rack: %(rack)s}}}
"""


def pod(name: str, racks: str = "abc", **spec: Any) -> dict[str, Any]:
    term = {"matchExpressions": [{"key": "rack", "operator": "In", "values": list(racks)}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    container = {"name": "c", "image": "i", "ports": [{"containerPort": 1, "hostPort": 1}]}
    spec |= {"containers": [container], "affinity": {"nodeAffinity": required}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


async def test_a_profile_adds_its_affinity_and_need_not_preempt() -> None:
    async with Cluster(1, NODES, listen=None, scheduler=read_scheduler(PROFILES)) as cluster:
        await cluster.client.create(pod("first", "ab", schedulerName="meek"))
        assert (await cluster.wait_for("pod/first", "Ready"))["spec"]["nodeName"] == "b"
        urgent = {"priorityClassName": "system-cluster-critical"}
        await cluster.client.create(pod("second", "ab", schedulerName="meek", **urgent))
        await anyio.sleep(60)
        head, why = render_pods(await cluster.client.list("pods", "default"))
        assert head == "1 of 2 pods are not ready"
        assert why.startswith("default/second: 0/3 nodes are available: 1 node(s) didn't have free")
        await cluster.client.create(pod("third", "b", **urgent))
        await cluster.wait_for("pod/first", "delete", timeout_s=120)


async def test_a_volume_is_asked_for_where_its_driver_says_that_there_is_room() -> None:
    async with Cluster(1, NODES, listen=None) as cluster:
        await cluster.client.apply(STORAGE)
        await cluster.client.apply(ROOM % {"rack": "a", "size": "1Gi"})
        mounted = [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]
        await cluster.client.create(pod("p", volumes=mounted))
        await anyio.sleep(5)
        (told,) = (await cluster.client.get("pods", "p", "default"))["status"]["conditions"]
        assert "3 node(s) did not have enough free storage" in told["message"]
        await cluster.client.apply(ROOM % {"rack": "c", "size": "2Gi"})
        await anyio.sleep(20)
        claim = await cluster.client.get("pvc", "data", "default")
        assert claim["metadata"]["annotations"]["volume.kubernetes.io/selected-node"] == "c"
