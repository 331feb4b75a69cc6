"""Record a release for the compatibility tests: its surface, and a sample of each stored format.

    git worktree add ../release COMMIT
    PYTHONPATH=../release python tests/compat/freeze.py COMMIT

It adds lines to ``released.txt`` and writes ``releases/COMMIT.tar.xz``. The keys in there protect
nothing. This script uses only what every release offers.
"""

import json
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

import anyio
import surface

from kube_actors import Cluster
from kube_actors.simulation.recording import Recording
from kube_actors.simulation.scenario import find_scenario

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


def anonymous(member):
    member.uid = member.gid = member.mtime = 0
    member.uname = member.gname = ""
    return member


def main(commit):
    released = HERE / "released.txt"
    known = released.read_text().splitlines() if released.exists() else []
    lines = {*known, *surface.python_lines(), *surface.command_lines(), *surface.pytest_lines()}
    released.write_text("".join(f"{line}\n" for line in sorted(lines)))
    with tempfile.TemporaryDirectory() as directory:
        out = Path(directory)
        anyio.run(fill, out)
        simulate(out)
        cli(out, "pki", "init", "pki")
        cli(out, "pki", "issue", "pki", "m1", "--days", "3650")
        cli(out, "pki", "issue", "pki", "--node", "n1", "--days", "3650")
        with tarfile.open(HERE / "releases" / f"{commit}.tar.xz", "w:xz", preset=9) as archive:
            for path in sorted(out.iterdir()):
                archive.add(path, path.name, filter=anonymous)


if __name__ == "__main__":
    main(sys.argv[1])
