"""The whole of ``kube-actors run -- true``, beside the start of etcd and kube-apiserver.

    python -m benchmarks.cluster.run_command [--smoke] [--json] [--kube-apiserver PROGRAM]

Ours has one master and one node for real pods, and is timed until its process has exited. Theirs
start together, and are timed until ``/readyz`` and a read succeed, polled every 50 ms.
The two take turns. Without the program, only ours is measured.
"""

import argparse
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import anyio

from benchmarks.apiserver.against_peers import theirs
from benchmarks.harness.report import Row, median, publish


def time_run(*options: str) -> float:
    began_s = time.perf_counter()
    subprocess.run([sys.executable, "-m", "kube_actors", "run", *options, "--", "true"], check=True)
    return time.perf_counter() - began_s


async def time_apiserver(program: Path) -> float:
    with tempfile.TemporaryDirectory() as directory:
        began_s = time.perf_counter()
        async with theirs(program, Path(directory), poll_s=0.05):
            return time.perf_counter() - began_s


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--kube-apiserver", type=lambda text: Path(text).absolute())
    options = parser.parse_args()
    rounds, flags = (1, ["--runtime", "simulated"]) if options.smoke else (9, [])
    ours, peers = [], []
    for _ in range(rounds):
        ours.append(time_run(*flags))
        if options.kube_apiserver:
            peers.append(anyio.run(time_apiserver, options.kube_apiserver))
    rows = [Row("kube-actors run -- true", median(ours), "s")]
    if peers:
        rows.append(Row("etcd and kube-apiserver until ready", median(peers), "s"))
        rows.append(Row("  ours, of theirs", median(ours) / median(peers), "times"))
    publish("run", f"one master and one node, medians of {rounds}", rows, as_json=options.json)


if __name__ == "__main__":
    main()
