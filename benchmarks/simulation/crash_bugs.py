"""How many planted bugs of ordering and atomicity the default ``chaos run`` finds.

    python -m benchmarks.simulation.crash_bugs [NAME ...] [--cpu SECONDS] [--keep DIRECTORY]

Each store runs as a real pod. The command is stopped at its first finding, or when all its
processes together have used five CPU minutes. A name is a store, a bug, "correct", or a pair such
as "pages/correct". It exits with 1 if a correct store is accused.
"""

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from string import Template
from tempfile import TemporaryDirectory

from benchmarks.harness.process_tree import AS_SUBREAPER, tree_cpu_s
from benchmarks.harness.report import Row, publish
from benchmarks.simulation.stores import BUGS
from kube_actors.host import skipping_obstacle

ROOT = Path(__file__).parents[2]
STORES = Path(__file__).with_name("stores")
COMMAND = "chaos run -f app.yaml --client client.py --jobs 1"
SMOKE_FLAGS = ["--masters=1", "--nodes=1", "--sweep-only", "--fault=container-exit", "--time=1s"]
CORRECT = "correct"
FINDING = re.compile(r"^.*: FAILED.*", re.MULTILINE)
POLL_S = 0.5


def write_files(directory: Path, store: str, bug: str) -> None:
    """Write the manifests and the client file of one store with one bug."""
    names = ("server.py", "disk.py", f"{store}.py")
    sources = {name: (STORES / name).read_text() for name in names}
    assert bug == CORRECT or f'"{bug}"' in sources[f"{store}.py"], f"{store} has no bug {bug}"
    config = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "source"}}
    manifests = Template((STORES / "app.yaml").read_text()).substitute(STORE=store, BUG=bug)
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "app.yaml").write_text(f"{manifests}---\n{json.dumps(config | {'data': sources})}")
    shutil.copy(STORES / "client.py", directory)


def search(directory: Path, limit_s: float, flags: list[str]) -> tuple[str, float]:
    """Return the line of the first finding, or "", and the CPU seconds until the command ended."""
    log, cpu_s = directory / "output.log", 0.0
    with (
        log.open("w") as output,
        subprocess.Popen(
            [sys.executable, "-c", AS_SUBREAPER, *COMMAND.split(), *flags],
            cwd=directory,
            env=os.environ | {"PYTHONPATH": str(ROOT), "PYTHONUNBUFFERED": "1"},
            stdout=output,
            stderr=subprocess.STDOUT,
        ) as process,
    ):
        while True:
            time.sleep(POLL_S)
            # Before poll(), which reaps the process and so removes its times.
            cpu_s = max(cpu_s, tree_cpu_s(process.pid))
            code, finding = process.poll(), FINDING.search(log.read_text())
            if finding or code is not None or cpu_s >= limit_s:
                break
        process.send_signal(signal.SIGTERM)
    if code and not finding:
        sys.exit(f"{log.read_text()}\n{directory.name}: exit code {code}, but no finding")
    return finding[0] if finding else "", cpu_s


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--cpu", type=int, default=300, help="seconds for each store")
    parser.add_argument("--keep", type=Path, metavar="DIRECTORY", help="for manifests and output")
    parser.add_argument("--smoke", action="store_true", help="only start the correct stores")
    parser.add_argument("--json", action="store_true")
    given = parser.parse_args()
    if obstacle := skipping_obstacle():
        sys.exit(f"this machine cannot skip time: {obstacle}")
    cases = {(s, bug): {s, bug, f"{s}/{bug}"} for s in BUGS for bug in (*BUGS[s], CORRECT)}
    names = set(given.names or ([CORRECT] if given.smoke else BUGS))
    if unknown := names.difference(*cases.values()):
        parser.error(f"no store or bug is named {', '.join(sorted(unknown))}")
    rows, planted, correct = [], [], []
    with TemporaryDirectory() as temporary:
        for store, bug in (case for case in cases if cases[case] & names):
            directory = (given.keep or Path(temporary)) / f"{store}-{bug}"
            write_files(directory, store, bug)
            finding, cpu_s = search(directory, given.cpu, SMOKE_FLAGS if given.smoke else [])
            (correct if bug == CORRECT else planted).append(bool(finding))
            words = ("not accused", "ACCUSED") if bug == CORRECT else ("missed", "found")
            depth = f" (from write {BUGS[store][bug]})" if BUGS[store].get(bug, 0) > 1 else ""
            rows.append(Row(f"{store}/{bug}{depth}: {words[bool(finding)]}", cpu_s, "CPU s"))
            print(f"{rows[-1].what} after {cpu_s:.0f} CPU s  {finding}", file=sys.stderr)
    rows.append(Row("bugs found", sum(planted), f"of {len(planted)}"))
    rows.append(Row("correct stores accused", sum(correct), f"of {len(correct)}"))
    publish("simulation_crash_bugs", f"at most {given.cpu} s of CPU each", rows, as_json=given.json)
    sys.exit(any(correct))


if __name__ == "__main__":
    main()
