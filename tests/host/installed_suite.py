"""A short tour of the installed wheel, which ``make platforms`` runs on each platform.

Every program runs in an empty directory, with warnings as errors. It needs no shell.
"""

import os
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from tests.examples.manual import Block, read_blocks

IS_LINUX = sys.platform == "linux"
README = [block for block in read_blocks() if block.page == "README.md" and block.runs]
SIMULATED = "pods are simulated, because real pods need Linux"

CLIENT = """
import anyio
from kube_actors import connect

async def deploy():
    async with connect() as client:
        await client.apply("examples/web")
        await client.wait_for("deployment/web", "condition=Available", timeout_s=200)

def test_deploy():
    anyio.run(deploy)
"""
FIXTURES = """
import pytest

@pytest.fixture
def anyio_backend():
    return "asyncio"

@pytest.mark.cluster(nodes=2)
def test_kubeconfig(cluster, kubeconfig):
    anyio.run(deploy)
    assert len(cluster.items("pods", "default")) == 3

@pytest.mark.cluster(nodes=2)
def test_reset(cluster):
    assert cluster.items("pods", "default") == []

@pytest.mark.anyio
async def test_async(async_cluster):
    assert len(await async_cluster.client.items("nodes")) == 1

def test_session(session_cluster):
    assert len(session_cluster.items("pods", "default")) == 3
"""
# Windows cannot send Ctrl-C to one other process, so this one raises it when its stdin closes.
INTERRUPTIBLE = """
import signal, sys, threading
from kube_actors.cli import main

def interrupt():
    sys.stdin.read()
    signal.raise_signal(signal.SIGINT)

threading.Thread(target=interrupt, daemon=True).start()
main()
"""
ORDINARY_CODE = """
import sys, anyio, kube_actors
from time import monotonic, sleep

async def echo(stream):
    async with stream:
        await anyio.to_thread.run_sync(sleep, 60)
        await stream.send(await stream.receive())

async def main():
    listener = await anyio.create_tcp_listener(local_host="127.0.0.1", local_port=80)
    async with listener, anyio.create_task_group() as tasks:
        tasks.start_soon(listener.serve, echo)
        with anyio.fail_after(99):
            async with await anyio.connect_tcp("127.0.0.1", 80) as stream:
                await stream.send(b"hello")
                print(await stream.receive(), round(monotonic()))
        tasks.cancel_scope.cancel()

kube_actors.run(main, virtual_time=True, backend=sys.argv[1])
"""


@pytest.fixture(autouse=True)
def empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONWARNINGS", "error")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))


def check_output(output: str) -> str:
    # A warning in a finalizer or a thread does not change the exit code.
    assert "Warning: " not in output, output
    assert "Traceback" not in output, output
    return output


def python(*arguments: str, code: int = 0) -> str:
    command = [sys.executable, *arguments]
    done = subprocess.run(command, input=b"", capture_output=True, timeout=600, check=False)
    output = (done.stdout + done.stderr).decode(errors="replace")
    assert done.returncode == code, output
    return check_output(output)


def cli(line: str, *more: str, code: int = 0) -> str:
    return python("-m", "kube_actors", *shlex.split(line), *more, code=code)


@pytest.mark.parametrize("block", [block for block in README if block.file], ids=lambda b: b.file)
def test_readme_program(block: Block) -> None:
    assert block.file
    Path(block.file).write_text(block.text, encoding="utf-8")
    python(*(["-m", "pytest"] if block.file.startswith("test_") else []), block.file)


def test_readme_commands() -> None:
    commands = [(command, block) for block in README for command, _ in block.commands]
    ours = [(command, block) for command, block in commands if command.startswith("kube-actors ")]
    assert ours
    for command, block in ours:
        cli(command.removeprefix("kube-actors "), code=int(block.note.removeprefix("exit ") or 0))


def test_run_returns_the_exit_code_and_removes_the_kubeconfig() -> None:
    cli("examples web")
    ending = "test_deploy(); import os; print(os.environ['KUBECONFIG']); raise SystemExit(7)"
    output = cli("run --", sys.executable, "-c", CLIENT + ending, code=7)
    assert (SIMULATED in output) != IS_LINUX
    kubeconfig = Path(output.splitlines()[0])
    assert (kubeconfig.name, kubeconfig.parent.exists()) == ("kubeconfig", False)
    assert "was not found" in cli("run -- no-such-program", code=127)


def test_pytest_option_and_fixtures() -> None:
    cli("examples web")
    Path("test_user.py").write_text(CLIENT + FIXTURES, encoding="utf-8")
    output = python("-m", "pytest", "--kube-actors", "test_user.py")
    assert "5 passed" in output
    assert (SIMULATED in output) != IS_LINUX


def test_up_serves_commands_until_ctrl_c_and_its_data_opens_again() -> None:
    options = "--nodes 1 --data-dir data --listen 127.0.0.1:0 --kubeconfig kubeconfig --dashboard"
    command = [sys.executable, "-c", INTERRUPTIBLE, "up", *options.split()]
    streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with subprocess.Popen(command, errors="replace", **streams) as up:
        output = ""
        while "then: " not in output:
            line = up.stdout.readline()
            assert line, output
            output += line
        assert "leads" in cli("status")
        cli("store snapshot save backup")
        cli("chaos inject kill leader")
        output += up.communicate(timeout=200)[0]
    assert (up.returncode, check_output(output).splitlines()[-1]) == (0, "stopped")
    assert (SIMULATED in output) != IS_LINUX
    assert ("$env:KUBECONFIG" in output) == (os.name == "nt")
    cli("store snapshot restore backup --data-dir restored")
    assert "leads" in cli(
        "run --masters 3 --data-dir data --", sys.executable, "-m", "kube_actors", "status"
    )


def test_the_demo_passes() -> None:
    output = cli("demo")
    assert "Every step passed" in output
    assert ("Pods are coroutines" in output) != IS_LINUX


def test_lab_finds_reports_and_replays_a_bug() -> None:
    output = cli("lab run primary-backup --seeds 2..3 --jobs 2 --report out", code=1)
    assert "seed 2 violates linearizability at " in output
    assert Path("out/seed-2.html").exists()
    assert "linearizability" in cli("lab step --trace out/seed-2.trace.json --print", code=1)
    assert "states" in cli("lab explore two-phase-commit --nodes 3")


def test_simulation_writes_its_report() -> None:
    cli("sim run --seeds 0..1 --scenario raft-3 --jobs 2 --report out")
    assert Path("out/report.html").exists()


def test_a_cluster_runs_on_virtual_time() -> None:
    cli("examples gang_scheduler")
    assert "3 created, 3 bound" in python("examples/gang_scheduler.py")


@pytest.mark.parametrize("backend", ["asyncio", "trio"] if IS_LINUX else ["asyncio"])
def test_threads_clocks_and_sockets_follow_virtual_time(backend: str) -> None:
    assert python("-c", ORDINARY_CODE, backend).strip() == "b'hello' 60"


def test_an_operator_is_tested_or_the_platform_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    cli("examples operators")
    monkeypatch.chdir("examples/operators")
    line = "test --python swallowed_conflict.py --setup setup.yaml --step resize.yaml"
    if os.name == "nt":
        assert "Windows" in cli(line, code=2)
    else:
        assert "final-state" in cli(f"{line} --explore --findings 1 --jobs 2", code=1)
