"""A system whose standbys refuse writes has recovered once it accepts as many as before."""

import json
import subprocess
from random import Random

import anyio
import pytest
from attrs import evolve

from kube_actors import chaos, faults
from kube_actors.chaos.run.standbys import Standbys
from tests.chaos.test_verdict import app, plan_of
from tests.fork_server import offline_module

REQUESTS = "{write: {url: 'http://db/', body: $VALUE}, read: {url: 'http://db/'}, watch: 0}"
STORE = """
import socket, socketserver
values = []
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        value = self.rfile.readline().strip()
        if socket.gethostname() == "db-0":
            values.append(value)
            self.wfile.write(b" ".join(values))
socketserver.TCPServer(("", 80), Handler).serve_forever(600)
"""
CLIENT = """
import socket
WATCH = 0
def write(value):
    with socket.create_connection(("db", 80)) as link:
        link.sendall(value.encode() + b"\\n")
        assert (values := link.makefile("rb").read())
        return values
def read(): return write("")
"""


@pytest.mark.parametrize(
    ("before", "after", "problem"),
    [
        ((200, 503, 503), (200, 503, 503), ""),
        ((200, 503, 503), (503, 200, 503), ""),
        ((200, 503, 503), (200, 200, 200), ""),
        ((200, 503, 503), (503, 503, 503), "requests got status 503"),
        ((200, 200, 503), (200, 503, 503), "requests got status 503 more often than before"),
        ((200, 503, 503), (200, 503, 500), "requests got status 500"),
        ((200, 200, 200), (200, 200, 503), "requests got status 503"),
    ],
)
def test_recovery_requires_the_share_of_accepted_writes_to_return_to_its_pre_fault_level(
    before, after, problem, tmp_path
):
    rows, started = [], []

    async def serve(container):
        async def answer(scope, receive, send):
            if scope["type"] != "http":
                return
            status = 200
            if scope["method"] == "POST":
                status = (after if len(started) > 3 else before)[number]
                if status == 200:
                    rows.append((await receive())["body"])
            await send({"type": "http.response.start", "status": status})
            await send({"type": "http.response.body", "body": b" ".join(rows)})

        number = min(len(started), 3) % 3
        started.append(container)
        await container.serve(answer, 80)

    (tmp_path / "requests.yaml").write_text(REQUESTS, encoding="utf-8")
    requests = chaos.read_requests(tmp_path / "requests.yaml")
    fault, cluster = faults.ContainerExit("pod/db-0"), {"images": {"db": serve}}
    plan = plan_of(app("db", 3, "StatefulSet"), fault, cluster=cluster, requests=requests, rate=1)
    result = chaos.run_once(evolve(plan, nodes=1, recover_s=40), 0)
    if problem:
        assert result.violation.invariant == "recovery"
        assert problem in result.violation.text
    else:
        assert result.violation is None
        assert "acknowledged writes" in result.evidence.checked


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("pods", "before", "after"), [(2, 1, 1), (2, 1, 0), (3, 1, 1), (3, 2, 2), (3, 2, 1), (5, 1, 1)]
)
async def test_recovery_behind_a_random_load_balancer_is_judged_by_the_share_of_accepted_writes(
    pods, before, after
):
    async def write():
        return "" if random.randrange(pods) < accepting else "raised ReadOnly"

    async def recovers():
        await standbys.shortfall(write)
        await anyio.sleep(60)
        return not await standbys.shortfall(write)

    for seed in range(20):
        random, accepting, standbys = Random(seed), before, Standbys()
        await standbys.learn(write, pods, is_round_robin=False)
        assert standbys.usual_streak("raised ReadOnly") > 0 == standbys.usual_streak("timed out")
        accepting = after
        standbys.doubt()
        assert await recovers() == (after == before)
        accepting = before
        assert await recovers()


@pytest.mark.system
@pytest.mark.timeout(900)
def test_a_run_passes_although_the_service_sends_some_writes_to_a_read_only_standby(tmp_path):
    container = {"image": "python", "command": ["python3", "-Sc", STORE]}
    items = app("db", 2, "StatefulSet", container, {"terminationGracePeriodSeconds": 1})
    pause = {"at_s": 1, "for_s": 1, "fault": "pause", "targets": ["pod/db-0"]}
    files = {
        "app.json": json.dumps({"apiVersion": "v1", "kind": "List", "items": items}),
        "fault.json": json.dumps({"format": 1, "faults": [pause]}),
        "client.py": CLIENT,
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
    words = "chaos run -f app.json --client client.py --schedule fault.json --masters 1 --nodes 1"
    options = ("--recover=60s", "--repeats=0", "--json")
    command = [*offline_module("kube_actors"), *words.split(), *options]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    output = done.stdout + done.stderr
    assert done.returncode == 0, output
    assert "acknowledged writes" in json.loads(done.stdout)["checked"]
    assert "raised AssertionError" in output
