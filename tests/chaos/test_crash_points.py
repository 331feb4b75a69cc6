"""A real store is aged, and gets a fault at each kind of operation on its disk."""

import json
import re

import pytest

from tests.chaos.test_power_cuts import CHAOS, REQUESTS, home, program, run  # noqa: F401
from tests.chaos.test_verdict import CLAIM, app

pytestmark = [pytest.mark.system, pytest.mark.timeout(600)]

# The ballast fills half of the volume after 700 writes, which ends the ageing.
STORE = """
import http.server, os, sys

def save(name, data, *, syncs=True):
    with open(name + ".tmp", "wb", 0) as file:
        file.write(data)
        if syncs:
            os.fsync(file)
    os.rename(name + ".tmp", name)

def snapshot():
    global log
    try:
        save("snapshot", b" ".join(values), syncs=bug != "snapshot")
    except OSError:
        if bug != "careless":
            return
    log = open("log", "wb", 0)
    os.fsync(log)
    if bug == "snapshot":
        os.fsync(os.open("snapshot", os.O_RDONLY))

class Handler(http.server.BaseHTTPRequestHandler):
    error_message_format = "%(explain)s"

    def do_POST(self):
        if bug == "read-only" and is_restart:
            return self.send_error(500, explain="the index is broken")
        log.write(b" " + self.path[1:].encode())
        os.fsync(log)
        values[self.path[1:].encode()] = None
        if len(values) % 300 == 0:
            snapshot()
        if len(values) == 700:
            os.posix_fallocate(os.open("ballast", os.O_CREAT | os.O_WRONLY), 0, 9 << 20)
        self.send_response(200)
        self.end_headers()

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b" ".join(values))

    def log_message(self, *_):
        pass

bug = sys.argv[1]
os.chdir("/data")
is_restart = os.path.exists("log")
if os.path.exists("ballast"):
    os.remove("ballast")
if not os.path.exists("format"):
    save("format", b"1", syncs=bug != "first start")
assert open("format").read() == "1"
values = {}
for name in filter(os.path.exists, ("snapshot", "log")):
    values |= dict.fromkeys(open(name, "rb").read().split())
if bug == "recovery":
    os.fsync(open("log", "wb"))
    save("snapshot", b" ".join(values))
log = open("log", "ab", 0)
os.fsync(log)
http.server.HTTPServer.request_queue_size = 64
http.server.HTTPServer(("", 80), Handler).serve_forever(60)
"""


def store(home, bug, options="", **files):  # noqa: F811
    container = {
        "image": "python",
        "command": ["python3", "-Suc", STORE, bug],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    claim = json.loads(json.dumps(CLAIM))
    claim["spec"]["resources"]["requests"]["storage"] = "16Mi"
    manifests = app("web", 1, "StatefulSet", container, volumeClaimTemplates=[claim])
    words = f"{CHAOS} --nodes=1 --recover=40s {options}"
    listed = {"apiVersion": "v1", "kind": "List", "items": manifests}
    return run(program(home), home, words, filename=listed, requests=REQUESTS, **files)


def schedule(*entries):
    return {"format": 1, "faults": [{"at_s": 1, **entry} for entry in entries]}


def point(operation, **fields):
    return {"fault": "disk-point", "operation": operation, **fields}


CUT = {"fault": "kill", "targets": ["here"], "for_s": 1}
FIRST_START = point("rename format.tmp", survivors="names", first_start=True)
RENAME = point("rename snapshot.tmp", survivors="names", writes=900)
SNAPSHOT = point("truncate log", survivors="all", writes=900)
BEFORE_SNAPSHOT = point("create snapshot.tmp", writes=900)
RECOVERY = point("create snapshot.tmp", survivors="none", wait_s=60)
FULL = {"fault": "disk-full", "targets": ["here"], "for_s": 0.5}


def test_the_sweep_finds_a_snapshot_that_is_synced_too_late(home):  # noqa: F811
    result, text = store(home, "snapshot", "--fault=disk-point --jobs=1 --time=1h")
    assert {found["property"] for found in result["findings"]} == {"lost-writes"}, text
    assert "ageing, then a power cut of all nodes: recovered" in text
    assert "which ended at a half-full volume; the disk showed signs of snapshot" in text
    assert re.search(r"power cut at .*, survivors: names: FAILED", text), text


@pytest.mark.parametrize(
    ("bug", "entries", "expected"),
    [
        ("first start", [FIRST_START | {"previous": "append"}, CUT], ["start"]),
        ("none", [FIRST_START | {"previous": "fsync", "survivors": "none"}, CUT], []),
        ("none", [SNAPSHOT, CUT], []),
        ("snapshot", [RENAME, CUT], []),
        ("none", [CUT | {"targets": ["node/*"]}, SNAPSHOT | {"at_s": 20}], []),
        ("recovery", [{"fault": "disk-point", "writes": 9}, CUT, RECOVERY, CUT], ["lost-writes"]),
        ("careless", [BEFORE_SNAPSHOT, FULL, CUT | {"at_s": 3}], ["lost-writes"]),
        ("none", [BEFORE_SNAPSHOT, FULL, CUT | {"at_s": 3}], []),
    ],
)
def test_a_schedule_injects_a_fault_at_a_point(home, bug, entries, expected):  # noqa: F811
    result, text = store(home, bug, schedule=schedule(*entries))
    assert [found["property"] for found in result["findings"]] == expected, text
    assert "did not occur" not in text


def test_a_failed_recovery_quotes_the_error_of_the_store(home):  # noqa: F811
    _, text = store(home, "read-only", schedule=schedule(CUT | {"targets": ["node/*"]}))
    assert "requests got status 500 (the index is broken)" in text


def test_an_operation_that_does_not_occur_is_not_tested(home):  # noqa: F811
    with pytest.raises(AssertionError, match=r"(?s)remove nothing did not occur.*not tested"):
        store(home, "none", schedule=schedule(point("remove nothing", writes=9), CUT))


def test_a_point_needs_a_volume(home):  # noqa: F811
    files = {"filename": app("web")[0], "schedule": schedule(point("remove log"), CUT)}
    with pytest.raises(AssertionError, match=r"error: .*disk-point.* needs real pods"):
        run(program(home), home, CHAOS, **files)
