"""Real pods lose unsynced writes in a power cut, and one member's disk can be damaged."""

import json
import os
import platform
import re
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from kube_actors.host.features import FUSE
from kube_actors.node.runtimes import disks_unavailable
from tests.chaos.test_verdict import CLAIM, PROBE, app
from tests.fork_server import offline_module
from tests.support.ordinary_user import as_user
from tests.support.programs import ETCD

pytestmark = [pytest.mark.system, pytest.mark.timeout(300)]

SERVER = """
import http.server, os, sys

class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        log.write(self.path.encode())
        try:
            if sys.argv[1] != "buffered":
                os.fsync(log.fileno())
        except OSError:
            if sys.argv[1] != "careless":
                raise
        self.do_GET()

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(open("/data/log", "rb").read())

if not os.path.exists("/data/config"):
    with open("/data/config", "w") as file:
        file.write("old enough to be on disk")
    os.fsync(os.open("/data", os.O_RDONLY))
assert open("/data/config").read() == "old enough to be on disk"
log = open("/data/log", "ab", buffering=0)
http.server.HTTPServer(("", 80), Handler).serve_forever(60)
"""
REQUESTS = {
    "write": {"url": "http://web/$VALUE"},
    "read": {"url": "http://web/"},
    "settle": 5,
    "watch": 5,
}
HAS_CACHESTAT = [*map(int, re.findall(r"\d+", platform.release())[:2])] >= [6, 5]
SYSTEMS = Path(__file__).with_name("histories") / "systems"
POWER_CUT = {"at_s": 2, "for_s": 2, "fault": "kill", "targets": ["node/node-1"]}
CHAOS = "chaos run --skip-idle --masters=1 --repeats=0 --json"


@pytest.fixture
def home():
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        yield Path(directory)


def program(home, fuse_mode=""):
    """Return the command, for an ordinary user if that user's mode of /dev/fuse is given."""
    if lack := FUSE.lack():
        pytest.skip(f"it needs FUSE: {lack}")
    if not fuse_mode:
        return offline_module("kube_actors")
    if os.geteuid():
        pytest.skip("only root can become another user")
    return [*as_user(home, fuse_mode=fuse_mode), sys.executable, "-m", "kube_actors"]


def briefly_ageing_program(home):
    *python, _, _ = program(home)
    return [*python, str(Path(__file__).with_name("brief_ageing.py"))]


def run(command, home, words, exit_code=0, **files):
    """Return the JSON and the terminal's text of a command, which gets each file as an option.

    ``exit_code`` is that which the command must have if it has no finding.
    """
    for name, value in files.items():
        (home / name).write_text(json.dumps(value), encoding="utf-8")
    command = [*command, *shlex.split(words), *(f"--{name}={name}" for name in files)]
    env = os.environ | {"PYTHONDONTWRITEBYTECODE": "1", "TMPDIR": str(home)}
    done = subprocess.run(command, cwd=home, env=env, capture_output=True, text=True, check=False)
    assert done.stdout, done.stderr
    result = json.loads(done.stdout)
    assert done.returncode == (1 if result["findings"] else exit_code), done.stderr
    return result, done.stderr


