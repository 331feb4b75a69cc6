"""CPU time until ``chaos run`` prints PostgreSQL's anomaly, and its memory for a longer history.

    python -m benchmarks.simulation.real_histories [--runs N]

Both use examples/postgres-isolation. The time is that of the default command at READ COMMITTED and
of all its processes; the median must be within 60 s. The memory is the peak of the largest process
of the command, at REPEATABLE READ, for one pause and for as many as give ten times the operations.
It must grow by less than half. It exits with 1 if either is missed.
"""

import argparse
import json
import os
import re
import statistics
import subprocess
import sys
from collections.abc import Iterator

from benchmarks.harness.process_tree import AS_SUBREAPER, tree_cpu_s
from benchmarks.harness.report import Row, publish
from benchmarks.simulation.time_to_findings import ROOT
from kube_actors.host import skipping_obstacle

EXAMPLE = ROOT / "examples" / "postgres-isolation"
COMMAND = "chaos run -f postgres.yaml --model list-append/snapshot-isolation --repeats 0"
CPU_S_MAX, GROWTH_MAX, LENGTH_MIN = 60, 1.5, 10
PAUSES, PAUSE_EVERY_S = 32, 30
KIB_PER_MB = 1e6 / 1024


def start(flags: list[str], schedule: str = "") -> subprocess.Popen[str]:
    process = subprocess.Popen(
        [sys.executable, "-B", "-c", AS_SUBREAPER, *COMMAND.split(), *flags],
        cwd=EXAMPLE,
        env=os.environ | {"PYTHONUNBUFFERED": "1"},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    assert process.stdin is not None
    with process.stdin:
        process.stdin.write(schedule)
    return process


def cpu_s_to_anomaly(seed: int) -> float:
    with start(["--client=client.py", f"--seed={seed}"]) as process:
        lines = process.stdout or ()
        found = [tree_cpu_s(process.pid) for line in lines if line.startswith("consistency:")]
    if not found:
        sys.exit("the anomaly was not found")
    return found[0]


def operations_and_peak_mb(pauses: int) -> tuple[int, float]:
    pause = {"for_s": 15, "fault": "pause", "targets": ["pod/default/postgres-0"]}
    faults = [pause | {"at_s": 1 + number * PAUSE_EVERY_S} for number in range(pauses)]
    schedule = json.dumps({"format": 1, "faults": faults})
    process = start(["--client=safe_client.py", "--schedule=-"], schedule)
    assert process.stdout is not None
    with process.stdout:
        output = process.stdout.read()
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    counts = re.search(r"([\d,]+) succeeded, ([\d,]+) had no effect and ([\d,]+) an", output)
    if process.returncode or not counts:
        sys.exit(f"REPEATABLE READ did not pass:\n{output}")
    return sum(int(each.replace(",", "")) for each in counts.groups()), usage.ru_maxrss / KIB_PER_MB


def memory_rows() -> Iterator[Row]:
    short, short_mb = operations_and_peak_mb(1)
    long, long_mb = operations_and_peak_mb(PAUSES)
    yield Row(f"peak with {short:,} operations", short_mb, "MB")
    yield Row(f"peak with {long:,} operations", long_mb, "MB")
    yield Row("length of the history", long / short, "×")
    yield Row("growth of the peak", long_mb / short_mb, "×")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--smoke", action="store_true", help="only one run, for the time")
    parser.add_argument("--json", action="store_true")
    given = parser.parse_args()
    if obstacle := skipping_obstacle():
        sys.exit(f"this machine cannot skip time: {obstacle}")
    runs = 1 if given.smoke else given.runs
    cpu_s = statistics.median(map(cpu_s_to_anomaly, range(runs)))
    rows = [Row("until the anomaly", cpu_s, "CPU s"), *(() if given.smoke else memory_rows())]
    publish("simulation_real_histories", f"median of {runs}", rows, as_json=given.json)
    if given.smoke:
        return
    *_, length, growth = (row.value for row in rows)
    if cpu_s > CPU_S_MAX or length < LENGTH_MIN or growth > GROWTH_MAX:
        sys.exit("a required figure was missed")


if __name__ == "__main__":
    main()
