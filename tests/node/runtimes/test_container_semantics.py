"""Process containers behave like real ones: a writable layer, PID 1, users and stock images."""

import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import anyio
import pytest

from kube_actors.node import Image
from kube_actors.node.runtimes import (
    ContainerConfig,
    Mount,
    SandboxConfig,
    Security,
    namespaces_unavailable,
)
from kube_actors.node.runtimes.process.sandbox import launching
from kube_actors.node.serving.machine import disk_usage_of
from tests.node.runtimes.test_process import IP, UID, Bench, open_bench
from tests.node.runtimes.test_sandboxes import said, volume

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system]
NAME = f"kube-actors-test-{os.getpid()}"
DIRECTORIES = ["/etc", "/etc/app", "/home", "/opt", "/usr/local/bin", "/var/log", "/var/tmp"]
WRITE = f"for d in {' '.join(DIRECTORIES)}; do mkdir $d/{NAME} 2>&- && echo $d; done"
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="it switches users")


@pytest.fixture(autouse=True)
def namespaces() -> None:
    if reason := namespaces_unavailable():
        pytest.skip(reason)


async def output(bench: Bench, image: str, *args: str, **fields: Any) -> str:
    config = ContainerConfig(
        UID, "c", len(bench.runtime.containers(UID)), image, (), args, **fields
    )
    container = await bench.runtime.create_container(config, time.time())
    await bench.runtime.start_container(container, time.time())
    return (await bench.log(container)).strip()


async def test_writes_reach_neither_the_machine_nor_another_container(tmp_path: Path) -> None:
    mounts = (Mount("/etc/app/config", volume(tmp_path)),)
    async with open_bench(tmp_path / "node") as bench:
        first = await bench.start("sleep", "100", name="first", mounts=mounts)
        assert (
            await bench.runtime.exec(first, ["sh", "-c", WRITE], 60)
        ).output.split() == DIRECTORIES
        for attempt in range(2):
            assert await said(bench, WRITE, mounts=mounts, attempt=attempt) == DIRECTORIES
        assert await said(bench, ": >> /etc/passwd && echo opened") == ["opened"]
    assert [path for path in DIRECTORIES if NAME in entries(path)] == []


def entries(path: str) -> list[str]:
    return os.listdir(path) if os.path.isdir(path) else []


@needs_root
@pytest.mark.skipif(not shutil.which("setpriv"), reason="setpriv of util-linux is missing")
def test_an_ordinary_user_can_write_to_directories_of_root() -> None:
    test = test_writes_reach_neither_the_machine_nor_another_container.__name__
    script = f"import anyio, sys, {__name__} as t; anyio.run(t.{test}, t.Path(sys.argv[1]))"
    # The capability lets the user load this Python, wherever it is. Containers do not get it.
    user = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
    user += ["--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"]
    # As in Docker, /etc has a mount below it, so the kernel refuses to overlay it as a whole.
    docker = ["unshare", "-m", "sh", "-c", 'mount --bind /etc/hosts /etc/hosts && exec "$@"', "sh"]
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        os.chown(directory, 65534, 65534)
        subprocess.run([*docker, *user, sys.executable, "-c", script, directory], check=True)


async def test_a_read_only_root_leaves_only_volumes_writable(tmp_path: Path) -> None:
    mounts, security = (Mount("/opt", volume(tmp_path)),), Security(read_only_root=True)
    async with open_bench(tmp_path / "node") as bench:
        assert await said(bench, WRITE, mounts=mounts, security=security) == ["/opt"]


@pytest.mark.parametrize(
    ("layer", "reported", "is_writable"),
    [("", "read-only in pods", False), ("memory-layer", "kept in memory", True)],
)
async def test_fallbacks_keep_volumes_and_are_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, layer: str, reported: str, is_writable: bool
) -> None:
    monkeypatch.setattr(launching.Launcher, "layer", layer)
    mounts = (Mount("/etc/app/config", volume(tmp_path, message="hello\n")),)
    async with open_bench(tmp_path / "node") as bench:
        lines = await said(bench, f"cat /etc/app/config/message; {WRITE}", mounts=mounts)
        assert (lines[0], "/var/log" in lines) == ("hello", is_writable)
        assert reported in bench.runtime.shortcoming()


async def test_the_layer_counts_as_ephemeral_storage_until_the_restart(tmp_path: Path) -> None:
    async with open_bench(tmp_path) as bench:
        if reason := bench.runtime.shortcoming():
            pytest.skip(reason)
        used = []
        for attempt, script in enumerate((f"head -c 2M /dev/urandom > /var/log/{NAME}", "true")):
            await bench.ended(await bench.start("sh", "-c", script, attempt=attempt))
            used.append(disk_usage_of(tmp_path / "pods" / UID, {}).size_bytes >> 20)
        assert used == [2, 0]


@pytest.mark.parametrize(("shared", "expected"), [(False, ["1"]), (True, [])])
async def test_pid_1_ignores_signals_unless_the_pod_shares_its_processes(
    tmp_path: Path, shared: bool, expected: list[str]
) -> None:
    async with open_bench(tmp_path) as bench:
        pod = SandboxConfig(UID, "default", "p", IP, "n1", tmp_path / "p", shares_processes=shared)
        await bench.runtime.run_sandbox(pod, time.time())
        assert await said(bench, "p=${$}; kill $p; kill -9 $p; echo $p") == expected


async def test_a_debug_container_sees_its_target_as_pid_1(tmp_path: Path) -> None:
    async with open_bench(tmp_path) as bench:
        await bench.start("sleep", "100")
        assert await said(bench, "cat /proc/1/comm", name="debug", target="c") == ["sleep"]


async def test_a_program_that_is_still_starting_gets_its_stop_signal(tmp_path: Path) -> None:
    script = "sleep 0.2; trap 'exit 7' TERM; sleep 100 & wait"
    async with open_bench(tmp_path) as bench:
        container = await bench.start("sh", "-c", script)
        await bench.runtime.stop_container(container, 10, time.time())
        assert (await bench.ended(container)).exit_code == 7


async def test_an_entry_sets_the_user_and_run_as_user_overrides_it(tmp_path: Path) -> None:
    image = Image(user="1000:100", working_dir="/home/app-user/work")
    script = "touch file && echo $(id -u):$(id -g)"
    async with open_bench(tmp_path) as bench:
        bench.runtime.catalogue = bench.runtime.catalogue.with_images({"app": image})
        non_root, other = Security(non_root=True), Security(user=7, group=8)
        assert await output(bench, "app", "sh", "-c", script, security=non_root) == "1000:100"
        assert await output(bench, "app", "sh", "-c", script, security=other) == "7:8"


async def test_stock_images_run_their_arguments(tmp_path: Path) -> None:
    script = "import anyio, kube_actors, sys; print(sys.prefix, anyio.__file__)"
    async with open_bench(tmp_path) as bench:
        assert await output(bench, "busybox:1.36", "echo", "a") == "a"
        assert await output(bench, "bash:5", "-c", "echo {a,b}") == "a b"
        found = await output(bench, "python:3", "python", "-c", script, security=Security(user=999))
        assert found == f"{sys.prefix} {anyio.__file__}"


@needs_root
async def test_another_user_sees_only_the_program_in_a_private_directory(tmp_path: Path) -> None:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as private:
        place = volume(Path(private), program=f"ls {private}/volume", secret="")
        async with open_bench(tmp_path) as bench:
            images = {"app": Image(("sh", f"{place}/program"), user=999)}
            bench.runtime.catalogue = bench.runtime.catalogue.with_images(images)
            assert await output(bench, "app") == "program"
