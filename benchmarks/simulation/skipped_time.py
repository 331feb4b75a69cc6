"""Injection points per minute of ``kube-actors test`` on a command, and its first fault's time.

    python -m benchmarks.simulation.skipped_time [--against CHECKOUT] [-C DIRECTORY] [-- OPTION…]

The OPTIONs are those of ``kube-actors test``. It runs in DIRECTORY without its cache: first from
this checkout, then from CHECKOUT, or else in real time. Build the operator beforehand, and pass
``--build true``. Times are those of the whole command, with discovery and the fault-free runs.
A point counts if its fault was injected, and its repetitions do not. Without OPTIONs, the operator
is a copy of kubectl that only watches, and gets no fault.
"""

import argparse
import compileall
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from benchmarks.harness.peers import find_program
from benchmarks.harness.report import Row, median, publish

ROOT = Path(__file__).parents[2]
RATE = "injection points"
COMMAND = """
import pathlib, runpy, sys
from kube_actors.operators.run.observer import Observer

marker, remark = pathlib.Path(sys.argv.pop(1)), Observer.remark

def mark_first_fault(observer, event, *text):
    # Earlier checkouts pass its source and its text in place of an event.
    if getattr(event, "who", event) == "fault" and not marker.exists():
        marker.touch()
    remark(observer, event, *text)

Observer.remark = mark_first_fault
runpy.run_module("kube_actors", run_name="__main__")
"""
"""``kube-actors``, which creates a file at its first fault. The file's time is not skipped."""


def measure(checkout: Path, directory: Path, options: list[str], cut_s: float | None) -> list[Row]:
    """Run the command once, and interrupt it after ``cut_s``. Its output goes to stderr."""
    environment = os.environ | {"PYTHONPATH": str(checkout.resolve()), "KUBE_ACTORS_NO_CACHE": "1"}
    with tempfile.TemporaryDirectory() as temporary:
        marker = Path(temporary, "fault")
        command = [sys.executable, "-P", "-c", COMMAND, str(marker), "test", *options]
        began_s = time.time()
        with subprocess.Popen(
            command, cwd=directory, env=environment, stdout=subprocess.PIPE, text=True
        ) as process:
            try:
                output = process.communicate(timeout=cut_s)[0]
                took_s = time.time() - began_s
            except subprocess.TimeoutExpired:
                took_s = time.time() - began_s
                process.send_signal(signal.SIGINT)
                output = process.communicate()[0]
        first_s = marker.stat().st_mtime - began_s if marker.exists() else None
    print(output, file=sys.stderr)
    was_cut = process.returncode in (130, -signal.SIGINT)  # Perhaps before it had any result.
    if not (was_cut or re.search("(?m)^verdict: ", output)):
        sys.exit(f"the command of {checkout} failed with exit code {process.returncode}")
    rows = [Row("whole command", took_s, "s")]
    if first_s is not None:
        rows.append(Row("first fault", first_s, "s"))
    for what, pattern in ((RATE, r"injected: ([\d,]+)"), ("scenarios", r"scenarios: (\d+)")):
        if count := re.search(f"(?m)^{pattern}", output):
            rows.append(Row(what, int(count[1].replace(",", "")) * 60 / took_s, "per minute"))
    if findings := re.findall(r"(?m)^ ?\d+\. ([\w-]+):", output):
        rows += [Row(name, findings.count(name), "findings") for name in sorted(set(findings))]
    return rows


def medians(side: str, rounds: list[list[Row]]) -> dict[str, Row]:
    """Return each figure's median. A round without it counts as 0, or as never for a time."""
    units = {row.what: row.unit for rows in rounds for row in rows}
    values = [{row.what: row.value for row in rows} for rows in rounds]
    result = {}
    for what, unit in units.items():
        missing = float("inf") if unit == "s" else 0.0
        value = median([figures.get(what, missing) for figures in values])
        if value != missing:
            result[what] = Row(f"{side}: {what}", value, unit)
    return result


def watcher(directory: str) -> list[str]:
    """Return the options for an operator that does nothing."""
    program = shutil.copy(find_program("kubectl") or "kubectl", f"{directory}/watcher")
    line = f"{program} get --raw '/api/v1/pods?watch=1'"
    return ["--operator", line, "--jobs", "1", "--runs", "0", "--schedules", "1"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--against", type=Path, help="a directory with another kube_actors")
    parser.add_argument("-C", dest="directory", type=Path, default=Path())
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--cut", type=float, metavar="SECONDS", help="interrupt a longer command")
    parser.add_argument("--smoke", action="store_true", help="one round")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("options", nargs="*")
    given = parser.parse_args()
    if given.against:
        if not (given.against / "kube_actors").is_dir():
            parser.error(f"--against: {given.against} has no directory kube_actors")
        for checkout in (ROOT, given.against):
            compileall.compile_dir(checkout / "kube_actors", quiet=2)
    ours, theirs = [], []
    with tempfile.TemporaryDirectory() as temporary:
        options = given.options or watcher(temporary)
        slow = options if given.against else ["--no-skip-idle", *options]
        for _ in range(1 if given.smoke else given.rounds):
            ours.append(measure(ROOT, given.directory, options, given.cut))
            theirs.append(measure(given.against or ROOT, given.directory, slow, given.cut))
    here, other = medians("here", ours), medians("other" if given.against else "real time", theirs)
    rows = [*here.values(), *other.values()]
    if RATE in here and RATE in other:
        rows.append(Row(f"{RATE} per minute", here[RATE].value / other[RATE].value, "times"))
    workload = f"median of {len(ours)}; a side without {RATE} finished no run with a fault"
    publish("simulation_skipped_time", workload, rows, as_json=given.json)


if __name__ == "__main__":
    main()
