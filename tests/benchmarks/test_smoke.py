"""Every benchmark runs at its smoke size and says what it measured."""

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
NAMES = sorted(
    f"benchmarks.{path.parent.name}.{path.stem}"
    for path in ROOT.glob("benchmarks/*/*.py")
    if path.parent.name != "harness"
)


def test_the_manual_names_benchmarks_that_exist() -> None:
    page = (ROOT / "docs/benchmarks.md").read_text(encoding="utf-8")
    named = set(re.findall(r"benchmarks\.\w+\.\w+", page))
    assert len(named) > 5
    assert named <= set(NAMES)


@pytest.fixture(scope="module")
def exit_code_of() -> Iterator[Callable[..., int]]:
    """Give a function that sends a line to the fork server. A timeout ends that server."""
    servers: list[subprocess.Popen[str]] = []

    def stop(server: subprocess.Popen[str]) -> None:
        with server:
            os.killpg(server.pid, signal.SIGKILL)

    def run(*words: object) -> int:
        server = servers.pop() if servers else start_fork_server()
        assert server.stdout
        try:
            print(json.dumps(list(map(str, words))), file=server.stdin, flush=True)
            code = int(server.stdout.readline())
        except BaseException:
            stop(server)
            raise
        servers.append(server)
        return code

    yield run
    for server in servers:
        server.communicate()


def start_fork_server() -> subprocess.Popen[str]:
    command, pipe = [sys.executable, "-m", "tests.benchmarks.fork_server"], subprocess.PIPE
    return subprocess.Popen(
        command, cwd=ROOT, stdin=pipe, stdout=pipe, text=True, start_new_session=True
    )


@pytest.mark.system
@pytest.mark.parametrize("name", NAMES)
def test_a_benchmark_reports_its_figures(
    name: str, exit_code_of: Callable[..., int], tmp_path: Path
) -> None:
    stdout, stderr = tmp_path / "stdout", tmp_path / "stderr"
    assert exit_code_of(stdout, stderr, name, "--smoke", "--json") == 0, stderr.read_text("utf-8")
    records = [json.loads(line) for line in stdout.read_text("utf-8").splitlines()]
    assert records
    for record in records:
        assert record["machine"]
        assert record["workload"]
        for figure in record["figures"]:
            # Memory is a difference of two readings, which at this size can be below zero.
            assert figure["value"] >= 0 or "memory" in figure["what"]
            assert figure["unit"]
