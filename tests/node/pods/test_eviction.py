"""Who is evicted for want of disk or process numbers, and for having written too much."""

import os
import time
from pathlib import Path
from typing import Any

import pytest

from kube_actors import Cluster, InvalidConfig, NodeSpec, Timings
from kube_actors.node import evictor, read_thresholds
from kube_actors.node.lifecycle.eviction import DiskUsage, eviction_rank, exceeded_limit
from kube_actors.node.runtimes import ContainerStats
from kube_actors.node.serving.machine import available_and_capacity, disk_usage_of
from tests.node.whole import condition, container, pod, run, until

MIB = 1 << 20
HIGH = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 9}


def test_a_threshold_is_a_quantity_or_a_share() -> None:
    text = "nodefs.available<1Ki, nodefs.inodesFree<2.5%,pid.available<100%"
    assert [each.least(1000) for each in read_thresholds(text)] == [1024, 25, 0]


@pytest.mark.parametrize(
    "text", ["memory.available<1", "pid.available>1", "pid.available<101%", "pid.available<-1", 3]
)
def test_a_threshold_that_would_not_be_followed_is_refused(text: Any) -> None:
    with pytest.raises(InvalidConfig, match="eviction_hard"):
        NodeSpec(eviction_hard=text)
    with pytest.raises(InvalidConfig, match="a simulated node has no disk"):
        Cluster(1, [NodeSpec("simulated", eviction_hard="pid.available<1")])


def test_requests_shield_a_pod_before_its_priority_does() -> None:
    assert eviction_rank(0, 9, 1) < eviction_rank(0, 5, 1) < eviction_rank(9, 99, 1)
    assert eviction_rank(9, 99, 1) < eviction_rank(0, 50, 50)
    assert eviction_rank(0, 0, None) < eviction_rank(9, 99, None)


@pytest.mark.parametrize(
    ("volume", "a", "b", "said"),
    [
        (1, 2, 3, ""),
        (2, 0, 0, 'Usage of EmptyDir volume "v" exceeds the limit "1Mi". '),
        (0, 3, 0, 'Container a exceeded its local ephemeral storage limit "2Mi". '),
        (1, 2, 4, "Pod ephemeral local storage usage exceeds the total limit of containers 6Mi. "),
    ],
)
def test_volumes_containers_and_their_sum_have_limits(
    volume: int, a: int, b: int, said: str
) -> None:
    spec = {
        "volumes": [{"name": "v", "emptyDir": {"sizeLimit": "1Mi"}}],
        "containers": [
            container(name, resources={"limits": {"ephemeral-storage": limit}})
            for name, limit in (("a", "2Mi"), ("b", "4Mi"))
        ],
    }
    written = DiskUsage(
        (volume + a + b) * MIB, 0, {"v": volume * MIB}, {"a": a * MIB, "b": b * MIB}
    )
    assert exceeded_limit(spec, written) == said


