"""A reset cluster cannot be told from a new one, and kept objects outlive resets and faults."""

import re
import socket
from contextlib import suppress
from random import Random

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.api import StatusError, UnknownKind
from kube_actors.cluster.kind_replacement import Baseline
from kube_actors.cluster.stale_status import RESOURCES, is_ready, overstated
from kube_actors.testing import BlockingCluster
from kube_actors.testing.clusters import Clusters

TEMPLATE = "{metadata: {labels: {app: web}}, spec: {containers: [{name: c, image: any}]}}"
WORKLOAD = f"selector: {{matchLabels: {{app: web}}}}, template: {TEMPLATE}"
CLAIM = "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"


def manifest(version, kind, name, body="", metadata=""):
    return (
        f"{{apiVersion: {version}, kind: {kind}, metadata: {{name: {name}, {metadata}}}, {body}}}"
    )


def definition(version):
    schema = "schema: {openAPIV3Schema: {type: object}}"
    spec = f"""spec: {{group: example.com, scope: Namespaced, names: {{kind: Toy, plural: toys}},
        versions: [{{name: {version}, served: true, storage: true, {schema}}}]}}"""
    crd = manifest("apiextensions.k8s.io/v1", "CustomResourceDefinition", "toys.example.com", spec)
    return f"{crd}\n---\n{manifest(f'example.com/{version}', 'Toy', 'toy')}"


DEPLOYMENT = manifest("apps/v1", "Deployment", "web", f"spec: {{replicas: 2, {WORKLOAD}}}")
SERVICE = "spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, nodePort: 30080}]}"
CLAIMS = f"volumeClaimTemplates: [{{metadata: {{name: data}}, spec: {CLAIM}}}]"
APPLICATION = [
    DEPLOYMENT,
    manifest("v1", "Service", "web", SERVICE),
    manifest("apps/v1", "StatefulSet", "db", f"spec: {{{CLAIMS}, {WORKLOAD}}}"),
    manifest("apps/v1", "DaemonSet", "agent", f"spec: {{{WORKLOAD}}}"),
    manifest("v1", "Namespace", "shop"),
    definition("v2"),
]
LITTER = [
    *APPLICATION[:-1],
    definition("v1"),
    manifest("coordination.k8s.io/v1", "Lease", "mine", "", "namespace: kube-system"),
    manifest("coordination.k8s.io/v1", "Lease", "mine", "", "namespace: kube-node-lease"),
    manifest("v1", "ConfigMap", "held", "", "finalizers: [example.com/never]"),
    manifest("v1", "ResourceQuota", "none", "spec: {hard: {pods: '0'}}"),
    manifest("v1", "Node", "node-1", "spec: {taints: [{key: out, effect: NoExecute}]}"),
    manifest("v1", "Node", "fake"),
]
VICTIMS = ["pods", "deployments", "serviceaccounts", "services", "nodes", "namespaces", "crds"]


async def writer(actor, client):
    while True:
        await client.apply(manifest("v1", "Secret", "written"))
        await anyio.sleep(1)


async def make_a_mess(cluster, random):
    for step in range(25):
        with suppress(StatusError, UnknownKind):
            if (draw := random.random()) < 0.6:
                await cluster.client.apply(random.choice(LITTER))
            elif draw < 0.65:
                cluster.spawn(f"writer/{step}", writer)
            elif draw < 0.75:
                await anyio.sleep(random.choice([0.01, 3]))
            elif objects := await cluster.client.items(kind := random.choice(VICTIMS)):
                victim = random.choice(objects)["metadata"]
                await cluster.client.delete(kind, victim["name"], victim.get("namespace"))


async def observe(cluster):
    """What a test can see, without generated names, times and addresses."""
    seen = {"actors": sorted(cluster.faults.targets())}
    for kind in (await cluster.client.discover()).all():
        if "watch" in kind.verbs and kind.plural not in ("events", "ipaddresses"):
            objects = await cluster.client.items(kind)
            seen[kind.group, kind.version, kind.plural] = sorted(map(summary, objects))
    runtimes = [machine.runtime for machine in cluster.faults.machines.values() if machine.runtime]
    return {**seen, "sandboxes": sum(len(runtime.sandboxes()) for runtime in runtimes)}


def summary(obj):
    metadata, status = obj["metadata"], obj.get("status") or {}
    name = metadata.get("generateName") or re.sub(r"pvc-.*", "pvc", metadata["name"])
    conditions = sorted((one["type"], one["status"]) for one in status.get("conditions") or ())
    state = status.get("phase"), status.get("readyReplicas"), obj.get("spec", {}).get("taints")
    return repr(
        (metadata.get("namespace"), name, "deletionTimestamp" in metadata, state, conditions)
    )


async def next_test(cluster):
    await anyio.sleep(15)
    await cluster.client.apply(definition("v2"))
    assert len(await cluster.client.items("toys")) == 1
    before = await observe(cluster)
    for document in APPLICATION:
        await cluster.client.apply(document)
    await anyio.sleep(15)
    assert await cluster.resolve("kube-dns.kube-system.svc.cluster.local")
    return before, await observe(cluster)


async def compare_resets_with_a_new_cluster(kept, seeds):
    async with Cluster(1, 2, runtime="simulated", listen=None, seed=1) as cluster:
        for document in kept:
            await cluster.client.apply(document)
        baseline = await Baseline.take(cluster)
        new = await next_test(cluster)
        for seed in seeds:
            await baseline.restore(cluster)
            await make_a_mess(cluster, Random(seed))
            await baseline.restore(cluster)
            assert len(await cluster.client.items("leases", "kube-node-lease")) == 2
            for found, expected in zip(await next_test(cluster), new, strict=True):
                assert found == expected, f"seed {seed}"


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.parametrize("kept", [[], APPLICATION[:3]], ids=["empty", "kept"])
async def test_a_reset_cluster_behaves_like_a_new_one(kept):
    await compare_resets_with_a_new_cluster(kept, [0, 33])


