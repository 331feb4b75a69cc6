"""The death of one of our own processes ends a command with exit code 2, and is no finding."""

import json
import re
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import anyio
import psutil
import pytest

from kube_actors.campaign import CampaignVerdict
from kube_actors.campaign.report import Report
from kube_actors.host import skipping_obstacle
from kube_actors.host.features import FUSE
from tests.chaos.test_verdict import app
from tests.fork_server import offline_module
from tests.support.namespaces import offline
from tests.support.polling import until

pytestmark = pytest.mark.system

TRACER = "the tracer of skipped time was killed by SIGKILL"
# ``kill`` looks only at the children of the process that makes the run, and at theirs.
KILL = """
import os, psutil
def kill(word, run=None):
    children = (run or psutil.Process()).children(recursive=True)
    next(p for p in children if p.status() != "zombie" and word in " ".join(p.cmdline())).kill()
"""
VOLUME = """
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disk}
provisioner: kube-actors.io/fuse
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {storageClassName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: files}
spec:
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
  - {name: c, image: c, command: [sleep, "99999"], volumeMounts: [{name: data, mountPath: /data}]}
"""
# It starts slowly and keeps its values in memory, so ``pod-kill`` fails writes and is a finding.
STORE = """
import socketserver, time
time.sleep(5)
values = []
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        values.extend(self.rfile.readline().split())
        self.wfile.write(b" ".join(values) + b"\\n")
socketserver.TCPServer(("", 80), Handler).serve_forever(600)
"""
CLIENT = f"""{KILL}
import socket
SETTLE = 2
WATCH = 0
def reach(phase):
    if phase == PHASE and not os.path.exists("killed"):
        open("killed", "w").close()
        run = psutil.Process().parent()
        run.kill() if VICTIM == "worker" else kill(VICTIM, run)
def ask(text):
    with socket.create_connection(("db", 80), 1) as link:
        link.sendall(text.encode() + b"\\n")
        return link.makefile("rb").readline()
def setup():
    reach("second run" if os.path.exists("faulted") else "start-up")
def write(value):
    try:
        assert ask(value)
    except OSError:
        open("faulted", "w").close()
        reach("fault")
        raise
def read():
    reach("recovery" if os.path.exists("faulted") else "")
    return ask("")
"""


@pytest.fixture(autouse=True)
def _in_directory_with_old_report(tmp_path, monkeypatch):
    if obstacle := skipping_obstacle():
        pytest.skip(obstacle)
    monkeypatch.chdir(tmp_path)
    Path("out").mkdir()
    Report("earlier", CampaignVerdict("passed")).write(Path("out"))


def run(*words: str, module: str = "kube_actors") -> tuple[int, str]:
    done = subprocess.run(
        [*offline_module(module), *words],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=60,
        check=False,
    )
    return done.returncode, done.stdout


def new_report() -> str:
    report = Path("out/junit.xml").read_text("utf-8")
    assert "the earlier pass" not in report
    assert "<error" in report
    return report


@pytest.mark.parametrize(
    ("victim", "phase", "options", "cause"),
    [
        ("tracer", "start-up", "--schedule kill.json", TRACER),
        ("tracer", "fault", "--fault pod-kill --sweep-only --jobs 2", TRACER),
        ("tracer", "second run", "--schedule kill.json --repeats 1", TRACER),
        ("driver.py", "fault", "--schedule kill.json", "client.py was killed by SIGKILL"),
        ("holder.py", "recovery", "--schedule kill.json", "namespaces was killed by SIGKILL"),
        ("fuse.server", "fault", "--schedule kill.json -f volume.yaml", "FUSE server of"),
        ("worker", "start-up", "--fault pod-kill --sweep-only", "ran it was killed by SIGKILL"),
    ],
)
def test_chaos_run_names_the_dead_process_and_keeps_only_the_findings_of_complete_runs(
    victim, phase, options, cause
):
    if victim == "fuse.server" and (obstacle := FUSE.obstacle()):
        pytest.skip(obstacle)
    container = {"image": "python", "command": ["python3", "-Sc", STORE]}
    items = app("db", 1, "StatefulSet", container)
    fault = {"at_s": 2, "fault": "pod-kill", "targets": ["pod/default/db-0"]}
    Path("app.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    Path("volume.yaml").write_text(VOLUME)
    Path("kill.json").write_text(json.dumps({"format": 1, "faults": [fault]}))
    Path("client.py").write_text(f"VICTIM, PHASE = {victim!r}, {phase!r}{CLIENT}")
    words = "chaos run -f app.json --client client.py --masters 1 --nodes 1 --report out"
    code, output = run(*f"{words} --skip-idle --rate 1 --no-remedies {options}".split())
    assert (code, cause in output.splitlines()[-1]) == (2, True), output
    has_finding = phase == "second run"
    assert ("FAILED" in output, "<failure" in new_report()) == (has_finding, has_finding), output


def test_chaos_run_keeps_the_failure_that_a_killed_worker_was_shrinking():
    Path("app.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": app("a")}))
    Path("program.py").write_text("""
import os
from kube_actors.chaos.search import seeds
from kube_actors.cli import main
seeds.minimize = lambda *_, **__: os.kill(os.getpid(), 9)
main()
""")
    words = "chaos run -f app.json --masters 1 --max-errors 0 --fault pod-kill --no-sweep --jobs 2"
    code, output = run(*words.split(), "--report", "out", module="program")
    assert (code, "was killed by SIGKILL" in output.splitlines()[-1]) == (2, True), output
    assert "seed 0: FAILED" in output
    assert "<failure" in new_report()


