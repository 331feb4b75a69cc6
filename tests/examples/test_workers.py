"""``examples/workers.py`` under uvicorn: one worker holds the cluster, and another takes over."""

import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

import httpx
import pytest

pytestmark = pytest.mark.system
EXAMPLES = Path(__file__).parents[2] / "examples"


def test_another_worker_takes_over_with_the_data_when_the_holder_is_killed(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as spare:
        environment = {**os.environ, "CLUSTER_LISTEN": f"127.0.0.1:{spare.getsockname()[1]}"}
    path = str(tmp_path / "web")
    argv = [sys.executable, "-m", "uvicorn", "--app-dir", EXAMPLES, "--workers", "2"]
    argv += ["--no-access-log", "--timeout-worker-healthcheck", "60", "workers:app"]
    # Requests wait in this socket's backlog until a worker has started.
    door = socket.create_server(path, family=socket.AF_UNIX)
    options = {"cwd": tmp_path, "env": environment, "pass_fds": [door.fileno()], "text": True}
    with (
        door,
        subprocess.Popen(
            [*argv, f"--fd={door.fileno()}"], stdout=subprocess.PIPE, **options
        ) as server,
        httpx.Client(
            transport=httpx.HTTPTransport(uds=path),
            base_url="http://web",
            headers={"Connection": "close"},
            timeout=60,
        ) as web,
    ):
        try:
            first = int(server.stdout.readline().split()[1])
            assert "kept" in web.post("/?name=kept").json()["namespaces"]
            os.kill(first, signal.SIGKILL)
            assert int(server.stdout.readline().split()[1]) != first
            assert "kept" in web.get("/").json()["namespaces"]
        finally:
            server.terminate()
    assert (tmp_path / "cluster-data/shutdown").exists()
