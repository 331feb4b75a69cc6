"""A failed child process is never reported as a success, however SIGCHLD is handled."""

import signal
import subprocess
import sys

import pytest

from kube_actors import Cluster
from kube_actors.host import run_child
from kube_actors.net.namespaces.tools import run_tool
from kube_actors.node.runtimes.process import group


@pytest.fixture(autouse=True)
def ignored_sigchld():
    before = signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    yield
    signal.signal(signal.SIGCHLD, before)


@pytest.mark.parametrize(
    ("script", "code"), [("exit 0", 0), ("exit 3", 3), ("kill -9 $$", 137), ("kill -9 $PPID", 255)]
)
def test_run_child_returns_the_exit_code_and_the_output(script, code):
    done = run_child(["sh", "-c", f"cat; {script}"], stdin=b"no newline")
    assert (done.returncode, done.stdout) == (code, b"no newline")


def test_run_child_raises_for_a_missing_program_or_a_timeout():
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # Or a failed Popen warns that it still runs.
    with pytest.raises(FileNotFoundError):
        run_child(["/no/such/program"])
    with pytest.raises(subprocess.TimeoutExpired):
        run_child(["sleep", "60"], timeout_s=0.01)


@pytest.mark.anyio
@pytest.mark.real_time
async def test_a_network_tool_that_fails_raises_an_error():
    with pytest.raises(OSError, match="nft: wrong"):
        await run_tool("nft", ["/bin/sh", "-c", "echo wrong >&2; exit 1"], ())


@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.linux("real pods")
async def test_a_pod_fails_and_names_the_cause_if_its_exit_status_is_lost(monkeypatch):
    monkeypatch.setattr(group, "pidfd_exit_status", lambda _: None)
    async with Cluster(masters=1, nodes=1, isolation="none") as cluster:
        await cluster.client.apply(
            "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {restartPolicy: Never,"
            " containers: [{name: a, image: busybox, command: ['false']}]}}"
        )
        pod = await cluster.wait_for(
            "pod/a", lambda pod: pod["status"]["phase"] in ("Failed", "Succeeded")
        )
    ended = pod["status"]["containerStatuses"][0]["state"]["terminated"]
    assert (ended["exitCode"], ended["reason"]) == (255, "Unknown")
    assert "SIGCHLD" in ended["message"]


@pytest.mark.system
def test_kube_actors_run_returns_its_commands_exit_code_even_if_sigchld_is_ignored():
    run = [sys.executable, "-m", "kube_actors", "run", "--runtime", "simulated"]
    with subprocess.Popen([*run, "--", "sh", "-c", "exit 7"]) as process:
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    assert process.returncode == 7
