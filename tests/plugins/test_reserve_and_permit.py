"""An assumed pod keeps its room while it waits for Permit plugins and for its volumes."""

import runpy
from pathlib import Path

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.plugins import SchedulerPlugin, Validating
from kube_actors.scheduler import read_scheduler
from tests.cluster.few_controllers import VOLUMES, only

pytestmark = pytest.mark.anyio

GANG = Path(__file__).parents[2] / "examples" / "gang_scheduler.py"
ONE_PER_NODE = [{"name": "c", "image": "app", "ports": [{"containerPort": 80, "hostPort": 80}]}]


def cluster_with(*plugins, nodes=1, **options):
    return Cluster(
        1,
        nodes,
        runtime="simulated",
        listen=None,
        dns=False,
        scheduler_plugins=plugins,
        controllers=only(*VOLUMES),
        **options,
    )


def pod(name, labels=None, **spec):
    metadata = {"name": name, "labels": labels or {}}
    spec = {"containers": [{"name": "c", "image": "app"}], **spec}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def claim(name):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name},
        "spec": spec,
    }


def mounting(name):
    return [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]


async def bound(client, after_s=0.5):
    await anyio.sleep(after_s)
    pods = await client.items("pods", field_selector="spec.nodeName!=")
    return {found["metadata"]["name"]: found["spec"]["nodeName"] for found in pods}


def recording(name, calls, **functions):
    recorders = {
        "reserve": lambda pod, node: calls.append(f"+{name}"),
        "unreserve": lambda pod, node: calls.append(f"-{name}"),
    }
    return SchedulerPlugin(name, **(recorders | functions))


async def hold(pod, node):
    if pod["metadata"]["name"] == "held":
        await anyio.sleep_forever()


@pytest.mark.system
async def test_a_gang_with_more_pods_than_binders_is_bound_together_after_a_timeout():
    members = [pod(f"p{index}", {"gang": "g", "gang-size": "66"}) for index in range(66)]
    async with cluster_with(runpy.run_path(str(GANG))["gang"]) as cluster:
        await cluster.client.apply([*members[1:], pod("single")])
        assert list(await bound(cluster.client)) == ["single"]
        assert list(await bound(cluster.client, 35)) == ["single"]
        await cluster.client.apply(members[0])
        assert len(await bound(cluster.client)) == 67


@pytest.mark.parametrize(
    ("functions", "message"),
    [
        ({"reserve": lambda *_: "no licence"}, '"B" reserve plugin: no licence'),
        pytest.param(
            {"reserve": lambda *_: 1 / 0},
            '"B" reserve plugin: ZeroDivisionError',
            marks=pytest.mark.system,
        ),
        ({"permit": lambda *_: "not today"}, '"B" permit plugin: not today'),
        pytest.param(
            {"permit": lambda *_: False}, '"B" permit plugin: TypeError', marks=pytest.mark.system
        ),
        ({"permit": hold, "permit_timeout_s": 0.1}, "timed out after 0.1s"),
        pytest.param({}, "no bindings", marks=pytest.mark.system),
    ],
)
async def test_a_pod_that_is_not_bound_is_unreserved_in_reverse_and_retried(functions, message):
    calls = []
    plugins = recording("A", calls), recording("B", calls, **functions)
    admission = [Validating("pods/binding", lambda *_: "no bindings")]
    async with cluster_with(*plugins, admission=admission) as cluster:
        await anyio.sleep(3)
        await cluster.client.apply(pod("held", containers=ONE_PER_NODE))
        assert await bound(cluster.client, 2) == {}
        assert [call for call in calls if call != "+B"] == ["+A", "-B", "-A"] * 2
        status = (await cluster.client.get("pods", "held"))["status"]
        assert message in status["conditions"][0]["message"]


