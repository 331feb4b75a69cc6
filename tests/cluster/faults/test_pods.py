"""Pod faults on simulated containers and on real processes."""

from pathlib import Path
from typing import Any

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.cluster import Timings, UnknownTarget
from kube_actors.faults import UnsupportedFault
from kube_actors.node import ProcessRuntime
from tests.cluster.few_controllers import only
from tests.support import polling

pytestmark = pytest.mark.anyio


def one_node(runtime: str = "simulated") -> Cluster:
    return Cluster(
        1,
        1,
        runtime=runtime,
        listen=None,
        dns=False,
        seed=1,
        timings=Timings.quick(),
        controllers=only(),
    )


async def create(cluster: Cluster, name: str = "web", **container: Any) -> None:
    main = {"name": "main", "image": "busybox", "command": ["sleep", "600"], **container}
    metadata = {"name": name, "namespace": "default", "labels": {"app": "web"}}
    spec = {"containers": [main], "terminationGracePeriodSeconds": 1}
    await cluster.client.create(
        {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
    )


async def until(cluster: Cluster, path: str, value: object) -> Any:
    condition = f"jsonpath={{.status.containerStatuses[0].{path}}}={value}"
    pod = await cluster.wait_for("pod/web", condition, timeout_s=60)
    assert pod is not None
    return pod["status"]["containerStatuses"][0]


@pytest.mark.parametrize(
    "runtime",
    ["simulated", pytest.param("process", marks=[pytest.mark.real_time, pytest.mark.system])],
)
async def test_containers_exit_and_become_unready_and_pods_are_deleted(runtime: str) -> None:
    async with one_node(runtime) as cluster:
        await create(cluster)
        await cluster.wait_for("pod/web", "Ready")
        with cluster.faults.unready("pod[app=web]") as handle:
            assert handle.targets == ("pod/default/web",)
            assert "running" in (await until(cluster, "ready", "false"))["state"]
        await until(cluster, "ready", "true")
        cluster.faults.container_exit("pod/web", 3)
        await until(cluster, "lastState.terminated.exitCode", 3)
        await until(cluster, "ready", "true")
        cluster.faults.oom_kill("pod/web", container="main")
        status = await until(cluster, "lastState.terminated.reason", "OOMKilled")
        assert status["lastState"]["terminated"]["exitCode"] == 137
        await cluster.faults.pod_kill("pod/web").wait()
        assert not (await cluster.client.list("pods", "default"))["items"]


async def test_a_failing_pull_backs_off_and_follows_new_pods() -> None:
    async with one_node() as cluster:
        with pytest.raises(UnknownTarget):
            cluster.faults.pull_failure("pod[app=web]")
        with cluster.faults.pull_failure("pod[app=web]", future=True) as handle:
            await create(cluster)
            await until(cluster, "state.waiting.reason", "ImagePullBackOff")
            assert handle.targets == ("pod/default/web",)
            with pytest.raises(UnsupportedFault, match=r"pod/default/web .* no such container is"):
                cluster.faults.oom_kill("pod/web")
            with pytest.raises(UnsupportedFault, match="no container 'typo'"):
                cluster.faults.unready("pod/web", container="typo")
        await until(cluster, "ready", "true")


async def test_a_slow_start_lasts_its_delay_or_until_it_is_healed() -> None:
    async with one_node() as cluster:
        began_s = anyio.current_time()
        with cluster.faults.slow_start("pod/*", 20, future=True):
            await create(cluster)
            await until(cluster, "state.waiting.reason", "ContainerCreating")
            await until(cluster, "ready", "true")
            assert 19.9 < anyio.current_time() - began_s < 25
        with cluster.faults.slow_start("pod/*", 1e6):
            cluster.faults.container_exit("pod/web")
            await until(cluster, "state.waiting.reason", "ContainerCreating")
        await until(cluster, "restartCount", 1)


async def test_a_pod_kill_waits_for_the_api() -> None:
    async with one_node() as cluster:
        await create(cluster)
        await cluster.wait_for("pod/web", "Ready")
        cluster.faults.kill("master/1", for_s=45)
        await cluster.faults.pod_kill("pod/web").wait()
        assert not (await cluster.client.list("pods", "default"))["items"]


async def test_a_paused_node_restarts_no_container() -> None:
    async with one_node() as cluster:
        await create(cluster)
        pod = await cluster.wait_for("pod/web", "Ready")
        runtime = cluster.faults.machines["node/node-1"].runtime
        with cluster.faults.pause("node/node-1"):
            cluster.faults.container_exit("pod/web")
            await anyio.sleep(2)
            assert len(runtime.containers(pod["metadata"]["uid"])) == 1
        await until(cluster, "restartCount", 1)


@pytest.mark.system
@pytest.mark.real_time
async def test_pausing_a_node_stops_its_real_processes() -> None:
    async def until_state(wanted: str) -> None:
        stat = Path(f"/proc/{pid}/stat")
        await polling.until(lambda: stat.read_text().rpartition(") ")[2][0] == wanted)

    async with one_node("process") as cluster:
        await create(cluster)
        runtime = cluster.faults.machines["node/node-1"].runtime
        assert isinstance(runtime, ProcessRuntime)
        pid = runtime.pid((await until(cluster, "ready", "true"))["containerID"])
        with cluster.faults.pause("node/node-1"):
            await until_state("T")
        await until_state("S")