@pytest.mark.anyio
async def test_a_restored_pod_is_not_ready_or_counted_before_it_runs():
    probe = "readinessProbe: {tcpSocket: {port: 80}, initialDelaySeconds: 20}"
    async with Cluster(1, 1, runtime="simulated", listen=None, seed=1) as cluster:
        await cluster.apply([DEPLOYMENT.replace("any", f"any, {probe}"), APPLICATION[1]])
        await anyio.sleep(30)
        baseline = await Baseline.take(cluster)
        kept = [pod["metadata"]["name"] for pod in await cluster.items("pods", "default")]
        for _ in range(2):
            await cluster.client.delete("pods", kept[0])
            await anyio.sleep(60)
            await baseline.restore(cluster)
            objects = {each: await cluster.items(each, "default") for each in RESOURCES}
            ready = {pod["metadata"]["name"]: is_ready(pod) for pod in objects["pods"]}
            assert ready == {kept[0]: False, kept[1]: True}
            assert list(overstated(objects)) == []
            await baseline.restore(cluster)
            assert not is_ready(await cluster.get("pods", kept[0]))
            await cluster.wait_for("deployment/web", "jsonpath={.status.readyReplicas}=2")


@pytest.mark.soak
@pytest.mark.anyio
@pytest.mark.parametrize("kept", [[], APPLICATION[:3]], ids=["empty", "kept"])
async def test_a_reset_undoes_new_kinds_of_mess(kept, first_seed):
    await compare_resets_with_a_new_cluster(kept, range(first_seed, first_seed + 40))


@pytest.mark.system
@pytest.mark.cluster(runtime="process")
def test_a_reset_ends_processes_and_frees_their_ports_and_logs(cluster):
    program = """import os, signal, socket, sys
signal.signal(signal.SIGTERM, signal.SIG_IGN)
print(sys.argv[1], flush=True)
server = socket.create_server((os.environ["POD_IP"], 8080))
signal.pause()"""
    for word in ("first", "second"):
        container = {"name": "c", "image": "app", "command": ["python", "-c", program, word]}
        container["readinessProbe"] = {"tcpSocket": {"port": 8080}, "periodSeconds": 1}
        spec = {"containers": [container]}
        cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec})
        cluster.apply(manifest("v1", "Service", "s", "spec: {ports: [{port: 8080}]}"))
        pod = cluster.wait_for("pod/p", "Ready", timeout_s=120)
        addresses = pod["status"]["podIP"], cluster.get("service", "s")["spec"]["clusterIP"]
        assert cluster.pod("p").logs() == f"{word}\n"
        cluster.reset()
        for address in addresses:
            socket.create_server((address, 8080)).close()


@pytest.mark.system
@pytest.mark.linux("real pods")
def test_a_kept_pod_that_was_terminating_at_the_reset_runs_again():
    main = {"name": "c", "image": "busybox", "command": ["sh", "-c", "trap '' TERM; sleep 1000"]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}}
    with BlockingCluster(masters=1, nodes=1) as cluster:
        cluster.apply({**pod, "spec": {"containers": [main]}})
        cluster.wait_for("pod/p", "Ready")
        cluster.keep()
        for _ in range(3):
            cluster.delete("pods", "p")
            cluster.reset()
            cluster.wait_for("pod/p", "Ready", timeout_s=15)
            assert cluster.pod("p").exec(["true"]).returncode == 0


@pytest.mark.system
@pytest.mark.parametrize("durable", [False, True])
def test_kept_objects_and_actors_survive_every_fault(tmp_path, durable):
    options = {"data_dir": tmp_path} if durable else {}
    with Clusters() as clusters:
        with clusters.lent(options) as cluster:
            cluster.apply(f"{DEPLOYMENT}\n---\n{definition('v1')}")
            cluster.spawn("kept", lambda actor, client: anyio.sleep_forever())
            cluster.keep()
            cluster.faults.kill("master/1")
        for _ in range(2):
            with clusters.lent(options) as cluster:
                cluster.wait_for("deployment/web", "Available", timeout_s=120)
                assert "kept" in cluster.faults.targets()
                assert cluster.items("secrets") == []
                cluster.delete("toys", "toy")
                cluster.apply(manifest("v1", "Secret", "litter"))
                cluster.faults.kill("scheduler/1")


@pytest.mark.system
@pytest.mark.linux("real pods")
def test_a_reset_empties_the_host_paths_that_a_test_has_used():
    main = {"name": "c", "image": "busybox", "command": ["sh", "-c", "ls /h; touch /h/left"]}
    main["volumeMounts"] = [{"name": "h", "mountPath": "/h"}]
    volumes = [{"name": "h", "hostPath": {"path": "/mnt/data"}}]
    spec = {
        "template": {"spec": {"restartPolicy": "Never", "containers": [main], "volumes": volumes}}
    }
    with BlockingCluster(masters=1, nodes=1) as cluster:
        cluster.keep()
        for _ in range(2):
            cluster.apply(
                {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j"}, "spec": spec}
            )
            result = cluster.wait_for_job("j", timeout_s=120)
            assert (result.succeeded, result.log) == (True, "")
            cluster.reset()
