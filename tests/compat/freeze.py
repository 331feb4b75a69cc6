"""Record a release for the compatibility tests: a sample of each stored format.

    git worktree add ../release COMMIT
    PYTHONPATH=../release python tests/compat/freeze.py COMMIT

It writes ``COMMIT.tar.xz`` in ``releases``, ``releases/lab`` and ``releases/operators``. The keys
in there protect nothing. Add the commit to ``RELEASES`` in ``conftest.py``.
"""

import json
import shutil
import subprocess
import sys
import tarfile
import tempfile
from contextlib import suppress
from pathlib import Path

import anyio
import lab_samples

from kube_actors import Cluster
from kube_actors.campaign import Recording
from kube_actors.faults import Schedule, Topology, generate
from kube_actors.operators import JudgedRecord
from kube_actors.operators.stand_ins.script import read_script
from kube_actors.operators.stand_ins.skeleton import skeleton
from kube_actors.selftest import find_scenario

HERE = Path(__file__).resolve().parent
COMMAND = [sys.executable, "-m", "kube_actors"]
KINDS = [
    "configmaps",
    "secrets",
    "serviceaccounts",
    "rolebindings",
    "services",
    "deployments",
    "replicasets",
    "statefulsets",
    "daemonsets",
    "controllerrevisions",
    "jobs",
    "pods",
]
SETTLE_S = 6
CLUSTER_FILE = """
masters: 5
runtime: simulated
isolation: auto
podNetwork: loopback
ipFamily: dual
dns: false
listen: 127.0.0.1:0
dataDir: kept
quick: true
seed: 4
admissionPlugins: [PodNodeSelector]
nodeGroups:
- {count: 2, labels: {zone: a}}
- {name: big, runtime: simulated, cpu: 64, memory: 256Gi, pods: 250}
"""
EXPERIMENT_FILE = """
title: Two protocols, near and far
seeds: 0..1
nodes: [us, us, eu]
latency_ms:
  us: {us: 1, eu: 35..45}
duration_s: 2
think_ms: 50
sweep:
  protocol: [raft, abd]
  location:
    near: {clients: {us: 1}}
    far: {clients: {eu: 1}}
metrics: [latency_p50_ms, messages_per_op]
"""
STAND_INS_FILE = """
http:
- {url: "https://idp.example/users", method: POST, request: "*ann*", status: 201, set: {user: true}}
- {url: "idp.example/users/*", when: {user: true}, headers: {etag: 7}, body: {id: 7}}
exec:
- {command: "psql *", pod: "*-0", container: db, stdout: "f", stderr: "not ready", exitCode: 2}
"""
REQUESTS_FILE = """
write:
  url: http://web.shop:8080/orders
  method: PUT
  headers: {X-Order: $VALUE}
  body: {id: $VALUE}
  status: [303]
read: {url: http://web/orders/$VALUE, occurrences: 2}
settle: 1m
watch: 5s
"""
CLIENT_FILE = """
SETTLE = "30s"
WATCH = 5

def connect():
    global rows
    rows = []

def setup():
    rows.append("table")

async def write(value):
    rows.append(value.encode())

def read():
    yield from rows

def read_member(address):
    return [address, *rows]
"""
RECORDED_CLIENT = """
set -e
echo '{"apiVersion": "example.com/v1", "kind": "Database", "metadata": {"name": "shop"}}' |
  kubectl create -f -
until kubectl get secret shop-login; do sleep 1; done
kubectl delete database main --cascade=foreground
kubectl patch database shop --type merge -p '{"spec": {"size": 3}}'
kubectl patch database shop --type merge --subresource status -p '{"status": {"phase": "Old"}}'
"""


def cli(out, *args):
    done = subprocess.run([*COMMAND, *args], cwd=out, check=True, stdout=subprocess.PIPE, text=True)
    return done.stdout


async def fill(out):
    """Write the data directory, a snapshot from ``Cluster.snapshot`` and the objects in both."""
    async with Cluster(3, 2, runtime="simulated", data_dir=out / "data") as cluster:
        client = cluster.client
        await client.apply(HERE / "workloads.yaml")
        await anyio.sleep(SETTLE_S)
        # Leaves a member's own snapshot in the directory, with more log after it.
        access = ["--kubeconfig", str(out / "data" / "kubeconfig")]
        (out / "data" / "kubeconfig").write_text(json.dumps(cluster.kubeconfig))
        await anyio.to_thread.run_sync(cli, out, "store", "defrag", *access)
        canary = await client.get("statefulsets", "canary-set", "shop")
        canary["spec"]["template"]["spec"]["containers"][0]["image"] = "example/main:2"
        await client.update(canary)
        await anyio.sleep(SETTLE_S)
        objects = {kind: (await client.list(kind, "shop"))["items"] for kind in KINDS}
        (out / "objects.json").write_text(json.dumps(objects))
        (out / "bytes.snapshot").write_bytes(await cluster.snapshot())
        save = ["store", "snapshot", "save", "saved.snapshot", *access]
        await anyio.to_thread.run_sync(cli, out, *save)


async def fill_restarted(out):
    """Write snapshots whose sessions list the members' earlier runs. The second may be behind."""
    with tempfile.TemporaryDirectory() as directory:
        for run in range(3):
            async with Cluster(3, 0, runtime="simulated", data_dir=directory) as cluster:
                await cluster.client.apply(
                    {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"run-{run}"}}
                )
                (out / "restarted.snapshot").write_bytes(await cluster.snapshot())
        cli(out, "store", "snapshot", "save", "behind.snapshot", "--data-dir", directory)


