"""Real processes that try to make the node read, make or follow what is not theirs."""

import os
from pathlib import Path

import pytest

from kube_actors.node.runtimes import Mount, RuntimeRefused
from tests.node.runtimes.test_process import open_bench

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.linux("real pods")]


async def test_a_termination_message_is_read_from_the_containers_own_files_only(
    tmp_path: Path,
) -> None:
    secret, volume = tmp_path / "secret", tmp_path / "volume"
    secret.write_text("hunter2")
    volume.mkdir()
    up = "/".join([".."] * 12)
    async with open_bench(tmp_path / "node", "none") as bench:
        for number, (command, path, said) in enumerate(
            [
                ("mkdir -p dev; echo fine > dev/termination-log", "/dev/termination-log", "fine\n"),
                ("echo fine > data/end", "/data/end", "fine\n"),
                ("true", f"{up}{secret}", ""),
                ("true", f"/{up}{secret}", ""),
                (f"mkdir -p dev; ln -s {secret} dev/end", "/dev/end", ""),
                (f"ln -s {tmp_path} data/out", "/data/out/secret", ""),
                ("mkfifo pipe", "/pipe", ""),
                ("ln -s /dev/zero zero", "/zero", ""),
            ]
        ):
            container = await bench.start(
                "/bin/sh", "-c", command, name=f"c{number}",
                mounts=(Mount("/data", volume),), termination_message_path=path,
            )  # fmt: skip
            ended = await bench.ended(container)
            assert (ended.exit_code, ended.message) == (0, said), command


async def test_a_volume_mounted_below_another_is_not_mounted_through_a_planted_link(
    tmp_path: Path,
) -> None:
    outer, inner, outside = (tmp_path / name for name in ("outer", "inner", "outside"))
    for each in (outer, inner, outside):
        each.mkdir()
    (outer / "x").symlink_to(outside)
    async with open_bench(tmp_path / "node", "none") as bench:
        with pytest.raises(RuntimeRefused, match="is a symbolic link or not a directory"):
            await bench.start("true", mounts=(Mount("/a", outer), Mount("/a/x/y", inner)))
        with pytest.raises(RuntimeRefused, match="leads out of"):
            await bench.start(
                "true", attempt=1, mounts=(Mount("/a", outer),), working_dir="/a/x/new"
            )
        with pytest.raises(RuntimeRefused, match="must not contain"):
            await bench.start("true", attempt=2, working_dir="/../../x")
        with pytest.raises(RuntimeRefused, match="must not contain"):
            await bench.start("true", attempt=3, mounts=(Mount("/../../x", inner),))
    assert list(outside.iterdir()) == []


async def test_what_a_node_keeps_is_its_owners_whatever_the_umask(tmp_path: Path) -> None:
    before = os.umask(0)
    try:
        async with open_bench(tmp_path / "node") as bench:
            await bench.ended(await bench.start("/bin/echo", "x"))
            pods = tmp_path / "node" / "pods"
            assert [each.stat().st_mode & 0o777 for each in (tmp_path / "node", pods)] == [
                0o700
            ] * 2
            assert [pod.stat().st_mode & 0o777 for pod in pods.iterdir()] == [0o700]
            logs = list(pods.rglob("*.log"))
            assert logs
            assert {log.stat().st_mode & 0o777 for log in logs} == {0o600}
    finally:
        os.umask(before)