def test_a_file_counts_once_and_neither_holes_nor_what_links_lead_to(tmp_path: Path) -> None:
    (volume := tmp_path / "pod/volumes/v").mkdir(parents=True)
    for place in (volume / "file", tmp_path / "outside"):
        place.write_bytes(os.urandom(MIB))
    (volume / "again").hardlink_to(volume / "file")
    (volume / "out").symlink_to(tmp_path)
    with (volume / "holes").open("wb") as file:
        file.truncate(99 * MIB)
    written = disk_usage_of(tmp_path / "pod", {"c": ContainerStats(written_bytes=MIB)})
    assert (written.in_volumes["v"] // MIB, written.size_bytes // MIB, written.inodes) == (1, 2, 4)


@pytest.mark.parametrize("resource", ["ephemeral-storage", "inodes", "pids"])
@pytest.mark.linux("real pods")
def test_the_machine_says_what_is_left(resource: str, tmp_path: Path) -> None:
    left, capacity = available_and_capacity(resource, tmp_path / "not/yet")
    assert 0 < left < capacity or (resource, capacity) == ("inodes", 0)


def doing(name: str, script: str, **spec: Any) -> Any:
    mounts = [{"name": "v", "mountPath": "/v"}]
    command = ["sh", "-c", f"cd $KUBE_ACTORS_ROOT/v; {script}; touch done; exec sleep 999"]
    volumes = [{"name": "v", "emptyDir": {}}]
    return pod(name, container(command=command, volumeMounts=mounts), volumes=volumes, **spec)


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.parametrize(
    ("signal", "resource", "pressure", "script"),
    [
        ("nodefs.available", "ephemeral-storage", "Disk", "head -c 999999 /dev/urandom >f"),
        ("nodefs.inodesFree", "inodes", "Disk", "touch $(seq 50)"),
        ("pid.available", "pids", "PID", "for n in 1 2 3; do sleep 999 & done"),
    ],
    ids=["disk", "inodes", "pids"],
)
async def test_of_the_least_important_the_greediest_goes_and_is_enough(
    signal: str, resource: str, pressure: str, script: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def until_it_is_cleared_away(_: str, root: Path) -> tuple[int, int]:
        return (1 if len(list(root.glob("pods/*/volumes/v/done"))) == 3 else 50), 100

    monkeypatch.setattr(evictor, "available_and_capacity", until_it_is_cleared_away)
    nodes, timings = [NodeSpec(eviction_hard=f"{signal}<10%")], Timings(node_heartbeat_s=0.2)
    async with Cluster(1, nodes, listen=None, timings=timings) as cluster:
        await cluster.client.create({**HIGH, "metadata": {"name": "high"}})
        await run(cluster, doing("modest", "true"))
        await run(cluster, doing("important", f"{script}\n{script}", priorityClassName="high"))
        await cluster.client.create(doing("greedy", script))
        evicted = await until(cluster, "greedy", "reason", "Evicted")
        numbers = "Threshold quantity: 10, available: 1. "
        said = f"The node was low on resource: {resource}. {numbers}"
        assert condition(evicted, "DisruptionTarget")["message"] == said
        await cluster.wait_for("node/node-1", f"{pressure}Pressure")
        await cluster.client.create(doing("late", "true", nodeName="node-1"))
        refused = await until(cluster, "late", "reason", "Evicted")
        assert f"[{pressure}Pressure]" in refused["status"]["message"]
        vital = container(command=["sleep", "999"])
        await run(
            cluster,
            pod("vital", vital, nodeName="node-1", priorityClassName="system-node-critical"),
        )
        for name in ("modest", "important"):
            await until(cluster, name, "phase", "Running")


@pytest.mark.parametrize("periods", ["", "nodefs.available=1s", "pid.available=-1s", "pid=1s", "="])
@pytest.mark.linux("real pods")
def test_a_soft_threshold_needs_its_grace_period(periods: str) -> None:
    with pytest.raises(InvalidConfig, match="eviction_soft_grace_period"):
        Cluster(1, [NodeSpec(eviction_soft="pid.available<1", eviction_soft_grace_period=periods)])


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.real_time
async def test_a_soft_threshold_evicts_when_it_has_lasted_and_leaves_time_to_end(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    short_s: list[float] = []

    def short_but_for_the_third_look(_: str, root: Path) -> tuple[int, int]:
        if not list(root.glob("pods/*/volumes/v/done")):
            return 50, 100
        short_s.append(time.monotonic())
        return (50 if len(short_s) == 3 else 1), 100

    monkeypatch.setattr(evictor, "available_and_capacity", short_but_for_the_third_look)
    node = NodeSpec(
        eviction_soft="pid.available<10%",
        eviction_soft_grace_period="pid.available=1500ms",
        eviction_max_pod_grace_period=20,
    )
    async with Cluster(1, [node], listen=None, timings=Timings(node_heartbeat_s=0.2)) as cluster:
        script = "trap 'sleep 3; exit 7' TERM; touch done; while :; do sleep 0.1; done"
        await cluster.client.create(doing("slow", script))
        await cluster.wait_for("node/node-1", "PIDPressure")
        evicted = await until(cluster, "slow", "phase", "Failed")
        assert time.monotonic() - short_s[3] >= 1.4 + 3
        assert evicted["status"]["reason"] == "Evicted"
        assert evicted["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"] == 7
