"""Runs per minute of ``kube-actors test`` on a Go operator, with skipped time and without.

    python -m benchmarks.simulation.skipped_time [--against CHECKOUT] [-C DIRECTORY] [-- OPTION…]

The OPTIONs are those of ``kube-actors test``, and should fix the runs, as ``--seeds 10`` does. They
are run in DIRECTORY with ``--jobs 1``: first here, then in real time, in CHECKOUT if one is given.
Without OPTIONs, the operator is a copy of kubectl that only watches. The time is that of the whole
command, fault-free runs included. It exits with 1 if the two commands find different violations.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from benchmarks.harness.peers import find_program
from benchmarks.harness.report import Row, median, publish

ROOT = Path(__file__).parents[2]


def timed(checkout: Path, directory: Path, options: list[str]) -> tuple[float, set[str]]:
    """Return the seconds that a search takes, and the invariants of its findings."""
    environment = os.environ | {"PYTHONPATH": str(checkout.resolve()), "KUBE_ACTORS_NO_CACHE": "1"}
    command = [sys.executable, "-P", "-m", "kube_actors", "test", "--jobs", "1", *options]
    began_s = time.perf_counter()
    done = subprocess.run(
        command, cwd=directory, env=environment, capture_output=True, text=True, check=False
    )
    took_s = time.perf_counter() - began_s
    if done.returncode > 1 or not done.stdout:
        sys.exit(done.stderr)
    print(done.stdout, file=sys.stderr)
    return took_s, set(re.findall(r"(?m)^ ?\d+\. ([\w-]+):", done.stdout))


def watcher(directory: str) -> list[str]:
    """Return the options for an operator that does nothing."""
    program = shutil.copy(find_program("kubectl") or "kubectl", f"{directory}/watcher")
    line = f"{program} get --raw '/api/v1/pods?watch=1'"
    return ["--operator", line, "--seeds", "0", "--schedules", "1"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--against", type=Path, help="root of a checkout that runs in real time")
    parser.add_argument("-C", dest="directory", type=Path, default=Path())
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--smoke", action="store_true", help="one round")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("options", nargs="*")
    given = parser.parse_args()
    times = []
    with tempfile.TemporaryDirectory() as temporary:
        options = given.options or watcher(temporary)
        slow = options if given.against else ["--no-skip-idle", *options]
        for _ in range(1 if given.smoke else given.rounds):
            skipped_s, found = timed(ROOT, given.directory, options)
            real_s, expected = timed(given.against or ROOT, given.directory, slow)
            if found != expected:
                sys.exit(f"skipped time found {sorted(found)}, real time {sorted(expected)}")
            times.append((skipped_s, real_s, real_s / skipped_s))
    figures = ("skipped time", "s"), ("real time", "s"), ("runs per minute", "times")
    rows = [
        Row(what, median(list(values)), unit)
        for (what, unit), values in zip(figures, zip(*times, strict=True), strict=True)
    ]
    publish("simulation_skipped_time", f"median of {len(times)}", rows, as_json=given.json)


if __name__ == "__main__":
    main()
