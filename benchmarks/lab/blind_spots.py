"""Which generated changes of correct protocols ``lab run`` and ``lab explore`` find by default.

A change is wrong if either search fails on it. The protocols take turns until ``--wrong`` changes
are wrong, which takes more than an hour of CPU time. ``--results`` keeps the verdicts in a file,
from which a later call goes on.

Most of that time goes to harmless changes. So ``lab run`` is first stopped after ten seconds, then
``lab explore`` runs, and only its finding earns ``lab run`` the full time. That leaves out changes
which only a long ``lab run`` finds, and so can only lower the share of ``lab run``. ``--search``
runs the named searches in full on every change instead.
"""

import argparse
import json
import os
import re
import resource
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from itertools import zip_longest
from pathlib import Path

from benchmarks.harness.report import Row, median, publish
from benchmarks.lab.generated import PROTOCOLS, fresh_sample, tuning_sample

ROOT = Path(__file__).parents[2]
SEARCHES = {"run": ["run", "--jobs=1"], "explore": ["explore", "--trace=trace.json"]}
BRIEF_RUN, BRIEF_CPU_S = "brief run", 10
SAMPLES = {"fresh": fresh_sample, "tuning": tuning_sample}
SOURCE = """
import sys
sys.path.insert(0, {root!r})
from benchmarks.lab.generated import change
Changed = change({protocol!r}, {name!r})
"""
FINDING = re.compile(
    r"violates [\w-]+|[\w-]+ is violated|not tested: no .*"
    r"|did not return within|cause each other without end"
)


def search(command: str, protocol: str, name: str) -> tuple[str, float]:
    """Return what a search finds in a changed protocol, or "", and its CPU time."""
    with tempfile.TemporaryDirectory() as directory:
        source = SOURCE.format(root=str(ROOT), protocol=protocol, name=name)
        Path(directory, "changed.py").write_text(source, encoding="utf-8")
        words = [sys.executable, "-u", "-m", "kube_actors", "lab", *SEARCHES[command.split()[-1]]]
        with subprocess.Popen(
            [*words, "changed.py:Changed"],
            cwd=directory,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
        ) as process:
            if command == BRIEF_RUN:
                resource.prlimit(process.pid, resource.RLIMIT_CPU, (BRIEF_CPU_S, BRIEF_CPU_S))
            lines, finding = [], None
            for line in process.stdout or ():
                lines.append(line)
                if finding := FINDING.search(line):
                    os.kill(process.pid, signal.SIGKILL)
                    break
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
    passed = (0, -signal.SIGKILL) if command == BRIEF_RUN else (0,)
    if any("not tested: " in line for line in lines):  # As when `explore` is undecided.
        passed = (*passed, 2)
    if not finding and process.returncode not in passed:
        raise SystemExit(f"{protocol}: {name}: lab {command} failed:\n{''.join(lines)}")
    return finding[0] if finding else "", usage.ru_utime + usage.ru_stime


def rows(verdicts: dict[tuple[str, str, str], tuple[str, float]]) -> list[Row]:
    # A brief run is the beginning of the default run, so its finding is also that run's.
    brief = {key[1:]: each for key, each in verdicts.items() if key[0] == BRIEF_RUN and each[0]}
    verdicts = verdicts | {("run", *change): verdict for change, verdict in brief.items()}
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
    parser.add_argument("--sample", choices=SAMPLES, default="fresh")
    parser.add_argument("--wrong", type=int, default=60, help="stop after so many wrong changes")
    parser.add_argument("--only", default="", help="a regular expression for 'protocol: change'")
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--results", type=Path)
    parser.add_argument("--smoke", action="store_true")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    if options.smoke:
        options.sample, options.only = "tuning", "abd: does not restore versions"
    verdicts: dict[tuple[str, str, str], tuple[str, float]] = {}
    if options.results and options.results.exists():
        lines = map(json.loads, options.results.read_text(encoding="utf-8").splitlines())
        verdicts = {tuple(key): tuple(verdict) for key, verdict in lines}
    names = [[(each, name) for name in SAMPLES[options.sample](each)] for each in PROTOCOLS]
    sample = [change for turn in zip_longest(*names) for change in turn if change]

    def measure(command: str, protocol: str, name: str) -> str:
        if (key := (command, protocol, name)) not in verdicts:
            verdicts[key] = finding, took_s = search(*key)
            print(f"{': '.join(key)}: {finding or 'passed'} after {took_s:.1f} s", file=sys.stderr)
            if options.results:
                with options.results.open("a", encoding="utf-8") as file:
                    file.write(json.dumps([key, verdicts[key]]) + "\n")
        return verdicts[key][0]

    def judge(change: tuple[str, str]) -> None:
        wrong = {key[1:] for key, (finding, _) in verdicts.copy().items() if finding}
        if len(wrong) >= options.wrong or not re.search(options.only, ": ".join(change)):
            return
        for command in options.searches or ():
            measure(command, *change)
        if not (options.searches or measure(BRIEF_RUN, *change)) and measure("explore", *change):
            measure("run", *change)

    with ThreadPoolExecutor(options.jobs) as pool:
        list(pool.map(judge, sample))
    workload = f"the {options.sample} sample of changes of {len(PROTOCOLS)} protocols"
    publish("lab_blind_spots", workload, rows(verdicts), as_json=options.json)


if __name__ == "__main__":
    main()
