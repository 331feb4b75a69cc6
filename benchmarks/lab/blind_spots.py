"""Which generated changes of correct protocols ``lab run`` and ``lab explore`` find by default.

A change is wrong if either search fails on it. Each search runs in a process of its own, for up to
a minute, so the whole sample takes about three hours of CPU time. ``--results`` keeps the verdicts
in a file, from which a later call goes on.
"""

import argparse
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from benchmarks.harness.report import Row, median, publish
from benchmarks.lab.generated import PROTOCOLS, changes

ROOT = Path(__file__).parents[2]
SEARCHES = {"run": ["run", "--jobs=1"], "explore": ["explore", "--trace=trace.json"]}
SOURCE = """
import sys
sys.path.insert(0, {root!r})
from benchmarks.lab.generated import changes
Changed = changes({protocol!r})[{name!r}]()
"""
FINDING = re.compile(
    r"violates [\w-]+|[\w-]+ is violated|(seeds, but|failed:) no .*|no pass: no request"
    r"|did not return within|cause each other without end"
)


def search(command: str, protocol: str, name: str) -> tuple[str, float]:
    """Return what a search finds in a changed protocol, or "", and its CPU time."""
    with tempfile.TemporaryDirectory() as directory:
        source = SOURCE.format(root=str(ROOT), protocol=protocol, name=name)
        Path(directory, "changed.py").write_text(source, encoding="utf-8")
        words = [sys.executable, "-u", "-m", "kube_actors", "lab", *SEARCHES[command]]
        with subprocess.Popen(
            [*words, "changed.py:Changed"],
            cwd=directory,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
        ) as process:
            lines, finding = [], None
            for line in process.stdout or ():
                lines.append(line)
                if finding := FINDING.search(line):
                    os.kill(process.pid, signal.SIGKILL)
                    break
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
    if not finding and process.returncode not in (0, 3):  # With 3, `explore` has not decided.
        raise SystemExit(f"{protocol}: {name}: lab {command} failed:\n{''.join(lines)}")
    return finding[0] if finding else "", usage.ru_utime + usage.ru_stime


def rows(verdicts: dict[tuple[str, str, str], tuple[str, float]]) -> list[Row]:
    wrong = {key[1:] for key, (finding, _) in verdicts.items() if finding}
    result = [Row("wrong", len(wrong), f"of {len({key[1:] for key in verdicts})} changes")]
    for command in SEARCHES:
        tried = [verdicts[command, *change] for change in wrong if (command, *change) in verdicts]
        if times_s := [took_s for finding, took_s in tried if finding]:
            result.append(Row(f"lab {command} finds", len(times_s), f"of {len(tried)} wrong"))
            result.append(Row(f"lab {command}: median CPU time to a finding", median(times_s), "s"))
    return result


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--search", action="append", choices=SEARCHES, dest="searches")
    parser.add_argument("--each", type=int, default=36, help="the changes of each protocol")
    parser.add_argument("--only", default="", help="a regular expression for 'protocol: change'")
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--results", type=Path)
    parser.add_argument("--smoke", action="store_true")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    if options.smoke:
        options.only = "abd: does not restore versions"
    verdicts: dict[tuple[str, str, str], tuple[str, float]] = {}
    if options.results and options.results.exists():
        lines = map(json.loads, options.results.read_text(encoding="utf-8").splitlines())
        verdicts = {tuple(key): tuple(verdict) for key, verdict in lines}
    sample = [(each, name) for each in PROTOCOLS for name in [*changes(each)][: options.each]]
    keys = [
        (command, *change)
        for command in options.searches or SEARCHES
        for change in sample
        if re.search(options.only, ": ".join(change)) and (command, *change) not in verdicts
    ]

    def measure(key: tuple[str, str, str]) -> None:
        verdicts[key] = finding, took_s = search(*key)
        print(f"{': '.join(key)}: {finding or 'passed'} after {took_s:.1f} s", file=sys.stderr)
        if options.results:
            with options.results.open("a", encoding="utf-8") as file:
                file.write(json.dumps([key, verdicts[key]]) + "\n")

    with ThreadPoolExecutor(options.jobs) as pool:
        list(pool.map(measure, keys))
    workload = f"up to {options.each} changes of each of {len(PROTOCOLS)} protocols"
    publish("lab_blind_spots", workload, rows(verdicts), as_json=options.json)


if __name__ == "__main__":
    main()
