"""What is configured for the scheduler, or published for it, decides where a cluster's pods go."""

from typing import Any

import anyio
import pytest

from kube_actors import Cluster, InvalidConfig, NodeSpec
from kube_actors.cli.status import render_pods
from kube_actors.scheduler import read_scheduler
from tests.cluster.few_controllers import VOLUMES, only
from tests.node import whole
from tests.scheduler.test_configuration import BY_RACK, HEAD, configured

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
    async with Cluster(
        1, NODES, listen=None, scheduler=read_scheduler(PROFILES), controllers=only(*VOLUMES)
    ) as cluster:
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
    async with Cluster(1, NODES, listen=None, controllers=only(*VOLUMES)) as cluster:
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


def told(text: bytes, masters: int = 1) -> Cluster:
    return Cluster(
        masters,
        NODES,
        listen=None,
        scheduler=read_scheduler(HEAD + text),
        controllers=only(*VOLUMES),
    )


async def why_not(cluster: Cluster, name: str) -> str:
    found = await cluster.wait_for(f"pod/{name}", "PodScheduled=False")
    return str(whole.condition(found, "PodScheduled")["message"])


async def test_hard_default_constraints_hold_among_the_pods_of_a_service() -> None:
    def member(name: str, **spec: Any) -> dict[str, Any]:
        made = whole.pod(name, **spec)
        made["metadata"]["labels"] = {"app": "web"}
        return made

    args = f"defaultingType: List, defaultConstraints: [{BY_RACK}]"
    service = """{apiVersion: v1, kind: Service, metadata: {name: web},
        spec: {selector: {app: web}, ports: [{port: 80}]}}"""
    async with told(configured("PodTopologySpread", args)) as cluster:
        await cluster.client.apply(service)
        for rack in "bc":
            await cluster.client.patch("nodes", rack, {"spec": {"unschedulable": True}})
        for made in (member("first"), whole.pod("stranger")):
            await whole.run(cluster, made)
        await cluster.client.create(member("second"))
        assert "1 node(s) didn't match pod topology spread" in await why_not(cluster, "second")
        await cluster.client.delete("pods", "first", "default", grace_period_s=0)
        await cluster.wait_for("pod/second", "Ready", timeout_s=15)
        await cluster.client.create(member("third"))
        await why_not(cluster, "third")
        await cluster.client.delete("services", "web", "default")
        await cluster.wait_for("pod/third", "Ready", timeout_s=15)


async def test_nodes_need_not_have_the_extended_resources_that_are_ignored() -> None:
    args = "ignoredResources: [a.io/x, cpu], ignoredResourceGroups: [b.io]"
    async with told(configured("NodeResourcesFit", args)) as cluster:
        for name, more in (("fits", {}), ("waits", {"a.io/y": "1", "cpu": "999"})):
            limits = {"a.io/x": "1", "b.io/z": "1", **more}
            await cluster.client.create(
                whole.pod(name, whole.container(resources={"limits": limits}))
            )
        await cluster.wait_for("pod/fits", "Ready")
        said = await why_not(cluster, "waits")
        assert "available: 3 Insufficient a.io/y, 3 Insufficient cpu." in said


async def test_the_lease_and_the_rate_of_requests_are_the_files() -> None:
    text = b"leaderElection: {resourceName: mine, leaseDuration: 1m}\n"
    async with told(text + b"clientConnection: {qps: 1, burst: 2}") as cluster:
        await whole.run(cluster, whole.pod("first"))
        lease = await cluster.client.get("leases", "mine", "kube-system")
        assert lease["spec"]["leaseDurationSeconds"] == 60
        await anyio.sleep(5)
        for name in "abcdefgh":
            await cluster.client.create(whole.pod(name))
        await anyio.sleep(3.5)
        pods = (await cluster.client.list("pods", "default"))["items"]
        assert sum("nodeName" in each["spec"] for each in pods) == 1 + 2 + 3


async def test_the_scheduler_of_an_only_master_needs_no_election() -> None:
    text = b"leaderElection: {leaderElect: false}"
    with pytest.raises(InvalidConfig, match="requires a single master"):
        told(text, masters=3)
    async with told(text) as cluster:
        await whole.run(cluster, whole.pod("a"))
        assert "kube-scheduler" not in str(await cluster.client.list("leases", "kube-system"))


async def test_a_pod_whose_binding_is_denied_is_told_so() -> None:
    policy = """
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: p},
 spec: {validations: [{expression: "false", message: not today}], matchConstraints: {resourceRules:
  [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods/binding]}]}}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding,
 metadata: {name: p}, spec: {policyName: p, validationActions: [Deny]}}
"""
    async with told(b"") as cluster:
        await cluster.client.apply(policy)
        await cluster.client.create(whole.pod("a"))
        said = await why_not(cluster, "a")
        assert said.startswith('running Bind plugin "DefaultBinder": ')
        assert said.endswith("not today")


@pytest.mark.system
@pytest.mark.parametrize(
    "text",
    [
        b"leaderElection: {resourceName: mine}",
        b"profiles: [{schedulerName: mine}]",
        b"leaderElection: {leaderElect: false}",
    ],
)
async def test_the_schedulers_status_is_known_however_it_is_elected(text: bytes) -> None:
    async with told(text) as cluster:

        async def health() -> str:
            await anyio.sleep(20)
            found = await cluster.client.get("componentstatuses", "scheduler")
            return str(found["conditions"][0]["status"])

        assert await health() == "True"
        cluster.faults.pause("scheduler/1")
        assert await health() == "False"
