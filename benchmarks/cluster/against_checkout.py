"""CPU time of common workloads, relative to another checkout of this project.

    python -m benchmarks.cluster.against_checkout [--against DIRECTORY] [--only NAME] [--rounds N]

Each round starts one process per checkout. Both run the same fixed amount of work at the same time
on the same core, so the kernel alternates them and other load affects both alike. A figure is the
median of the rounds' ratios; below 1 this checkout is faster. Without ``--against`` the checkout is
compared with itself, which shows the noise.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from benchmarks.harness.report import Row, median, publish

ROOT = Path(__file__).parents[2]
WORKLOADS = ROOT / "benchmarks" / "harness" / "fixed_work.py"
NAMES = (
    "start",
    "start-unlistening",
    "boot",
    "actors",
    "store",
    "api",
    "rollout",
    "scale",
    "idle",
    "seeded",
    "idle-lazy",
    "raft-sim",
    "store-sim",
    "cluster-sim",
)


def run_pair(checkouts: list[Path], name: str, size: str, cache: str) -> list[dict[str, float]]:
    """Run one workload in all checkouts at once, and return each one's CPU seconds by part."""
    # Installed packages have byte code, so both sides get it.
    environment = {k: v for k, v in os.environ.items() if k != "PYTHONDONTWRITEBYTECODE"}
    environment |= {"PYTHONPYCACHEPREFIX": cache, "PYTHONHASHSEED": "0"}
    processes = [
        subprocess.Popen(
            [sys.executable, "-P", str(WORKLOADS), name, size],
            env=environment | {"PYTHONPATH": str(checkout)},
            stdout=subprocess.PIPE,
        )
        for checkout in checkouts
    ]
    outputs = [process.communicate()[0] for process in processes]
    if any(process.returncode for process in processes):
        raise SystemExit(f"the workload {name} failed")
    return [json.loads(output) for output in outputs]


def compare(other: Path, name: str, rounds: int, size: str, cache: str) -> list[Row]:
    """Return the median ratio, and this checkout's CPU time, for each part of one workload."""
    pairs = [run_pair([ROOT, other], name, size, cache) for _ in range(rounds)]
    rows = []
    for part in pairs[0][0]:
        ratios = [ours[part] / theirs[part] for ours, theirs in pairs]
        cpu_s = median([ours[part] for ours, _ in pairs])
        unit = f"times ({min(ratios):.2f} to {max(ratios):.2f}); this checkout: {cpu_s:.3f} s"
        rows.append(Row(part, median(ratios), unit))
    return rows


def measure(
    description: str, workloads: Sequence[str], smoke: str, title: str, figure: str
) -> list[Row]:
    """Compare the workloads that the command line chooses, and publish the rows."""
    parser = argparse.ArgumentParser(description=description.splitlines()[0])
    parser.add_argument("--against", type=Path, default=ROOT, help="root of the other checkout")
    parser.add_argument("--only", choices=workloads, action="append", help="may be repeated")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--cache", help="keep byte code in this directory between runs")
    parser.add_argument("--smoke", action="store_true", help="one small workload, once")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    if not (options.against / "kube_actors").is_dir():
        parser.error(f"{options.against} is not a checkout: it has no directory kube_actors")
    if sys.platform == "linux":
        os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    names = options.only or ([smoke] if options.smoke else workloads)
    rounds, size = (1, "smoke") if options.smoke else (options.rounds, "full")
    rows = []
    with tempfile.TemporaryDirectory() as temporary:
        # An empty prefix means the byte code that is already there.
        cache = options.cache or ("" if options.smoke else temporary)
        if not options.smoke:
            run_pair([ROOT, options.against], "compile", size, cache)
        for name in names:
            rows += compare(options.against, name, rounds, size, cache)
    workload = f"{figure} divided by that of {options.against}, median of {rounds}"
    publish(title, workload, rows, as_json=options.json)
    return rows


def main() -> None:
    measure(__doc__, NAMES, "actors", "cluster_against_checkout", "CPU time")


if __name__ == "__main__":
    main()
