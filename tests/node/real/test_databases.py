"""Real databases under faults, in real time."""

import json
import os
from base64 import b64encode
from contextlib import suppress
from pathlib import Path

import anyio
import pytest

from kube_actors import Cluster, Timings
from kube_actors.net.outbound import connect_tcp
from kube_actors.node.runtimes.process.disks import disks_unavailable
from tests.support.polling import NotYet, eventually
from tests.support.programs import find_program

pytestmark = [
    pytest.mark.anyio,
    pytest.mark.system,
    pytest.mark.real_time,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="it takes root"),
]
PATIENCE_S = 150
POSTGRES = max(Path("/usr/lib/postgresql").glob("*/bin"), default=None)

PATRONI = """
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: patroni}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{kind: ServiceAccount, name: default, namespace: default}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db, cluster-name: db}}
    spec:
      # As PID 1, Patroni before 4.1 logs from a SIGCHLD handler, and can deadlock as it promotes.
      shareProcessNamespace: true
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {labelSelector: {matchLabels: {app: db}}, topologyKey: kubernetes.io/hostname}
      volumes: [{name: data, emptyDir: {}}, {name: program, hostPath: {path: "%(prefix)s"}}]
      containers:
      - name: patroni
        image: patroni
        command: ["%(patroni)s"]
        readinessProbe: {httpGet: {port: 8008, path: /health}, periodSeconds: 1}
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: program, mountPath: "%(prefix)s", readOnly: true}
        env:
        - {name: NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - name: PATRONI_CONFIGURATION
          value: |
            scope: db
            name: $(NAME)
            kubernetes: {namespace: default, labels: {app: db}}
            restapi: {listen: "0.0.0.0:8008", connect_address: "$(IP):8008"}
            bootstrap: {dcs: {ttl: 20, loop_wait: 2, retry_timeout: 5}}
            postgresql:
              listen: 0.0.0.0:5432
              connect_address: $(IP):5432
              bin_dir: %(postgres)s
              data_dir: /data/pg
              pgpass: /tmp/pgpass
              use_pg_rewind: true
              parameters: {unix_socket_directories: /tmp}
              pg_hba: [local all all trust, host all all all trust, host replication all all trust]
              authentication: {superuser: {username: postgres}, replication: {username: standby}}
"""
ETCD = """
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disk}
provisioner: kube-actors.io/disk
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {storageClassName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: etcd}
spec:
  volumes:
  - {name: data, persistentVolumeClaim: {claimName: data}}
  - {name: program, hostPath: {path: "%(etcd)s"}}
  containers:
  - name: etcd
    image: etcd
    command: [/program/etcd, --data-dir=/data/etcd, --unsafe-no-fsync=%(unsafe)s]
    args: ["--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://etcd:2379"]
    readinessProbe: {httpGet: {port: 2379, path: /health}, periodSeconds: 1}
    volumeMounts: [{name: data, mountPath: /data}, {name: program, mountPath: /program/etcd}]
"""


@pytest.fixture(autouse=True)
def _poll_slowly(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.support.polling.LOOK_AGAIN_S", 0.5)


def program(name: str) -> Path:
    return Path(find_program(name) or pytest.skip(f"{name} is not installed"))


async def request(cluster: Cluster, pod: str, port: int, path: str, body: str = "") -> str:
    """Send an HTTP request from a pod's own node; return the response, or "" if there is none."""
    address = (await cluster.client.get("pods", pod, "default"))["status"].get("podIP")
    head = f"{'POST' if body else 'GET'} {path} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n"
    if address:
        with anyio.move_on_after(10), suppress(OSError, anyio.BrokenResourceError):
            async with await connect_tcp(address, port) as stream:
                await stream.send((head + body).encode())
                return b"".join([chunk async for chunk in stream]).decode()
    return ""


async def until_ok(cluster: Cluster, pod: str, port: int, path: str, body: str = "") -> str:
    responses = []

    async def ask() -> str:
        responses.append(await request(cluster, pod, port, path, body))
        if " 200 OK" not in responses[-1]:
            raise NotYet
        return responses[-1]

    try:
        return await eventually(ask, timeout_s=PATIENCE_S)
    except TimeoutError as error:
        error.add_note(f"the last of {len(responses)} responses: {responses[-1:]}")
        with anyio.move_on_after(10):
            error.add_note(await cluster.client.pod(pod).logs(tail_lines=100))
        raise


async def test_patroni_fails_over_when_the_node_of_its_leader_is_isolated() -> None:
    patroni = program("patroni").resolve()
    if not POSTGRES:
        pytest.skip("PostgreSQL is not installed")

    async def sql(pod: str, query: str) -> str:
        command = [f"{POSTGRES}/psql", "-qtA", "-h/tmp", "-Upostgres", "-c", query]
        return (await cluster.client.pod(pod).exec(command)).stdout.decode().strip()

    async def until_rows(pod: str, count: int) -> None:
        async def ask() -> None:
            if await sql(pod, "select count(*) from orders") != str(count):
                raise NotYet

        await eventually(ask, timeout_s=PATIENCE_S)

    mounts = [f"{patroni.parents[1]}:ro"]
    async with Cluster(1, 2, pod_network="namespaces", extra_mounts=mounts) as cluster:
        paths = {"patroni": patroni, "prefix": patroni.parents[1], "postgres": POSTGRES}
        await cluster.client.apply(PATRONI % paths)
        await cluster.wait_for("pod/db-1", "Ready", timeout_s=PATIENCE_S)
        await sql("db-0", "create table orders as select 1")
        await until_rows("db-1", 1)
        leader = await cluster.client.get("pods", "db-0", "default")
        with cluster.faults.partition(f"node/{leader['spec']['nodeName']}"):
            await until_ok(cluster, "db-1", 8008, "/primary")
            assert '"role": "replica"' in await until_ok(cluster, "db-0", 8008, "/health")
            await sql("db-1", "insert into orders values (2)")
        await until_rows("db-0", 2)


@pytest.mark.parametrize("unsafe", [False, True])
async def test_etcd_loses_an_acknowledged_write_only_without_fsync(unsafe: bool) -> None:
    manifest = ETCD % {"etcd": program("etcd"), "unsafe": unsafe}
    if lacking := disks_unavailable():
        pytest.skip(f"it needs {lacking}")

    async def call(method: str, key: bytes) -> str:
        body = json.dumps({"key": b64encode(key).decode()})
        return await until_ok(cluster, "etcd", 2379, f"/v3/kv/{method}", body)

    timings = Timings(restart_backoff_s=0.2)
    mounts = [f"{program('etcd')}:ro"]
    async with Cluster(
        1, 1, pod_network="namespaces", timings=timings, extra_mounts=mounts
    ) as cluster:
        await cluster.client.apply(manifest)
        await cluster.wait_for("pod/etcd", "Ready", timeout_s=PATIENCE_S)
        await call("put", b"old")
        await cluster.client.pod("etcd").exec(["sync", "--file-system", "/data"])
        await call("put", b"new")
        await cluster.faults.kill("node/node-1", for_s=1).wait()
        kept = [key for key in (b"old", b"new") if '"kvs"' in await call("range", key)]
    assert kept == ([b"old"] if unsafe else [b"old", b"new"])
