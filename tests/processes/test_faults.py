"""Faults in a cluster whose masters and nodes have their own networks, actor systems and disks."""

import os
import time
from collections.abc import Callable
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

import httpx
import pytest

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.cluster import Timings, claim_block
from kube_actors.cluster.processes import (
    MasterOptions,
    MasterProcess,
    NodeOptions,
    NodeProcess,
    PkiDirectory,
    parse_join,
)
from tests.support.polling import NotYet, eventually, until
from tests.support.ports import free_ports

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system("kubectl")]

POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "web"},
    "spec": {"containers": [{"name": "web", "image": "web"}]},
}


@pytest.fixture(autouse=True)
def _poll_slowly(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("tests.support.polling.LOOK_AGAIN_S", 0.1)


class Processes:
    """Three masters and a node in this event loop, connected only by TCP."""

    def __init__(self, directory: Path) -> None:
        ports = free_ports(3)
        claim = claim_block(ports[0])
        claim.close()
        now: Any = {"now_s": time.time(), "entropy": os.urandom}
        pki = PkiDirectory.create(directory / "pki", block=claim.block, **now)
        join = parse_join([f"m{n}=127.0.0.1:{port}" for n, port in enumerate(ports, 1)])
        shared: Any = {"join": join, "pki": pki, "timings": Timings.quick()}
        self.masters = []
        for name in join.names:
            pki.issue(name, ("127.0.0.1",), **now)
            own: Any = {"name": name, "data_dir": directory / name, "listen": ("127.0.0.1", 0)}
            self.masters.append(MasterProcess(MasterOptions(**own, **shared)))
        pki.issue("n1", node=True, **now)
        self.node = NodeOptions(name="n1", runtime="simulated", **shared)

    async def start(self, stack: AsyncExitStack) -> None:
        for master in self.masters:
            await stack.enter_async_context(master)
        for master in self.masters:
            await master.ready()

    async def ask(self, number: int, path: str, code: int = 200, **body: Any) -> Any:
        """Send a request to a master's dashboard."""
        app = self.masters[number - 1].dashboard
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app)) as http:
            headers = {"authorization": f"Bearer {app.token}"}
            response = await http.post(f"http://dashboard/{path}", json=body, headers=headers)
        assert response.status_code == code, response.text
        return response.json()

    async def inject(self, number: int, fault: str, target: str, **fields: Any) -> Any:
        data = {"fault": fault, "targets": [target], **fields}
        return await self.ask(number, "chaos/faults", inject=data)

    async def until(self, condition: Callable[[Any], object], number: int = 2) -> None:
        """Wait until a master's status meets a condition."""

        async def check() -> None:
            if not condition(await self.ask(number, "status")):
                raise NotYet

        await eventually(check)

    async def heal(self) -> None:
        await self.ask(3, "chaos", verb="heal")
        await self.until(lambda status: status["health"].startswith("healthy"))


async def test_faults_reach_other_masters_and_heal_through_any(tmp_path: Path) -> None:
    cluster = Processes(tmp_path)
    async with AsyncExitStack() as stack:
        await cluster.start(stack)
        cut = await cluster.inject(1, "partition", "master/3")
        await cluster.until(lambda status: "store/3 cut off" in status["health"])
        kill = {"fault": "kill", "targets": ["master/1", "master/9"]}
        assert "master/9" in (await cluster.ask(2, "chaos/faults", 400, inject=kill))["error"]
        for number in (1, 2, 3):
            assert (await cluster.ask(number, "status"))["faults"] == {"1": "partition master/3"}
        await cluster.ask(3, "chaos/faults", heal=[cut["id"]])
        await cluster.until(lambda status: status["health"].startswith("healthy"))

        await cluster.ask(2, "chaos", verb="kill", targets=["master/1"])
        await cluster.until(lambda status: not status["masters"]["master/1"]["up"])
        await cluster.until(lambda status: status["health"].startswith("DEGRADED"), 1)
        assert (await cluster.ask(1, "rows"))["revision"]
        loss = {"fault": "disk-loss", "targets": ["store/2", "store/3"]}
        assert "majority" in (await cluster.ask(1, "chaos/faults", 400, inject=loss))["error"]
        await cluster.heal()

        await cluster.inject(1, "disk-loss", "store/3")
        await cluster.until(lambda status: "store/3 unreachable" in status["health"])
        await cluster.heal()


async def test_faults_reach_a_node_and_its_pods_and_survive_its_restart(tmp_path: Path) -> None:
    cluster = Processes(tmp_path)

    async def container(condition: Callable[[Any], object]) -> None:
        async def check() -> None:
            pod = await cluster.masters[0].client.get("pods", "web", "default")
            if not any(map(condition, pod["status"].get("containerStatuses", ()))):
                raise NotYet

        await eventually(check, StatusError, ActorError)

    async with AsyncExitStack() as stack:
        await cluster.start(stack)
        async with NodeProcess(cluster.node) as node:
            await node.ready()
            await eventually(lambda: cluster.masters[0].client.apply(POD), StatusError)
            await container(lambda each: each["ready"])
            await cluster.inject(3, "oom-kill", "pod/web")
            await container(lambda each: "OOMKilled" in str(each) and each["ready"])
            await cluster.inject(3, "unready", "pod/web")
            await container(lambda each: not each["ready"])
            await cluster.heal()
            await container(lambda each: each["ready"])
            await cluster.inject(2, "kill", "proxy/n1")
            await until(lambda: not node.network.knows("proxy/n1"))
        async with NodeProcess(cluster.node) as node:
            await until(lambda: node.network.knows("kubelet/n1"))
            await until(lambda: not node.network.knows("proxy/n1"))
            await cluster.heal()
            await until(lambda: node.network.knows("proxy/n1"))
            await cluster.inject(1, "shutdown", "node/n1")
            await cluster.until(lambda status: not status["nodes"]["n1"]["up"])
            await cluster.ask(2, "chaos", verb="revive", targets=["node/n1"])
            await cluster.until(lambda status: status["nodes"]["n1"]["up"])
            brief = {"fault": "pause", "targets": ["node/*"]}
            await cluster.ask(1, "chaos/faults", inject=brief, forS=0.2)
            await cluster.until(lambda status: "faults" not in status)


async def test_a_master_names_the_full_disk_of_another(tmp_path: Path) -> None:
    cluster = Processes(tmp_path)
    async with AsyncExitStack() as stack:
        await cluster.start(stack)
        await cluster.inject(1, "disk-full", "store/3")
        await cluster.until(lambda status: "no space left" in str(status["masters"]["master/3"]))
