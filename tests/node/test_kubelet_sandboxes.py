"""What a whole kubelet puts into containers that have mounts of their own."""

from pathlib import Path
from typing import Any

import pytest

from kube_actors.client import LogChunk, ReadLog
from kube_actors.node.runtimes.process.sandbox import launching
from tests.client.fake_apiserver import config_map
from tests.node.kubelet_world import NODE, Node
from tests.node.runtimes.namespaces import namespaces_refused
from tests.node.test_kubelet_process import open_process_node, shell

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system]


@pytest.fixture(scope="module")
def isolated() -> None:
    if refused := namespaces_refused():
        pytest.skip(refused)


async def said(node: Node, name: str) -> str:
    parts: list[bytes] = []
    async with node.world.system.client(f"client/{name}") as actor:
        request = ReadLog("default", name, container="web", follow=True)
        async with actor.stream(f"kubelet/{NODE}", request) as chunks:
            async for chunk in chunks:
                assert isinstance(chunk, LogChunk)
                parts.append(chunk.data)
    return b"".join(parts).decode()


@pytest.mark.usefixtures("isolated")
async def test_a_pod_finds_its_names_and_its_volumes_where_every_program_looks(
    tmp_path: Path,
) -> None:
    volumes: list[dict[str, Any]] = [
        {"name": "m", "configMap": {"name": "web"}},
        {"name": "fast", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}},
    ]
    mounts = [
        {"name": "m", "mountPath": "/etc/web/it", "subPath": "message"},
        {"name": "m", "mountPath": "/config"},
        {"name": "fast", "mountPath": "/fast"},
    ]
    init = {**shell("echo from-init > /fast/x", volumeMounts=mounts)[0], "name": "init"}
    script = """
        hostname; cat /etc/hostname /etc/web/it /config/message /fast/x
        touch /config/x 2>/dev/null || echo read-only
        stat -f -c %T /fast
        grep -c "$POD_IP.web.db" /etc/hosts; tail -1 /etc/hosts; cat /etc/resolv.conf
    """
    async with open_process_node(tmp_path, cluster_dns=("10.96.0.10",)) as node:
        node.world.add(config_map("web", message="hello\n"))
        node.add_pod(
            "web",
            hostname="web",
            subdomain="db",
            restartPolicy="Never",
            dnsConfig={"searches": ["corp"]},
            hostAliases=[{"ip": "1.2.3.4", "hostnames": ["old", "older"]}],
            initContainers=[init],
            containers=shell(script, volumeMounts=mounts),
            volumes=volumes,
        )
        await node.wait(lambda: node.status("web").get("phase") == "Succeeded")
        lines = (await said(node, "web")).splitlines()
    assert lines[:5] == ["web", "web", "hello", "hello", "from-init"]
    assert lines[5:9] == ["read-only", "tmpfs", "1", "1.2.3.4\told\tolder"]
    assert lines[9].startswith("search default.svc.cluster.local svc.cluster.local cluster.local")
    assert lines[9].endswith(" corp")
    assert lines[10:] == ["nameserver 10.96.0.10", "options ndots:5"]


async def test_a_node_says_once_that_its_kernel_refuses(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    script = tmp_path / "refusing.py"
    script.write_text("import os; os.write(0, b'refused: Operation not permitted')")
    monkeypatch.setattr(launching, "_SCRIPT", script.read_text())
    async with open_process_node(tmp_path / "node") as node:
        for name in ("a", "b"):
            node.add_pod(name, containers=shell("exec sleep 100"))
            await node.wait_ready(name)

        def told() -> list[dict[str, Any]]:
            events = [obj for key, obj in node.world.store.objects.items() if key[0] == "events"]
            return [event for event in events if event["reason"] == "NotIsolated"]

        await node.wait(lambda: bool(told()))
        (event,) = told()
        assert event["involvedObject"]["kind"] == "Node"
        assert event["type"] == "Warning"
        assert "Operation not permitted" in event["message"]
        assert event.get("count", 1) == 1


async def test_without_namespaces_a_pod_is_told_that_its_names_are_the_machines(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(launching, "_SCRIPT", "import os; os.write(0, b'refused: no')")
    async with open_process_node(tmp_path) as node:
        node.add_pod(
            "web",
            dnsConfig={"searches": ["corp"]},
            hostAliases=[{"ip": "1.2.3.4", "hostnames": ["old"]}],
            volumes=[{"name": "v", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}}],
            containers=shell("exec sleep 100"),
        )
        await node.wait(lambda: "NotEnforced" in node.events())
        stored = node.world.store.objects.values()
        told = [each["message"] for each in stored if each.get("reason") == "NotEnforced"]
        assert told == ["this node does not enforce dnsConfig, hostAliases, emptyDir.medium"]


@pytest.mark.usefixtures("isolated")
async def test_nobody_is_asked_for_what_another_pod_has_mounted(tmp_path: Path) -> None:
    spec: dict[str, Any] = {
        "volumes": [{"name": "m", "configMap": {"name": "web"}}],
        "restartPolicy": "Never",
    }
    mounts = [{"name": "m", "mountPath": "/m"}]
    async with open_process_node(tmp_path) as node:
        node.world.add(config_map("web", message="old"))
        probe = {"exec": {"command": ["grep", "-q", "new", "/m/message"]}, "periodSeconds": 1}
        node.add_pod(
            "a",
            containers=shell("exec sleep 100", volumeMounts=mounts, readinessProbe=probe),
            **spec,
        )
        await node.wait(lambda: node.status("a").get("phase") == "Running")
        node.world.change("configmaps", "default", "web", data={"message": "new"})
        await node.wait_ready("a")
        node.world.store.requests.clear()
        node.add_pod("b", containers=shell("cat /m/message", volumeMounts=mounts), **spec)
        await node.wait(lambda: node.status("b").get("phase") == "Succeeded")
        assert await said(node, "b") == "new"
        assert not [each for each in node.world.store.requests if "configmaps" in each.path]
