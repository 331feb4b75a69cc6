"""The whole kubelet over real processes, given pods that want what is not theirs."""

from pathlib import Path

import anyio
import pytest

from kube_actors.node import ExtraMount
from tests.client.fake_apiserver import config_map
from tests.node.test_kubelet_process import open_process_node, shell

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.linux("real pods")]


async def test_a_sub_path_may_not_lead_out_even_after_expansion_or_through_a_link(
    tmp_path: Path,
) -> None:
    outside = tmp_path / "outside"
    outside.mkdir()
    host = tmp_path / "host"
    host.mkdir()
    (host / "link").symlink_to(outside)
    volumes = [{"name": "v", "hostPath": {"path": "/host"}}]
    mount = {"name": "v", "mountPath": "/data"}
    extra_mounts = (ExtraMount.parse(f"{host}:/host"),)
    async with open_process_node(tmp_path / "node", extra_mounts=extra_mounts) as node:
        up = [{"name": "UP", "value": "../outside"}]
        for name, more in (
            ("expanded", {"subPathExpr": "$(UP)/new"}),
            ("linked", {"subPath": "link/new"}),
        ):
            containers = shell("exec sleep 100", env=up, volumeMounts=[{**mount, **more}])
            node.add_pod(name, containers=containers, volumes=volumes)
            await node.wait_waiting(name, "CreateContainerConfigError")
            message = node.container(name)["state"]["waiting"]["message"]
            assert "must stay inside the volume" in message
        inside = shell("exec sleep 100", volumeMounts=[{**mount, "subPath": "a/b"}])
        node.add_pod("inside", containers=inside, volumes=volumes)
        await node.wait_ready("inside")
    assert (host / "a" / "b").is_dir()
    assert list(outside.iterdir()) == []


async def test_files_of_volumes_have_the_modes_that_were_asked_for(tmp_path: Path) -> None:
    volumes = [
        {
            "name": "v",
            "configMap": {
                "name": "cm",
                "defaultMode": 0o440,
                "items": [{"key": "a", "path": "a"}, {"key": "b", "path": "d/b", "mode": 0o600}],
            },
        }
    ]
    async with open_process_node(tmp_path) as node:
        node.world.add(config_map("cm", a="1", b="2"))
        mounts = [{"name": "v", "mountPath": "/v"}]
        node.add_pod(
            "web", containers=shell("exec sleep 100", volumeMounts=mounts), volumes=volumes
        )
        await node.wait_ready("web")
        uid = node.pod("web")["metadata"]["uid"]
        volume = tmp_path / "pods" / uid / "volumes" / "v"
        assert (volume / "a").stat().st_mode & 0o777 == 0o440
        assert (volume / "d" / "b").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(
    ("kind", "made", "fits"),
    [
        ("Directory", "file", False),
        ("DirectoryOrCreate", "file", False),
        ("File", "directory", False),
        ("FileOrCreate", "directory", False),
        ("Socket", "file", False),
        ("CharDevice", "file", False),
        ("BlockDevice", "file", False),
        ("DirectoryOrCreate", "", True),
        ("FileOrCreate", "", True),
        ("", "file", True),
        ("", "", True),
    ],
)
async def test_a_host_path_is_what_it_says_it_is(
    kind: str, made: str, fits: bool, tmp_path: Path
) -> None:
    path = tmp_path / "path"
    if made == "file":
        path.write_text("")
    elif made:
        path.mkdir()
    volumes = [{"name": "v", "hostPath": {"path": str(path), "type": kind}}]
    extra_mounts = (ExtraMount.parse(str(tmp_path)),)
    async with open_process_node(tmp_path / "node", extra_mounts=extra_mounts) as node:
        mounts = [{"name": "v", "mountPath": "/v"}]
        node.add_pod(
            "web", containers=shell("exec sleep 100", volumeMounts=mounts), volumes=volumes
        )
        if fits:
            await node.wait_ready("web")
            assert await anyio.Path(path).exists()
        else:
            await node.wait(lambda: "FailedMount" in node.events())
