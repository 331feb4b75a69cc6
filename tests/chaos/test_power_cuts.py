"""On skipped time, the kill of a node loses the recent unsynced writes of an ordinary claim."""

import json
import subprocess

import pytest

from kube_actors.node.runtimes import disks_unavailable
from tests.chaos.test_verdict import CLAIM, PROBE, app
from tests.fork_server import offline_module

pytestmark = pytest.mark.system

SERVER = """
import http.server, os, sys

class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        log.write(self.path.encode())
        if sys.argv[1] == "fsync":
            os.fsync(log.fileno())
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
FILES = {
    "requests": {
        "write": {"url": "http://web/$VALUE"},
        "read": {"url": "http://web/"},
        "settle": 5,
        "watch": 5,
    },
    "schedule": {
        "format": 1,
        "faults": [{"at_s": 2, "for_s": 2, "fault": "kill", "targets": ["node/node-1"]}],
    },
}


@pytest.mark.parametrize(("mode", "findings"), [("fsync", []), ("buffered", ["lost-writes"])])
def test_only_a_server_that_syncs_keeps_its_writes(mode, findings, tmp_path):
    if lacking := disks_unavailable():
        pytest.skip(f"it needs {lacking}")
    container = PROBE | {
        "image": "python",
        "command": ["python3", "-c", SERVER, mode],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    items = app("web", 1, "StatefulSet", container, volumeClaimTemplates=[CLAIM])
    words = ["chaos", "run", "--skip-idle", "--masters=1", "--nodes=1", "--repeats=0", "--json"]
    manifests = {"apiVersion": "v1", "kind": "List", "items": items}
    for name, value in (FILES | {"filename": manifests}).items():
        (tmp_path / name).write_text(json.dumps(value), encoding="utf-8")
        words.append(f"--{name}={tmp_path / name}")
    command = [*offline_module("kube_actors"), *words]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == len(findings), done.stderr
    assert [found["property"] for found in json.loads(done.stdout)["findings"]] == findings
    assert "loses no unsynced write" not in done.stderr
