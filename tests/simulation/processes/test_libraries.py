"""Well-known libraries run unmodified as pods, survive a fault, and replay exactly."""

import re
from pathlib import Path

import anyio
import pytest

import kube_actors
from tests.cluster.few_controllers import QUIET_MASTER, SERVICES, VOLUMES, only

pytestmark = [
    pytest.mark.system,
    pytest.mark.linux("namespaces"),
]
PROGRAMS = Path(__file__).with_name("programs")
WORKLOAD = """
apiVersion: v1
kind: Service
metadata: {name: NAME}
spec: {selector: {app: NAME}, clusterIP: None, publishNotReadyAddresses: true}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: NAME}
spec:
  replicas: %d
  serviceName: NAME
  selector: {matchLabels: {app: NAME}}
  template:
    metadata: {labels: {app: NAME}}
    spec:
      containers:
      - {name: main, image: programs, command: %r, volumeMounts: [{name: data, mountPath: /data}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
"""
RIGHTS = """
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: default}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: default, namespace: default}]
"""


@pytest.fixture
def replayed():
    """Run commands as StatefulSets twice with one seed, and return the logs, which must match."""

    async def main(commands, replicas, disturb):
        pods = [f"{name}-{number}" for name in commands for number in range(replicas)]
        images = {"programs": kube_actors.PythonImage(PROGRAMS)}
        options = {"timings": QUIET_MASTER, "controllers": only("statefulset", *SERVICES, *VOLUMES)}
        async with kube_actors.Cluster(1, 3, images=images, **options) as cluster:
            await cluster.client.apply(RIGHTS)
            for name, command in commands.items():
                manifest = WORKLOAD.replace("NAME", name) % (replicas, command.split())
                await cluster.client.apply(manifest)
            await anyio.sleep(20)
            await disturb(cluster, {pod: await cluster.pod(pod).logs() for pod in pods})
            await anyio.sleep(40)
            return {pod: await cluster.pod(pod).logs() for pod in pods}

    def run(*arguments, backend="asyncio"):
        options = {"virtual_time": True, "seed": 3, "backend": backend}
        first, again = (kube_actors.run(main, *arguments, **options) for _ in range(2))
        for pod, log in first.items():
            assert log.splitlines() == again[pod].splitlines()
        return first

    return run


def test_web_servers_and_clients_keep_a_count_across_a_power_cut(replayed):
    async def cut_power(cluster, _):
        pod = await cluster.client.get("pods", "counter-0", "default")
        cluster.faults.kill(f"node/{pod['spec']['nodeName']}", for_s=10)

    commands = {
        "counter": "flask --app counter run --host 0.0.0.0",
        "gateway": "uvicorn gateway:app --host 0.0.0.0",
        "visitor": "python visitor.py",
    }
    log = replayed(commands, 1, cut_power)["visitor-0"]
    counts = [int(count) for count in re.findall(r"count (\d+)", log)]
    assert counts == sorted(set(counts))
    assert re.search("count.*failed.*count", log, re.DOTALL), log


def leaders(logs):
    return [pod for pod, log in logs.items() if "I lead" in log]


async def isolate_the_leader(cluster, logs):
    (leader,) = leaders(logs)
    cluster.faults.partition(f"pod/default/{leader}", for_s=25)


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_the_official_clients_leader_election_fails_over(replayed, backend):
    logs = replayed({"candidate": "python candidate.py"}, 2, isolate_the_leader, backend=backend)
    assert leaders(logs) == ["candidate-0", "candidate-1"]


def test_pysyncobj_elects_another_leader_and_converges(replayed):
    logs = replayed({"member": "python member.py"}, 3, isolate_the_leader)
    assert len(leaders(logs)) >= 2
    (history,) = {log.rpartition("history")[2] for log in logs.values()}
    assert all(leader in history for leader in leaders(logs))
