"""States per second and bytes per state of the exhaustive search, against a bare loop.

The bare loop is breadth-first search with a set and a queue of tuples, over the same steps of
two-phase commit. It checks no property and keeps no paths. Speed is CPU time. Memory is the growth
of the peak resident size, with each search in a new process.
"""

import argparse
import multiprocessing
import time
from collections import deque
from collections.abc import Callable
from pathlib import Path

from benchmarks.harness.report import Row, median, publish
from kube_actors.lab import Bounds, explore
from kube_actors.lab.models import MODELS


def bare(nodes: int) -> int:
    model = MODELS["two-phase-commit"](nodes, {})
    steps, first = model.steps, model.initial()
    seen, queue = {first}, deque([first])
    while queue:
        for _, state in steps(queue.popleft()):
            if state not in seen:
                seen.add(state)
                queue.append(state)
    return len(seen)


def lab(nodes: int) -> int:
    return explore("two-phase-commit", nodes).states


def raft(timeouts: int) -> int:
    bounds = Bounds(timeouts=timeouts, requests=1, ordered=True, functions=("write",))
    return explore("raft", 3, {"pre_vote": False, "check_quorum": False}, bounds=bounds).states


def status_bytes(field: str) -> int:
    return int(Path("/proc/self/status").read_text().partition(f"{field}:")[2].split()[0]) * 1024


def measure(search: Callable[[int], int], size: int) -> tuple[int, float, float]:
    """Return the number of states, the states per second and the bytes per state."""
    search(1)
    before, began_s = status_bytes("VmRSS"), time.process_time()
    states = search(size)
    # A search of a few states can end within one tick of the processor's clock.
    elapsed_s = max(time.process_time() - began_s, time.get_clock_info("process_time").resolution)
    rate = states / elapsed_s
    return states, rate, (status_bytes("VmHWM") - before) / states


def in_new_process(search: Callable[[int], int], size: int) -> tuple[int, float, float]:
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        return pool.apply(measure, (search, size))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0] if __doc__ else "")
    parser.add_argument("--smoke", action="store_true", help="few seconds, no meaning")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    nodes, timeouts, rounds = (4, 0, 1) if options.smoke else (7, 2, 3)
    pairs = [(in_new_process(bare, nodes), in_new_process(lab, nodes)) for _ in range(rounds)]
    if any(theirs[0] != ours[0] for theirs, ours in pairs):
        raise SystemExit(f"the two searches found different numbers of states: {pairs}")
    rows = []
    for name, results in (
        ("bare loop", [theirs for theirs, _ in pairs]),
        ("explore", [ours for _, ours in pairs]),
        ("explore, Raft", [in_new_process(raft, timeouts)]),
    ):
        rows.append(Row(f"{name}: states", results[0][0], "states"))
        rows.append(Row(f"{name}: speed", median([each[1] for each in results]), "states/s"))
        rows.append(Row(f"{name}: memory", median([each[2] for each in results]), "bytes/state"))
    ratio = median([ours[1] / theirs[1] for theirs, ours in pairs])
    rows.append(Row("explore / bare loop: speed", ratio, "×"))
    workload = f"two-phase commit with {nodes} nodes; Raft with 3 nodes and {timeouts} timeouts"
    publish("lab_search", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main()
