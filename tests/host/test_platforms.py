"""Simulated pods, the store on disk, ``sim`` and the CLI need nothing that only Linux has."""

import errno
import os
import signal
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from kube_actors.cli.demo import scenario
from kube_actors.host import allocate, files, read_at, sync_data, write_at

ROOT = Path(__file__).parents[2]
COMMAND = "from kube_actors.cli import main; main()"
LINUX_ONLY = (
    "host/time_skipping/",
    "host/features/trial.py",
    "host/redirect.py",
    "net/namespaces/holder.py",
    "node/runtimes/process/",
    "node/runtimes/oci/",
    "simulation/files/fuse/",
    "simulation/processes/shim/",
    "operators/runners/namespace_init.py",
)
ON_DISK = """
import os, sys
from pathlib import Path
from kube_actors import Cluster, InvalidConfig
from kube_actors.cluster import DataDirectoryError
from kube_actors.testing import BlockingCluster

small = dict(masters=1, nodes=1, runtime="simulated", data_dir=sys.argv[1])
pod = "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: a}]}}"
with BlockingCluster(**small) as cluster:
    cluster.apply(pod)
    cluster.wait_for("pod/a", "Ready")
    try:
        BlockingCluster(**small).start()
    except DataDirectoryError:
        print("locked")
with BlockingCluster(**small) as cluster:
    print(cluster.get("pods", "a", "default")["status"]["phase"])
try:
    Cluster()
except InvalidConfig as error:
    print(error)
print(os.environ.get("FULLY_SYNCED"))
"""


def on(platform: str, code: str, *arguments: object) -> list[str]:
    return [sys.executable, "-m", "tests.host.other_platform", platform, code, *map(str, arguments)]


def output_of(command: list[str]) -> list[str]:
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout.splitlines()


@pytest.mark.system
@pytest.mark.parametrize(("platform", "fully_synced"), [("macos", "yes"), ("windows", "None")])
def test_a_cluster_stores_its_data_on_disk_on_each_imitated_platform(
    platform: str, fully_synced: str, tmp_path: Path
) -> None:
    locked, phase, rejection, synced = output_of(on(platform, ON_DISK, tmp_path))
    assert (locked, phase, synced) == ("locked", "Running", fully_synced)
    assert "needs Linux" in rejection
    assert "--runtime simulated" in rejection


@pytest.mark.system
def test_the_up_command_starts_and_stops_on_windows_without_asyncio_signal_handlers(
    tmp_path: Path,
) -> None:
    options = ("--runtime=simulated", "--masters=1", "--nodes=1", "--listen=127.0.0.1:0")
    command = on("windows", COMMAND, "up", *options, f"--kubeconfig={tmp_path / 'config'}")
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True) as up:
        assert up.stdout is not None
        first = up.stdout.readline()
        up.send_signal(signal.SIGTERM)
        rest = up.stdout.read()
    assert "are ready" in first
    assert (up.returncode, rest.splitlines()[-1]) == (0, "stopped")


@pytest.mark.system
def test_on_windows_linux_only_commands_say_that_they_need_linux_and_portable_modules_import() -> (
    None
):
    code = """
import importlib, pathlib, sys
from click.testing import CliRunner
from kube_actors.cli import main
for line in sys.argv[1:]:
    done = CliRunner().invoke(main, line, catch_exceptions=False)
    print(done.exit_code, "Linux" in done.stderr or done.stderr)
for path in sorted(pathlib.Path("kube_actors").rglob("[!_]*.py")):
    try:
        importlib.import_module(".".join(path.with_suffix("").parts))
    except Exception as error:
        print(path.relative_to("kube_actors"), error)
"""
    lines = (
        "test --python examples/operators/hot_loop.py --setup examples/operators/setup.yaml",
        "test --operator true --setup examples/operators/setup.yaml",
        "lab maelstrom --duration 1 /bin/cat",
    )
    output = output_of(on("windows", code, *lines))
    assert output[: len(lines)] == ["2 True"] * len(lines)
    failures = output[len(lines) :]
    assert failures
    assert [line for line in failures if not line.startswith(LINUX_ONLY)] == []


@pytest.mark.system
def test_on_windows_the_run_command_simulates_pods_and_returns_the_commands_exit_code() -> None:
    command = on("windows", COMMAND, "run", "--", "sh", "-c", 'test -f "$KUBECONFIG" && exit 7')
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 7, done.stderr
    assert "pods are simulated, because real pods need Linux" in done.stderr


@pytest.mark.system
def test_the_demo_passes_with_simulated_pods_if_real_pods_are_unavailable(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(scenario, "runs_processes", lambda: False)
    scenario.run_demo(backend="trio", manifest=None)
    output = capsys.readouterr().out
    assert "Pods are coroutines, because real pods need Linux" in output
    assert "Every step passed" in output


@pytest.mark.system
def test_a_campaign_writes_its_report_on_each_imitated_platform(tmp_path: Path) -> None:
    options = ("--seeds=0..0", "--scenario=raft-3", f"--report={tmp_path}")
    done = subprocess.run(on("windows", COMMAND, "sim", "run", *options), cwd=ROOT, check=False)
    assert (done.returncode, (tmp_path / "report.html").exists()) == (0, True)


@pytest.mark.parametrize(("number", "falls_back"), [(errno.ENOTSUP, True), (errno.EIO, False)])
def test_sync_data_falls_back_to_fsync_only_if_f_fullfsync_is_unsupported(
    number: int, falls_back: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: int) -> None:
        raise OSError(number, "no")

    synced: list[int] = []
    monkeypatch.setattr(files, "fcntl", SimpleNamespace(F_FULLFSYNC=51, fcntl=fail))
    monkeypatch.setattr(os, "fsync", synced.append)
    if falls_back:
        sync_data(7)
    else:
        with pytest.raises(OSError, match="no"):
            sync_data(7)
    assert synced == ([7] if falls_back else [])


def test_a_file_is_allocated_and_written_without_posix_fallocate_or_pwritev(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr(os, "posix_fallocate", raising=False)
    monkeypatch.delattr(os, "pwritev")
    size = (1 << 20) + 5
    with (tmp_path / "file").open("w+b", buffering=0) as file:
        allocate(file.fileno(), size)
        assert write_at(file.fileno(), [b"a", b"\nb"], 2) == 3
        assert read_at(file.fileno(), 2 * size, 0) == b"\0\0a\nb".ljust(size, b"\0")


LACKS = """
import ctypes, os, socket, subprocess, sys, pathlib
print(sys.platform)
for attempt in (
    lambda: os.eventfd(0),
    lambda: pathlib.Path("/proc/self/status").stat(),
    lambda: os.listdir("/sys"),
    lambda: socket.socket().bind(("127.0.0.2", 0)),
    lambda: socket.socket(socket.AF_UNIX).bind("\\0abstract"),
    lambda: subprocess.run(["unshare", "--version"]),
    lambda: ctypes.CDLL(None).prctl,
):
    try:
        print("works:", attempt())
    except (AttributeError, OSError):
        print("missing")
"""


def test_the_imitation_of_macos_lacks_linux_only_features() -> None:
    assert output_of(on("macos", LACKS)) == ["darwin", *["missing"] * 7]


def test_pki_init_on_macos_says_that_it_needs_linux(tmp_path: Path) -> None:
    command = on("macos", COMMAND, "pki", "init", tmp_path / "pki")
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert (done.returncode, "use Linux" in done.stderr) == (1, True), done.stderr
    assert os.listdir(tmp_path) == []