def simulate(out):
    for name in ("raft-5", "cluster"):
        faults = cli(out, "sim", "replay", "3", "--scenario", name, "--faults")
        (out / f"{name}.schedule").write_text(faults)
    recording = Recording("raft-3", 1)
    find_scenario("raft-3").run(1, recording=recording)
    # Whole lines stand alone: a sample of each kind of record is enough.
    samples = {}
    for line in recording.to_json_lines().splitlines():
        samples.setdefault(json.loads(line).get("record"), []).append(line)
    (out / "run.recording").write_text("".join(f"{x}\n" for v in samples.values() for x in v[:40]))


async def fill_lab(out):
    async with lab_samples.ledgers(out) as replicas:
        for entry in lab_samples.ENTRIES:
            await replicas[0].write(lab_samples.Ledger.append, entry)
    async with lab_samples.board(out) as board:
        await board.write(lab_samples.Board.pin, "first")
        for number in range(15):
            await board.write(lab_samples.Board.post, number)
        with suppress(ValueError):
            await board.write(lab_samples.Board.post, None)
    for protocol in lab_samples.PROTOCOLS:
        await lab_samples.request_once(out, protocol, "write", 7)
    for protocol in lab_samples.STORE_PROTOCOLS:
        async with lab_samples.cluster_on(out, protocol) as cluster:
            for name in ("kept", "deleted"):
                await cluster.client.apply(
                    {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}
                )
            kept = await cluster.client.patch("configmaps", "kept", {"data": {"a": "b"}})
            await cluster.client.delete("configmaps", "deleted")
        (out / f"cluster-{protocol}.json").write_text(json.dumps(kept))


def write_files(out):
    search = ["lab", "run", "primary-backup", "--seeds", "0..99", "--report", "finding"]
    subprocess.run([*COMMAND, *search], cwd=out, check=False)
    for page in out.glob("finding/*.html"):
        page.unlink()
    # A protocol that reads its clock gives a trace in which time advances.
    shutil.copy(HERE.parents[1] / "examples" / "lab" / "leased_raft.py", out)
    search = "lab explore leased_raft.py:LeasedRaft --option lease_s=0.2 --walks 300"
    subprocess.run([*COMMAND, *search.split(), "--trace", "lease.json"], cwd=out, check=False)
    shutil.rmtree(out / "__pycache__", ignore_errors=True)
    topology = Topology(3, ("node-1", "node-2"), ("pod[app=web]",))
    schedule = Schedule(e for seed in range(40) for e in generate(seed, topology, 300).entries)
    (out / "catalogue.schedule").write_text(schedule.to_text())
    (out / "cluster.yaml").write_text(CLUSTER_FILE)
    (out / "experiment.yaml").write_text(EXPERIMENT_FILE)
    (out / "requests.yaml").write_text(REQUESTS_FILE)
    (out / "client.py").write_text(CLIENT_FILE)


def write_operator_files(out):
    """Save the options of an operator test that has a finding, and accept that finding."""
    for name in ("framework.py", "logged_secret.py", "setup.yaml"):
        shutil.copy(HERE.parents[1] / "examples" / "operators" / name, out)
    (out / "written.yaml").write_text(STAND_INS_FILE)
    saved, _ = skeleton(read_script(out / "written.yaml"), JudgedRecord(0))
    (out / "stand-ins.yaml").write_text(saved)
    test = [*COMMAND, "test", "--python", "logged_secret.py", "--setup", "setup.yaml", "--no-cache"]
    test += ["--fault", "api-lose-answer", "--settle", "5", "--schedules", "1", "--env", "LEVEL=1"]
    for flags in (
        "--accepted accepted.txt --update-accepted",
        "--accepted accepted.txt --stand-ins stand-ins.yaml --save-config --dry-run",
    ):
        subprocess.run([*test, *flags.split()], cwd=out, check=False)
    (out / "command.txt").write_text(cli(out, "test", "--dry-run"))
    cli(out, "test", "--seed", "0", "--record", RECORDED_CLIENT)
    shutil.rmtree(out / "__pycache__", ignore_errors=True)


def anonymous(member):
    member.uid = member.gid = member.mtime = 0
    member.uname = member.gname = ""
    return member


def pack(out, target):
    with tarfile.open(target, "w:xz", preset=9) as archive:
        for path in sorted(out.iterdir()):
            archive.add(path, path.name, filter=anonymous)


def main(commit):
    with tempfile.TemporaryDirectory() as directory:
        out = Path(directory)
        anyio.run(fill, out)
        anyio.run(fill_restarted, out)
        simulate(out)
        cli(out, "pki", "init", "pki")
        cli(out, "pki", "issue", "pki", "m1", "--days", "3650")
        cli(out, "pki", "issue", "pki", "--node", "n1", "--days", "3650")
        pack(out, HERE / "releases" / f"{commit}.tar.xz")
    with tempfile.TemporaryDirectory() as directory:
        out = Path(directory)
        anyio.run(fill_lab, out)
        write_files(out)
        pack(out, HERE / "releases" / "lab" / f"{commit}.tar.xz")
    with tempfile.TemporaryDirectory() as directory:
        write_operator_files(Path(directory))
        pack(Path(directory), HERE / "releases" / "operators" / f"{commit}.tar.xz")


if __name__ == "__main__":
    main(sys.argv[1])
