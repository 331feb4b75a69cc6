"""A forked child does not hang on its parent's cluster, hold its resources, or shut it down."""

from pathlib import Path

import pytest

from tests.fork_server import run_forked

pytestmark = pytest.mark.system

PRELUDE = """
import asyncio, os, socket, sys, warnings, anyio
from kube_actors import Cluster
from kube_actors.testing import BlockingCluster

warnings.simplefilter("ignore")
SMALL = dict(masters=1, nodes=1, runtime="simulated", data_dir=sys.argv[1])

def status_of(pid):
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
"""
BLOCKING = """
SMALL["runtime"] = "process"

def listens(address):
    with socket.socket() as probe:
        return not probe.connect_ex(address)

with BlockingCluster(**SMALL) as cluster:
    if not (child := os.fork()):
        in_a_loop = lambda *arguments: asyncio.run(cluster.cluster.client.get(*arguments))
        for get in (cluster.get, in_a_loop):
            try:
                get("namespaces", "default")
            except RuntimeError as error:
                print("forked child" in str(error) and "write_kubeconfig" in str(error))
        with BlockingCluster(**SMALL | {"data_dir": None, "nodes": 0}) as own:
            print(own.get("namespaces", "default")["kind"])
        sys.exit(7)
    print(status_of(child), cluster.get("namespaces", "default")["kind"], flush=True)
    address = cluster.url.removeprefix("https://")
    client = socket.create_connection(("127.0.0.1", int(address.partition(":")[2])))
    cluster.get("namespaces", "default")
    service = (cluster.cluster.wiring.plan.api_address, 443)
    while not os.geteuid() and not listens(service):
        cluster.get("namespaces", "default")
    read, write = os.pipe()
    if not (child := os.fork()):
        os.close(write)
        os._exit(len(os.read(read, 1)))
assert not listens(service)
try:
    print(client.recv(1))
except ConnectionResetError:
    print(b"")
with BlockingCluster(**SMALL, listen=address) as again:
    print(again.url == cluster.url)
"""
IN_THE_LOOP = """
async def main():
    async with Cluster(**SMALL | {"data_dir": None}) as cluster:
        for leave in ("exit", "await"):
            if not (child := os.fork()):
                if leave == "exit":
                    sys.exit(7)
                await (asyncio.sleep(0) if sys.argv[2] == "asyncio" else anyio.sleep(0))
                os._exit(99)
            print(status_of(child), flush=True)
        await anyio.to_thread.run_sync(int)
        files = cluster._run.resources.files
        print((await cluster.client.get("namespaces", "default"))["kind"], files.exists())

anyio.run(main, backend=sys.argv[2])
"""


def run(program: str, *arguments: object) -> tuple[list[str], str]:
    done = run_forked(["-c", PRELUDE + program, *arguments])
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines(), done.stderr


def test_a_forked_child_cannot_use_the_parents_blocking_cluster_or_keep_its_resources_open(
    tmp_path: Path,
) -> None:
    lines = ["True", "True", "Namespace", "7 Namespace", "b''", "True"]
    assert run(BLOCKING, tmp_path) == (lines, "")


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_a_forked_child_process_neither_runs_nor_stops_the_parents_cluster(
    backend: str, tmp_path: Path
) -> None:
    lines, errors = run(IN_THE_LOOP, tmp_path, backend)
    assert lines == ["7", "1", "Namespace True"]
    assert errors.count("end the child with os._exit()") == 1