def run_server(command, home, mode, *faults, words="", source=SERVER, exit_code=0):
    container = PROBE | {
        "image": "python",
        "command": ["python3", "-c", source, mode],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    items = app("web", 1, "StatefulSet", container, volumeClaimTemplates=[CLAIM])
    files = {"filename": {"apiVersion": "v1", "kind": "List", "items": items}}
    if faults:
        files["schedule"] = {"format": 1, "faults": faults}
    return run(command, home, f"{CHAOS} --nodes=1 {words}", exit_code, requests=REQUESTS, **files)


def failures(result):
    return [found["property"] for found in result["findings"]]


@pytest.mark.parametrize("volume", ["ext4", "FUSE"])
@pytest.mark.parametrize(("mode", "findings"), [("fsync", []), ("buffered", ["lost-writes"])])
def test_a_server_keeps_its_writes_through_a_power_cut_only_if_it_syncs_them(
    mode, findings, volume, home
):
    if volume == "ext4" and (lacking := disks_unavailable()):
        pytest.skip(f"it needs {lacking}")
    command = offline_module("kube_actors") if volume == "ext4" else program(home, "666")
    result, text = run_server(command, home, mode, POWER_CUT)
    assert failures(result) == findings
    assert "loses no unsynced write" not in text
    assert ("--fault disk --sweep-only" in text) == (not findings)
    if findings and (volume == "FUSE" or HAS_CACHESTAT):
        assert re.search("file /data/log of web-0: .* of unsynced writes were lost", text)
        assert [loss["path"] for loss in result["file_losses"]["seed 0"]] == ["/data/log"]


def test_without_fuse_a_power_cut_is_only_a_restart_and_is_reported_as_not_measured(home):
    result, text = run_server(program(home, "600"), home, "buffered", POWER_CUT, exit_code=2)
    assert "sudo chmod 666 /dev/fuse" in text.partition("seed 0: ")[0]
    assert "could lose no data" in result["unmeasured_runs"]["seed 0"]


@pytest.mark.parametrize("mode", ["fsync", "careless"])
def test_single_fault_runs_expose_a_server_that_ignores_failed_syncs(mode, home):
    words = "--fault io-error --sweep-only"
    result, text = run_server(briefly_ageing_program(home), home, mode, words=words)
    assert "failing syncs of web: recovered" in text
    assert failures(result) == (["lost-writes"] if mode == "careless" else [])
    assert len(result["file_losses"]) == len(failures(result))


FORGETFUL = """
import http.server, os

class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        memory.extend(self.path.encode())
        try:
            os.write(log, self.path.encode())
        except OSError:
            pass
        self.do_GET()

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(memory)

log = os.open("/data/log", os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_SYNC)
memory = bytearray(os.read(log, 1 << 20))
http.server.HTTPServer(("", 80), Handler).serve_forever(60)
"""


def test_single_fault_runs_expose_a_server_that_keeps_failed_writes_only_in_memory(home):
    words = "--fault disk-full --sweep-only"
    result, _ = run_server(briefly_ageing_program(home), home, "", words=words, source=FORGETFUL)
    assert set(failures(result)) == {"lost-writes"}


def corruption(target, path):
    return {"at_s": 2, "fault": "disk-corrupt", "targets": [target], "path": path, "truncate": True}


def test_a_pod_with_a_corrupted_file_may_refuse_to_start_but_may_not_lose_writes(home):
    result, text = run_server(program(home), home, "fsync", corruption("pod/web-0", "*/config"))
    assert failures(result) == []
    assert "web-0 refused to start on its damaged disk" in text
    assert "acknowledged writes" not in result["checked"]
    result, text = run_server(program(home), home, "fsync", corruption("pod/web-0", "*/log"))
    assert failures(result) == ["lost-writes"]
    assert "file /data/log of web-0: the file's last " in text


def test_the_sweep_corrupts_a_small_data_file_whose_pattern_also_matches_a_large_file(home):
    source = FORGETFUL.replace("/data/log", "/data/1")
    source = f"open('/data/trace', 'w').write('x' * 1_000_000)\n{source}"
    source = f"open('/data/spare', 'w').truncate(4096)\n{source}"
    words = "--fault disk-corrupt --sweep-only --no-remedies"
    # Without FUSE, no ageing follows the sweep.
    result, text = run_server(program(home, "600"), home, "", words=words, source=source)
    assert "corrupted file /data/trace of web: recovered" in text
    assert "/data/spare" not in text
    assert "truncated file /data/* of web: FAILED" in text
    assert set(failures(result)) == {"lost-writes"}


@pytest.mark.system("etcd")
def test_etcd_keeps_its_data_while_a_corrupted_member_refuses_to_start(home):
    fault = corruption("member 1 of statefulset/etcd", "*/snap/db")
    result, text = run(
        program(home),
        home,
        f"{CHAOS} -f {SYSTEMS}/etcd.yaml --client {SYSTEMS}/etcd_client.py",
        images={"etcd": {"entrypoint": [ETCD]}},
        schedule={"format": 1, "faults": [fault]},
    )
    assert failures(result) == []
    assert "damaged-member" in str(result["exemptions"]), text
    assert "consistency (register)" in result["checked"]