def killing(victim: str, witness: str, *words: str) -> tuple[int, str]:
    """Run a command, and kill its descendant ``victim`` once the descendant ``witness`` runs."""

    def find(word: str) -> list[psutil.Process]:
        with suppress(psutil.Error):
            return [p for p in process.children(recursive=True) if word in " ".join(p.cmdline())]
        return []

    command = [*offline(), sys.executable, "-m", "kube_actors", *words]
    with psutil.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        try:
            anyio.run(until, lambda: find(witness) and find(victim))
            find(victim)[0].kill()
            errors = process.communicate(timeout=30)[1]
        finally:
            if process.poll() is None:
                process.terminate()
    return process.returncode, errors.splitlines()[-1]


def test_an_operator_is_not_blamed_for_the_death_of_the_tracer():
    words = ["test", "--operator", "yes $((6 * 7)) > /dev/null", "--report", "out", "--jobs", "1"]
    assert killing("tracer import", "yes 42", *words) == (2, f"error: {TRACER}")
    assert "<failure" not in new_report()


def test_run_does_not_pass_off_the_death_of_the_tracer_as_the_commands_exit_code():
    script = f"{KILL}import time\ntime.sleep(300)\n"
    # The script is a part of its own command line, in which ``kill`` must not find the words.
    script += "kill('tracer' + ' import', psutil.Process().parent().parent())\ntime.sleep(300)"
    code, output = run("run", "--skip-idle", "--", sys.executable, "-c", script)
    assert (code, output.splitlines()[-1]) == (2, f"error: {TRACER}")


def test_up_ends_if_a_fuse_server_dies():
    if obstacle := FUSE.obstacle():
        pytest.skip(obstacle)
    Path("volume.yaml").write_text(VOLUME)
    words = "up --masters 1 --nodes 1 --kubeconfig kubeconfig -f volume.yaml"
    code, error = killing("fuse.server", "sleep 99999", *words.split())
    assert code == 2
    assert re.fullmatch("error: the FUSE server of .* was killed by SIGKILL", error)


def test_python_gets_the_last_line_of_a_tracer_that_raises_and_can_start_another():
    Path("program.py").write_text("""
import anyio, kube_actors
from kube_actors.host.time_skipping import session
async def main(request):
    await anyio.sleep(1e5)
    session._notify_tracer(request)
    await anyio.sleep(1e5)
for backend in ("asyncio", "trio"):
    try:
        kube_actors.run(main, "adjust", skip_idle=True, backend=backend)
    except RuntimeError as error:
        print("raised:", error)
""")
    code, output = run(module="program")
    cause = "raised: the tracer of skipped time died with code 1; its last output: TypeError: "
    assert (code, output.count(cause)) == (0, 2), output


@pytest.mark.parametrize(
    ("option", "body", "cause"),
    [
        ("--kube-actors-skip-idle", "time.sleep(1e5); kill('tracer'); time.sleep(1e5)", TRACER),
        (
            "--kube-actors",
            "cluster = request.getfixturevalue('session_cluster')\n"
            "    cluster.wait_for('namespace/default', lambda _: kill('holder.py'), timeout_s=1e5)",
            "namespaces was killed by SIGKILL",
        ),
    ],
    ids=["tracer", "holder"],
)
def test_pytest_stops_with_the_cause_and_fails_no_test(option, body, cause):
    tests = f"def test_before(): pass\ndef test_it(request):\n    {body}\ndef test_after(): pass"
    Path("test_user.py").write_text(f"{KILL}import time\n{tests}")
    code, output = run(option, "-p", "no:schemathesis", module="pytest")
    assert (code, cause in output) == (2, True), output
    assert " 1 passed" in output.splitlines()[-1]
    assert "failed" not in output.splitlines()[-1]


@pytest.mark.parametrize(
    "command", ["lab run abd --runs 99999", "sim run --scenario raft-3 --runs 99999"]
)
def test_a_killed_worker_ends_a_simulation_without_a_finding(command):
    # The first worker is killed with its first task, which its seed cannot explain.
    Path("program.py").write_text("""
import os
from kube_actors.campaign import workers
from kube_actors.cli import main
assign = workers.WorkerPool._assign
def kill_first(pool, worker, pending):
    assign(pool, worker, pending)
    workers.WorkerPool._assign = assign
    worker.process.kill()
workers.WorkerPool._assign = kill_first
if __name__ == "__main__":
    main()
""")
    code, output = run(*f"{command} --jobs 2 --report out --time 10s".split(), module="program")
    assert (code, "was killed by SIGKILL" in output.splitlines()[-1]) == (2, True), output
    assert "<failure" not in new_report()