@pytest.mark.parametrize(
    "end",
    [
        "deleted",
        pytest.param("preempted", marks=pytest.mark.system),
        pytest.param("stopped", marks=pytest.mark.system),
    ],
)
async def test_a_waiting_pod_holds_its_room_until_it_is_unreserved(end):
    calls = []
    async with cluster_with(recording("A", calls, permit=hold)) as cluster:
        client = cluster.client
        await client.apply([pod(name, containers=ONE_PER_NODE) for name in ("held", "next")])
        assert (await bound(client, 5), calls) == ({}, ["+A"])
        if end == "deleted":
            await client.delete("pods", "held")
            assert list(await bound(client, 5)) == ["next"]
        elif end == "preempted":
            critical = "system-cluster-critical"
            await client.apply(pod("urgent", containers=ONE_PER_NODE, priorityClassName=critical))
            assert list(await bound(client, 5)) == ["urgent"]
            assert len(await client.items("pods")) == 3
    assert calls.count("-A") == 1


def test_a_profile_enables_reserve_and_permit_separately():
    text = b"""
    apiVersion: kubescheduler.config.k8s.io/v1
    kind: KubeSchedulerConfiguration
    profiles:
    - {schedulerName: a, plugins: {reserve: {enabled: [{name: A}]}}}
    - {schedulerName: b, plugins: {permit: {enabled: [{name: A}]}}}
    """
    profiles = read_scheduler(text, [recording("A", [], permit=hold)]).profiles
    plugins = [profile.custom[0] for profile in profiles]
    enabled = [(bool(own.reserve), bool(own.unreserve), bool(own.permit)) for own in plugins]
    assert enabled == [(True, True, False), (False, False, True)]


async def test_an_absent_resource_is_zero():
    seen = []

    def record(pod, node):
        seen.append((node.requested["cpu"], node.allocatable["a.io/gpu"], node.requested["pods"]))

    async with cluster_with(SchedulerPlugin("A", filter=record)) as cluster:
        await cluster.client.apply([pod("a"), pod("b")])
        await anyio.sleep(5)
    assert seen == [(0, 0, 0), (0, 0, 1)]


@pytest.mark.parametrize(
    ("claims", "nodes_used"), [("abcde", 5), pytest.param("aaaaa", 1, marks=pytest.mark.system)]
)
async def test_pods_that_wait_for_volumes_spread_unless_they_share_a_claim(claims, nodes_used):
    async with cluster_with(nodes=5, seed=1) as cluster:
        client = cluster.client
        await client.apply([claim(name) for name in claims])
        await anyio.sleep(3)
        async with anyio.create_task_group() as tasks:
            for index, name in enumerate(claims):
                tasks.start_soon(client.create, pod(f"p{index}", volumes=mounting(name)))
        nodes = await bound(client, 5)
        assert (len(nodes), len(set(nodes.values()))) == (5, nodes_used)
        assert await client.items("events", field_selector="reason=FailedScheduling") == []


async def test_no_volume_is_provisioned_before_the_pod_is_permitted():
    async with cluster_with(SchedulerPlugin("A", permit=hold)) as cluster:
        await cluster.client.apply([claim("a"), pod("held", volumes=mounting("a"))])
        await anyio.sleep(5)
        assert await cluster.client.items("persistentvolumes") == []


async def test_a_pod_is_scheduled_again_when_the_provisioner_rejects_its_node():
    annotation = "volume.kubernetes.io/selected-node"
    storage_class = """{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: mine},
        provisioner: example.com/mine, volumeBindingMode: WaitForFirstConsumer}"""
    wanted = claim("a")
    wanted["spec"]["storageClassName"] = "mine"
    async with cluster_with(nodes=2) as cluster:
        client, selected = cluster.client, []
        await client.apply([storage_class, wanted, pod("p", volumes=mounting("a"))])
        for _ in range(2):
            assert await bound(client, 4) == {}
            selected.append((await client.get("pvc", "a"))["metadata"]["annotations"][annotation])
            await client.patch("nodes", selected[-1], {"spec": {"unschedulable": True}})
            await client.patch("pvc", "a", {"metadata": {"annotations": {annotation: None}}})
    assert sorted(selected) == ["node-1", "node-2"]
