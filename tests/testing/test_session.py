"""``pytest --kube-actors``, the fixture ``session_cluster``, and the report of a failed test."""

import sys

import pytest

from tests.fork_server import offline_module, preloaded_pytest
from tests.support.namespaces import UNPRIVILEGED, offline, without_namespaces
from tests.testing.suites import outcome, run_suite

pytestmark = pytest.mark.system

ON_IMPORT = """
import os
from kube_actors.client.kubeconfig import load_config
load_config()
with open(os.path.join(os.path.dirname(os.environ["KUBECONFIG"]), "test_of_a_pod.py"), "w") as file:
    file.write("raise AssertionError('collected')")
"""
SHARED = """
import subprocess, sys, urllib.request
import pytest

@pytest.fixture(scope="session")
def web(session_cluster):
    session_cluster.apply('''
    {apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [
      {name: c, image: kube-actors/web, readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}}
    ]}}''')
    return session_cluster.wait_for("pod/web", "Ready", timeout_s=120)["status"]["podIP"]

@pytest.mark.parametrize("again", range(2))
def test_it(web, cluster, session_cluster, again):
    assert cluster is session_cluster and len(cluster.items("nodes")) == 2
    cluster.create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "once"}})
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    assert opener.open(f"http://{web}:8080").status == 200
    dial = f"import socket; socket.create_connection(({web!r}, 8080))"
    subprocess.run([sys.executable, "-c", dial], check=True)
"""


@pytest.mark.parametrize(
    ("arguments", "user"),
    [("", ()), ("--kube-actors", UNPRIVILEGED), ("--kube-actors -p xdist -n 2 test_it.py", ())],
    ids=["fixture", "flag", "xdist"],
)
def test_tests_share_a_cluster_and_reach_its_pods(tmp_path, arguments, user):
    files = {
        "conftest.py": ON_IMPORT if arguments else "",
        "test_it.py": SHARED,
        "pytest.ini": "[pytest]\nkube_actors_config = cluster.yaml",
        "cluster.yaml": "{nodes: 2, listen: '127.0.0.1:6443'}",
    }
    (scratch := tmp_path / "scratch").mkdir()
    variables = {"HOME": str(tmp_path), "TMPDIR": str(scratch)}
    output = run_suite(tmp_path, files, *arguments.split(), prefix=(*offline(), *user), **variables)
    assert outcome(output) == "2 passed", output
    assert "pod network: namespaces" in output
    assert list(scratch.glob("kube-actors*")) == []


def test_a_start_that_fails_gives_the_remedy_without_a_traceback(tmp_path):
    output = run_suite(
        tmp_path,
        {"c.yaml": "nodes: many"},
        "--kube-actors-config=c.yaml",
        command=preloaded_pytest(),
    )
    assert output.startswith(f"ERROR: kube-actors: {tmp_path}/c.yaml, line 1")
    output = run_suite(tmp_path, {}, "--kube-actors", prefix=without_namespaces())
    assert "to fix it" in output.splitlines()[0]
    assert "`isolation: auto`" in output.splitlines()[1]


FAILING = """
import anyio, pytest
from kube_actors import connect

pytestmark = pytest.mark.cluster(runtime="process")

def pod(name, script, **spec):
    container = {"name": "c", "image": "app", "command": ["sh", "-c", script]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
            "spec": {"restartPolicy": "Never", "containers": [container], **spec}}

async def fail(client):
    await client.apply([pod("homeless", "", nodeSelector={"a": "b"}), pod("good", "echo fine")])
    await client.apply(pod("bad", r"printf 'no \\033[2Jdatabase\\n'; exit 3"))
    await client.wait_for("pod/good", "jsonpath={.status.phase}=Succeeded", timeout_s=120)
    await client.wait_for("pod/bad", "jsonpath={.status.phase}=Failed", timeout_s=120)
    # Events are written in the background.
    await client.wait_for("event/homeless.*", "create", timeout_s=120)
    pytest.fail("expected", pytrace=False)

async def fail_remotely():
    async with connect() as client:
        await fail(client)

def test_fixture_blocking(cluster):
    anyio.run(fail_remotely)

@pytest.mark.trio
async def test_fixture_trio(async_cluster):
    await fail(async_cluster.client)

@pytest.mark.asyncio
async def test_fixture_asyncio(async_cluster):
    await fail(async_cluster.client)

def test_unmodified():
    anyio.run(fail_remotely)
"""


@pytest.mark.parametrize(
    ("command", "arguments", "failures"),
    [
        (("pytest",), "-k fixture", 3),
        (("pytest",), "-k unmodified --kube-actors", 1),
        (("kube_actors", "run", sys.executable, "-m", "pytest"), "-k unmodified", 1),
    ],
    ids=["fixtures", "flag", "run"],
)
def test_a_failure_shows_warnings_and_failing_pods(tmp_path, command, arguments, failures):
    arguments = f"-p trio -p asyncio {arguments}".split()
    command = [*offline_module(command[0]), *command[1:]]
    output = run_suite(tmp_path, {"test_it.py": FAILING}, *arguments, command=command)
    log = "Pod default/bad: container c exited with code 3\n  | no \\x1b[2Jdatabase\n"
    assert output.count(log) == failures, output
    warning = "Warning events:\n  Pod default/homeless: FailedScheduling"
    assert output.count(warning) == failures, output
    assert "| fine" not in output
