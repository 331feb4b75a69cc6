"""A fork must not hide a failure, outlive its client, or stay in the machine's network."""

import os
import signal
import subprocess

import pytest

from tests.fork_server import Forked, offline_module, preloaded_python

pytestmark = pytest.mark.system

WAITS = "import time; print('ready'); time.sleep(60); print('survived')"


@pytest.mark.parametrize(("ending", "code"), [("", 0), ("exit(3)", 3), ("exit('no')", 1), ("x", 1)])
def test_a_program_has_the_callers_context_and_its_own_exit_code(ending, code, tmp_path):
    program = f"import os, sys\nprint(input(), os.environ['A'], sys.argv[1], end='')\n{ending}"
    (tmp_path / "program.py").write_text(program, encoding="utf-8")
    command = [preloaded_python(), "program.py", "3"]
    done = subprocess.run(
        command, input=b"1", env={"A": "2"}, cwd=tmp_path, capture_output=True, check=False
    )
    assert (done.stdout, done.returncode) == (b"1 2 3", code)


def test_a_fork_dies_with_its_client():
    with subprocess.Popen([preloaded_python(), "-c", WAITS], stdout=subprocess.PIPE) as client:
        assert client.stdout.readline() == b"ready\n"
        client.kill()
        assert client.stdout.read() == b""


def test_the_signal_that_ended_a_fork_is_reported():
    process = Forked(["-c", WAITS])
    with process.stdout:
        process.send_signal(signal.SIGTERM)
        assert process.wait() == -signal.SIGTERM


def test_an_offline_module_has_another_network(tmp_path):
    program = "import os; print(os.stat('/proc/self/ns/net').st_ino)"
    (tmp_path / "program.py").write_text(program, encoding="utf-8")
    its = int(subprocess.check_output(offline_module("program"), cwd=tmp_path))
    assert its != os.stat("/proc/self/ns/net").st_ino


KILLS_ITS_CHILD = """
import os, subprocess, sys, time
if sys.argv[1:]:
    print(os.getpid()), time.sleep(60)
else:
    for _ in range(5):
        command = [sys.executable, "-m", "benchmarks.program", "child"]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as child:
            pid = int(child.stdout.readline())
            child.kill()
        print(pid != child.pid, os.path.exists(f"/proc/{pid}"), child.returncode)
"""


def test_a_benchmarks_killed_child_is_gone_when_it_has_been_waited_for(tmp_path):
    (tmp_path / "benchmarks").mkdir()
    (tmp_path / "benchmarks/__init__.py").touch()
    (tmp_path / "benchmarks/program.py").write_text(KILLS_ITS_CHILD, encoding="utf-8")
    output = subprocess.check_output([preloaded_python(), "-m", "benchmarks.program"], cwd=tmp_path)
    assert output == b"True False -9\n" * 5
