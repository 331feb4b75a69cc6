"""A durable cluster stops containers gracefully, and restarts with its logs but no stale status."""

from contextlib import suppress
from pathlib import Path
from typing import Any

import anyio
import pytest

from kube_actors import Cluster, Timings
from kube_actors.api import Object
from kube_actors.cluster.stale_status import is_ready
from tests.cluster.few_controllers import DEPLOYMENTS, EVICTION, SERVICES, only
from tests.support.polling import until

pytestmark = pytest.mark.anyio
WORKLOAD = """
apiVersion: apps/v1
kind: KIND
metadata: {name: w}
spec:
  selector: {matchLabels: {app: w, kind: KIND}}
  template:
    metadata: {labels: {app: w, kind: KIND}}
    spec:
      containers:
      - {name: c, image: app, readinessProbe: {tcpSocket: {port: 80}, initialDelaySeconds: 20}}
"""
SERVICE = """
apiVersion: v1
kind: Service
metadata: {name: w}
spec: {selector: {app: w}, ports: [{port: 80}]}
"""
WORKLOADS = only(*DEPLOYMENTS, *SERVICES, *EVICTION, "statefulset", "daemonset")
READY = {"Deployment": "readyReplicas", "StatefulSet": "readyReplicas", "DaemonSet": "numberReady"}


def pod(name: str, script: str = "", policy: str = "Always", **container: Any) -> Object:
    main = {"name": "c", "image": name, "command": ["sh", "-c", script], **container}
    spec = {"restartPolicy": policy, "containers": [main]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


@pytest.mark.system
@pytest.mark.parametrize("nodes", [2, 1])
async def test_nothing_is_ready_on_the_strength_of_the_previous_run(nodes: int) -> None:
    async with Cluster(1, 2, runtime="simulated", controllers=WORKLOADS) as cluster:
        await cluster.client.apply(SERVICE)
        for kind in READY:
            await cluster.client.apply(WORKLOAD.replace("KIND", kind))
        await anyio.sleep(40)
        assert sum(map(is_ready, await cluster.client.items("pods"))) == 4
        snapshot = await cluster.snapshot()
    async with Cluster(
        1,
        nodes,
        runtime="simulated",
        snapshot=snapshot,
        controllers=WORKLOADS,
    ) as cluster:
        client = cluster.client
        for kind, field in READY.items():
            assert not (await client.get(kind, "w", "default"))["status"].get(field)
        assert not any(map(is_ready, await client.items("pods")))
        assert sum(map(is_ready, await client.items("nodes"))) == nodes
        [found] = await client.items(
            "endpointslices", label_selector="kubernetes.io/service-name=w"
        )
        assert not any(endpoint["conditions"]["ready"] for endpoint in found["endpoints"] or ())


@pytest.mark.real_time
@pytest.mark.parametrize("fails", [False, True])
async def test_containers_get_pre_stop_and_sigterm_with_a_bounded_grace(
    tmp_path: Path, fails: bool
) -> None:
    seen = []

    async def worker(container: Any) -> None:
        async def on_exec(argv: list[str]) -> int:
            seen.append(argv[0])
            return 0

        container.on_exec = on_exec
        await container.wait_for_stop()
        await anyio.lowlevel.checkpoint()
        seen.append("drained")
        if fails:
            await anyio.sleep_forever()

    options = {"data_dir": tmp_path, "timings": Timings(shutdown_grace_s=1)}
    stubborn = pod("w", lifecycle={"preStop": {"exec": {"command": ["hook"]}}})
    stubborn["spec"]["terminationGracePeriodSeconds"] = 86400
    with suppress(LookupError):
        async with Cluster(
            1,
            1,
            runtime="simulated",
            images={"w": worker},
            controllers=only(),
            **options,
        ) as cluster:
            await cluster.client.apply(stubborn)
            await cluster.wait_for("pod/w", "Ready")
            if fails:
                raise LookupError
    assert seen == ["hook", "drained"]


@pytest.mark.system
@pytest.mark.real_time
async def test_logs_last_as_long_as_their_pod(tmp_path: Path) -> None:
    script = "trap 'echo bye; exit 0' TERM; touch tmp/up; sleep 100 & wait"
    probe = {"exec": {"command": ["test", "-e", "tmp/up"]}, "periodSeconds": 1}
    pods = tmp_path / "nodes/node-1/pods"
    async with Cluster(1, 1, data_dir=tmp_path, controllers=only()) as cluster:
        await cluster.client.apply(pod("done", "echo result", "Never"))
        await cluster.client.apply(pod("worker", script, "OnFailure", readinessProbe=probe))
        done = await cluster.wait_for("pod/done", "jsonpath={.status.phase}=Succeeded")
        await cluster.wait_for("pod/worker", "Ready")
    (pods / "deleted-meanwhile/logs").mkdir(parents=True)
    async with Cluster(1, 1, data_dir=tmp_path, controllers=only()) as cluster:
        assert await cluster.pod("done").logs() == "result\n"
        await cluster.wait_for("pod/worker", "Ready")
        assert await cluster.client.pod("worker").logs(previous=True) == "bye\n"
        await cluster.client.delete("pods", "done", "default")
        await until(lambda: not (pods / done["metadata"]["uid"]).exists())
        assert not (pods / "deleted-meanwhile").exists()


async def test_a_new_pod_does_not_show_the_log_of_its_terminating_namesake() -> None:
    async def program(container: Any) -> None:
        container.log(container.args[-1])
        await container.wait_for_stop()
        await anyio.sleep_forever()

    async with Cluster(
        1,
        1,
        runtime="simulated",
        images={"w": program},
        controllers=only(),
    ) as cluster:
        for text in ("old", "new"):
            await cluster.client.apply(pod("w", text))
            await cluster.wait_for("pod/w", "Ready")
            assert await cluster.pod("w").logs() == f"{text}\n"
            await cluster.client.delete("pods", "w", "default", grace_period_s=0)


async def test_a_forced_deletion_ends_a_grace_period_that_has_begun() -> None:
    ended = anyio.Event()

    async def program(container: Any) -> None:
        try:
            await container.wait_for_stop()
            await anyio.sleep_forever()
        finally:
            ended.set()

    async with Cluster(
        1,
        1,
        runtime="simulated",
        images={"w": program},
        controllers=only(),
    ) as cluster:
        await cluster.client.apply(pod("w"))
        await cluster.wait_for("pod/w", "Ready")
        for grace_s, has_ended in ((60, False), (0, True)):
            await cluster.client.delete("pods", "w", "default", grace_period_s=grace_s)
            await anyio.sleep(5)
            assert ended.is_set() == has_ended
