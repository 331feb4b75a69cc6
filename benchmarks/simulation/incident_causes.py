"""The share of public incidents whose cause the default `kube-actors chaos run` names.

    python -m benchmarks.simulation.incident_causes [SET ...] [--only NAME] [--jobs N]

A set is a directory of incidents. An incident is a directory with `broken.yaml`, `corrected.yaml`
and `incident.yaml`, which has the `source`, the `cause` and `names`, a list of regular expressions.
A cause is named if all of them match one row of the verdict or one finding, in any letter case.
It should be named in the broken manifest and not in the corrected one. A manifest that gets no
verdict is reported as not measured, and the benchmark then exits with 1.

The manifests and the expected causes are model-written reconstructions of the public reports,
sized for the default cluster. They are not the reporters' files, and were not run on Kubernetes.
"""

import argparse
import json
import re
import subprocess
import sys
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from benchmarks.harness.report import Row, publish

INCIDENTS = Path(__file__).parent / "incidents"
MANIFESTS = ("broken", "corrected")
SMOKE_FLAGS = ("--fault", "rollout-restart", "--sweep-only", "--no-remedies", "--masters", "1")
# The fields that state a cause. Replay commands and patches repeat the input, so they do not count.
FIELDS = {
    "verdict": ("subject", "under", "cause", "remedy"),
    "findings": ("object", "scenario", "text"),
}


class Incident(NamedTuple):
    directory: Path
    names: list[re.Pattern[str]]


def read_incident(directory: Path) -> Incident:
    for name in (*MANIFESTS, "incident"):
        if not (directory / f"{name}.yaml").is_file():
            sys.exit(f"{directory} has no {name}.yaml; give a directory of incidents")
    path = directory / "incident.yaml"
    try:
        names = yaml.safe_load(path.read_text("utf-8"))["names"]
        if not (isinstance(names, list) and names):
            raise TypeError(f"found {names!r}")
        return Incident(directory, [re.compile(name, re.IGNORECASE) for name in names])
    except (KeyError, TypeError, re.error, yaml.YAMLError) as error:
        sys.exit(f"{path}: `names` must be a list of regular expressions: {error}")


def read_set(directory: Path, only: Sequence[str]) -> list[Incident]:
    found = sorted(path for path in directory.glob("*") if path.is_dir())
    if not found:
        sys.exit(f"{directory} has no incidents; give a directory such as {INCIDENTS / 'tuning'}")
    return [read_incident(path) for path in found if not only or path.name in only]


def statements(result: Mapping[str, Any]) -> list[str]:
    """Return the text of each row and finding in the command's JSON."""
    return [
        " | ".join(str(entry[field]) for field in fields if entry.get(field))
        for key, fields in FIELDS.items()
        for entry in result.get(key, ())
    ]


def is_named(incident: Incident, manifest: str, flags: Sequence[str]) -> bool | None:
    """Run one manifest and look for the cause. Return None if the command gave no verdict."""
    path, label = incident.directory / f"{manifest}.yaml", f"{incident.directory.name}, {manifest}"
    command = [sys.executable, "-m", "kube_actors", "chaos", "run", "-f", str(path), "--json"]
    run = subprocess.run([*command, *flags], capture_output=True, encoding="utf-8", check=False)
    if not run.stdout:
        reason = f"exit code {run.returncode}: {run.stderr[-500:]}"
        print(f"{label}: not measured, {reason}", file=sys.stderr)
        return None
    said = statements(json.loads(run.stdout))
    naming = [text for text in said if all(name.search(text) for name in incident.names)]
    outcome = "named" if naming else "not named"
    print("\n  ".join([f"{label}: {outcome}", *(naming or said)]), file=sys.stderr)
    return bool(naming)


def count(label: str, outcomes: Sequence[bool | None]) -> list[Row]:
    unknown = outcomes.count(None)
    rows = [Row(f"{label}: cause named", outcomes.count(True), f"of {len(outcomes) - unknown}")]
    if unknown:
        rows.append(Row(f"{label}: not measured", unknown, f"of {len(outcomes)}"))
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("sets", nargs="*", type=Path, metavar="SET", help="default: tuning")
    parser.add_argument("--only", action="append", default=[], metavar="NAME")
    parser.add_argument("--jobs", type=int, default=1, help="manifests to run at once")
    parser.add_argument("--smoke", action="store_true", help="one rollout of a small example")
    parser.add_argument("--json", action="store_true")
    given = parser.parse_args()
    if given.jobs < 1:
        parser.error("--jobs must be at least 1")
    flags = SMOKE_FLAGS if given.smoke else ()
    directories = given.sets or [INCIDENTS / ("smoke" if given.smoke else "tuning")]
    sets = {directory: read_set(directory, given.only) for directory in directories}
    known = {incident.directory.name for incidents in sets.values() for incident in incidents}
    if missing := sorted(set(given.only) - known):
        parser.error(f"--only: no incident is called {', '.join(missing)}")
    with ThreadPoolExecutor(given.jobs) as pool:
        runs = [
            (
                f"{directory.name}, {manifest}",
                [pool.submit(is_named, incident, manifest, flags) for incident in incidents],
            )
            for directory, incidents in sets.items()
            for manifest in MANIFESTS
        ]
    results = [(label, [run.result() for run in futures]) for label, futures in runs]
    rows = [row for label, outcomes in results for row in count(label, outcomes)]
    workload = " ".join(["chaos run -f FILE", *flags])
    publish("simulation_incident_causes", workload, rows, as_json=given.json)
    sys.exit(any(None in outcomes for _, outcomes in results))


if __name__ == "__main__":
    main()
