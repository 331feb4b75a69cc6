"""What trying an operator costs: a cluster for each seed, and many seeds of one written with kopf.

    python -m benchmarks.simulation.operators [--against DIRECTORY] [--rounds N] [--smoke] [--json]

``--against`` compares the explored runs per CPU minute with another checkout's instead (Linux).
Both search at the same time on one core, so other load affects them alike. CPU time is that of
all their processes. A search is measured whole, and less one that makes no run with faults.
"""

import argparse
import ctypes
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

import anyio

from benchmarks.harness.memory import MB, held_bytes
from benchmarks.harness.report import Row, median, publish
from kube_actors import Cluster
from kube_actors.operators import OperatorTest, Program, search
from kube_actors.testing import BlockingCluster

ROOT = Path(__file__).parents[2]
FOLDER = ROOT / "examples" / "operators"
SEARCH = ROOT / "benchmarks" / "harness" / "explored_runs.py"
EXPLORED = ("kopf_twice", "stale_cache", "client_half_done")
_PR_SET_CHILD_SUBREAPER = 36


async def cluster() -> tuple[float, float]:
    before, began = held_bytes(), time.perf_counter()
    async with Cluster(1, 1, runtime="simulated"):
        return time.perf_counter() - began, (held_bytes() - before) / MB


def resets(rounds: int) -> list[float]:
    taken = []
    with BlockingCluster(1, 1, runtime="simulated") as lent:
        lent.keep()
        for _ in range(rounds):
            lent.apply(
                [{"apiVersion": "v1", "kind": "Secret", "metadata": {"generateName": "s"}}] * 10
            )
            began = time.perf_counter()
            lent.reset()
            taken.append((time.perf_counter() - began) * 1000)
    return taken


def explore(checkout: Path, name: str, budget: int, cache: str) -> tuple[int, float]:
    """Return the runs of one search and its CPU seconds. Call it in a process of its own."""
    # Orphans become our children, so their time is counted too.
    ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, *map(ctypes.c_ulong, (1, 0, 0, 0)))
    environment = {k: v for k, v in os.environ.items() if k != "PYTHONDONTWRITEBYTECODE"}
    environment |= {"PYTHONPYCACHEPREFIX": cache, "PYTHONPATH": str(checkout)}
    command = [sys.executable, "-P", str(SEARCH), name, str(budget)]
    before = os.times()
    runs = int(subprocess.check_output(command, env=environment))
    with suppress(ChildProcessError):
        while True:
            os.wait()
    return runs, sum(os.times()[2:4]) - sum(before[2:4])


def compare(other: Path, name: str, rounds: int, cache: str) -> list[Row]:
    """Return the medians of both checkouts' rates, and of the rounds' ratios."""
    rates: dict[str, list[list[float]]] = {"whole search": [], "runs with faults": []}
    with ProcessPoolExecutor(2) as pool:

        def both(budget: int) -> list[tuple[int, float]]:
            work = partial(explore, name=name, budget=budget, cache=cache)
            return list(pool.map(work, (ROOT, other)))

        both(3)  # Installed packages have byte code, so both sides get it.
        for _ in range(rounds):
            pairs = list(zip(both(1000), both(0), strict=True))
            rates["whole search"].append([60 * n / all_s for (n, all_s), _ in pairs])
            rates["runs with faults"].append([60 * n / (a - b) for (n, a), (_, b) in pairs])
    counts = [runs for (runs, _), _ in pairs]
    rows = []
    for part, measured in rates.items():
        for where, runs, each in zip(("here", "there"), counts, zip(*measured), strict=True):  # noqa: B905
            rows.append(
                Row(f"{name}, {part}, {where}", median(each), f"a CPU minute ({runs} runs)")
            )
        ratios = [ours / theirs for ours, theirs in measured]
        spread = f"times ({min(ratios):.2f} to {max(ratios):.2f})"
        rows.append(Row(f"{name}, {part}", median(ratios), spread))
    return rows


def against(other: Path, names: Sequence[str], rounds: int, *, as_json: bool) -> None:
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    with tempfile.TemporaryDirectory() as cache:
        rows = [row for name in names for row in compare(other, name, rounds, cache)]
    workload = f"explored runs of mended operators, here and in {other}; medians of {rounds}"
    publish("operators_against_checkout", workload, rows, as_json=as_json)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--smoke", action="store_true", help="a few, to see that it works")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--against", type=Path, help="root of the other checkout")
    parser.add_argument("--only", choices=EXPLORED, action="append", help="may be repeated")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    if options.against:
        if not (options.against / "kube_actors").is_dir():
            parser.error(f"{options.against} is not a checkout: it has no directory kube_actors")
        if sys.platform != "linux" or options.rounds < 1:
            parser.error("--against needs Linux, and at least one round")
        against(options.against, options.only or EXPLORED, options.rounds, as_json=options.json)
        return
    seeds, boots = (1, 1) if options.smoke else (200, 15)
    seconds, sizes = zip(*(anyio.run(cluster) for _ in range(boots)), strict=True)
    program = Program(FOLDER / "kopf_twice.py", {"MENDED": "1"})
    steps, schedules = [FOLDER / "resize.yaml"], 1 if options.smoke else 5
    test = OperatorTest(program, setup=FOLDER / "setup.yaml", steps=steps, schedules=schedules)
    began = time.perf_counter()
    verdict = search(test, seeds=range(seeds), jobs=2)
    took_s = time.perf_counter() - began
    assert not verdict.findings, verdict
    rows = [
        Row(f"a cluster is ready, median of {boots}", median(seconds), "s"),
        Row("the first one takes", sizes[0], "MB"),
        Row("the fixture is reset, after ten objects", median(resets(boots)), "ms"),
        Row(f"{seeds} seeds in two processes", took_s, "s"),
        Row("simulated time, each process", verdict.lasted_s / took_s / 2, "s/s"),
    ]
    workload = "one master and node; kopf makes, resizes and deletes one object, 1 to 4 faults"
    publish("operator_trials", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main()
