"""The sweep on skipped time: a client file, faults between members, and a reused application."""

import json
import re
import subprocess

import pytest

from tests.chaos.test_verdict import app
from tests.fork_server import offline_module

pytestmark = [pytest.mark.system, pytest.mark.timeout(900)]

# An "unsafe" primary, db-1, acknowledges writes that no replica got. A "stuck" primary is safe
# until it has been alone for 100 s, and then never replicates again.
STORE = """
import socket, socketserver, sys, time
values, contacts = [], [time.monotonic()]
def ask(host, text):
    try:
        with socket.create_connection((host + ".peers.default.svc.cluster.local.", 80), 1) as link:
            link.sendall(text + b"\\n")
            return link.makefile("rb").readline()
    except OSError:
        return b""
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            if socket.gethostname() != "db-1":
                values.extend(line.split())
                self.wfile.write(b" ".join(values) + b"\\n")
                continue
            got = [ask(peer, b"" if values else line.strip()) for peer in ("db-0", "db-2")]
            if any(got):
                contacts.append(time.monotonic())
            elif sys.argv[1] == "stuck" and time.monotonic() > contacts[-1] + 100:
                values.append("no longer replicates")
            print("replicated to", socket.gethostbyname("db-0.peers"), flush=True)
            if not all(got) and sys.argv[1] != "unsafe" and not values:
                return
            self.wfile.write(b" ".join(set(b" ".join(got).split())) + b"\\n")
socketserver.ThreadingTCPServer(("", 80), Handler).serve_forever(600)
"""
CLIENT = """
import socket
SETTLE = 5
WATCH = 0
link = socket.create_connection(("db", 80)).makefile("rwb", 0)
def setup(): print("setting up")
def write(value):
    link.write(value.encode() + b"\\n")
    assert link.readline()
def read():
    link.write(b"\\n")
    return link.readline()
"""


def chaos_run(tmp_path, mode, options, client=CLIENT):
    container = {"image": "python", "command": ["python3", "-Sc", STORE, mode]}
    store, service = app("db", 3, "StatefulSet", container, serviceName="peers")
    peers = service | {"metadata": {"name": "peers"}}
    peers["spec"] = service["spec"] | {"clusterIP": "None"}
    service["spec"]["selector"] = {"statefulset.kubernetes.io/pod-name": "db-1"}
    manifests = {"apiVersion": "v1", "kind": "List", "items": [store, service, peers]}
    (tmp_path / "app.json").write_text(json.dumps(manifests), encoding="utf-8")
    (tmp_path / "client.py").write_text(client, encoding="utf-8")
    words = f"chaos run -f app.json --client client.py --masters 1 --nodes 1 --rate 0.2 {options}"
    command = [*offline_module("kube_actors"), *words.split()]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


def starts(tmp_path):
    return sum("setting up" in path.read_text() for path in (tmp_path / "out").glob("*.log"))


def test_a_split_brain_is_reported_immediately_and_then_reproduced_on_a_fresh_install(tmp_path):
    code, output = chaos_run(tmp_path, "unsafe", "--fault partition --sweep-only --report out")
    assert code == 1, output
    assert "replica group: db-1 (the primary), db-0, db-2" in output
    name = "partition of the primary of db from its peers"
    order = f"(?s){name}: FAILED\nlost-writes.*as a bridge: .*{name}: recurred"
    assert re.search(order, output), output
    assert output.count("recurred in 1 of 1") == 1
    assert re.search(r"verdict: \d+ acknowledged writes were lost", output)
    assert starts(tmp_path) == 1
    page = (tmp_path / "out" / "report.html").read_text("utf-8")
    assert "replicated to &lt;db-0&gt;" in page
    assert "db-1, the primary at first" in page


def test_a_store_that_keeps_losing_writes_is_reinstalled_before_the_next_fault(tmp_path):
    code, output = chaos_run(
        tmp_path, "stuck", "--fault partition --sweep-only --report out --repeats 0"
    )
    assert code == 1, output
    assert starts(tmp_path) == 1 + output.count(": FAILED") > 1, output
    assert ": recovered" in output


def test_a_store_that_loses_no_writes_gets_all_faults_without_being_reinstalled(tmp_path):
    code, output = chaos_run(tmp_path, "safe", "--fault pause --sweep-only --report out")
    assert code == 0, output
    assert "5 of 5 runs of the sweep passed" in output
    assert starts(tmp_path) == 1


def test_a_client_that_never_works_is_a_set_up_error_with_its_traceback(tmp_path):
    code, output = chaos_run(tmp_path, "safe", "--recover 30s", CLIENT.replace("80", "81"))
    assert code == 2, output
    assert re.search(r'(?s)client.py", line 5.*the client does not work', output)
