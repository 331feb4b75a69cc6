"""A node process follows its cluster: the masters that join it, and its version."""

import os
import time
from pathlib import Path

import pytest

from kube_actors.api import StatusError, release_of
from kube_actors.cluster.addresses import claim_block
from kube_actors.cluster.processes import (
    MasterOptions,
    MasterProcess,
    NodeOptions,
    NodeProcess,
    PkiDirectory,
    parse_join,
)
from tests.node.whole import pod
from tests.processes.masters import free_ports
from tests.support.polling import eventually, until

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system("kubectl")]


def create_pki(directory: Path, port: int) -> PkiDirectory:
    claim = claim_block(port)
    claim.close()
    pki = PkiDirectory.create(directory, block=claim.block, now_s=time.time(), entropy=os.urandom)
    for name in ("m1", "m2", "n1", "n2"):
        pki.issue(name, now_s=time.time(), entropy=os.urandom, node=name.startswith("n"))
    return pki


async def test_a_node_reports_the_version_of_its_cluster(tmp_path: Path) -> None:
    (port,) = free_ports(1)
    shared = {"pki": create_pki(tmp_path / "pki", port)}
    shared["join"] = parse_join([f"m1=127.0.0.1:{port}"])
    places = {"data_dir": tmp_path / "m1", "listen": ("127.0.0.1", 0)}
    async with (
        NodeProcess(NodeOptions(name="n1", runtime="simulated", **shared)) as node,
        MasterProcess(MasterOptions(name="m1", release=release_of("1.35.2"), **shared, **places)),
    ):
        await node.ready()
        info = (await node.client.get("nodes", "n1"))["status"]["nodeInfo"]
    assert info["kubeletVersion"].startswith("v1.35.2")


async def test_a_node_serves_and_fails_over_to_a_master_that_is_added(tmp_path: Path) -> None:
    ports = free_ports(2)
    pki = create_pki(tmp_path / "pki", ports[0])
    founder, added = f"m1=127.0.0.1:{ports[0]}", f"m2@2=127.0.0.1:{ports[1]}"

    def master(name: str, *join: str) -> MasterProcess:
        places = {"data_dir": tmp_path / name, "listen": ("127.0.0.1", 0)}
        return MasterProcess(MasterOptions(name=name, join=parse_join(join), pki=pki, **places))

    def node(name: str, join: str) -> NodeProcess:
        return NodeProcess(
            NodeOptions(name=name, join=parse_join([join]), pki=pki, runtime="simulated")
        )

    async with master("m1", founder) as first, node("n1", founder) as early:
        await early.ready()
        await first._debug("store/add", {"name": "m2"})
        await until(lambda: first.master_list.join.is_master("m2"))
        async with master("m2", founder, added) as second:
            await second.ready()
            await until(lambda: second.network.knows("kubelet/n1"))
            first._faults.kill("apiserver/1")
            client = second.client
            await eventually(lambda: client.apply(pod("web", nodeName="n1")), StatusError)
            await client.wait_for("pod/web", "Ready", timeout_s=60)
            assert await client.pod("web").logs()
            async with node("n2", added):
                await client.wait_for("node/n2", "Ready", timeout_s=60)
