"""Go test suites under ``run --as envtest --skip-idle``, beside the real etcd and kube-apiserver.

    python -m benchmarks.cluster.envtest_suites [--rounds N] PACKAGE_DIRECTORY=TEST_BINARY …

Build each binary with ``go test -c``, so that no build is timed. The two control planes take turns,
and each run has a network namespace with only loopback. A time is the wall-clock time of the whole
command, with the start of its control planes; a figure is the median of the rounds. Each spec whose
result is not the same in all runs is printed with its results. Without arguments, the suite is this
project's own small operator.
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path

from benchmarks.harness.report import Row, median, publish
from tests.support.go_project import PROJECT, go_environment
from tests.support.namespaces import offline
from tests.support.programs import ETCD_3_5, KUBECTL, find_program

OURS = (sys.executable, "-m", "kube_actors", "run", "--as", "envtest", "--skip-idle", "--")
TIMEOUT = "-test.timeout=30m"


def real_assets(directory: Path) -> tuple[str, ...]:
    """Fill a directory with the real programs, and return the command prefix that uses them."""
    # Without a route to the outside, kube-apiserver finds no address of its own.
    apiserver = [
        find_program("kube-apiserver") or "kube-apiserver",
        "--advertise-address=192.0.2.1",
    ]
    for name, words in {
        "kube-apiserver": apiserver,
        "etcd": [ETCD_3_5],
        "kubectl": [KUBECTL],
    }.items():
        (directory / name).write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n')
        (directory / name).chmod(0o755)
    return ("env", f"KUBEBUILDER_ASSETS={directory}", f"KUBECONFIG={os.devnull}")


def run_suite(
    prefix: tuple[str, ...], package: Path, binary: Path, seed: int
) -> tuple[float, dict[str, str]]:
    """Return the seconds that one run takes, and the result of each spec and Go test."""
    with tempfile.TemporaryDirectory() as directory:
        report, flags = Path(directory, "report.json"), [TIMEOUT, "-test.v"]
        if b"ginkgo/v2" in binary.read_bytes():
            flags += [f"-ginkgo.seed={seed}", f"-ginkgo.json-report={report}"]
        command = [*offline(), *prefix, binary, *flags]
        began_s = time.perf_counter()
        done = subprocess.run(command, cwd=package, capture_output=True, check=False)
        seconds = time.perf_counter() - began_s
        found = re.findall(r"^ *--- (PASS|FAIL): (\S+)", done.stdout.decode(errors="replace"), re.M)
        results = {name: "passed" if word == "PASS" else "failed" for word, name in found}
        if report.exists():
            results = ginkgo_results(report)
    if "passed" not in results.values():
        raise SystemExit(f"no test of {binary} passed:\n{(done.stdout + done.stderr)[-3000:]!r}")
    return seconds, results


def ginkgo_results(report: Path) -> dict[str, str]:
    """Return the state of each spec, and of each set-up node that failed."""
    results = {}
    for spec in json.loads(report.read_bytes())[0]["SpecReports"]:
        if spec["LeafNodeType"] == "It" or spec["State"] != "passed":
            words = [*(spec["ContainerHierarchyTexts"] or ()), spec["LeafNodeText"]]
            results[f"{' '.join(words)} (line {spec['LeafNodeLocation']['LineNumber']})"] = spec[
                "State"
            ]
    return results


def compare(real: tuple[str, ...], package: Path, binary: Path, rounds: int) -> list[Row]:
    """Return one suite's rows. The first is the ratio of the times."""
    seconds: dict[str, list[float]] = {"envtest": [], "kube_actors": []}
    states = defaultdict(lambda: {side: ["absent"] * rounds for side in seconds})
    for number in range(rounds):
        for side, prefix in zip(seconds, (real, OURS), strict=True):
            taken_s, results = run_suite(prefix, package, binary, seed=number + 1)
            seconds[side].append(taken_s)
            for spec, state in results.items():
                states[spec][side][number] = state
    for spec, sides in states.items():
        if len({state for side in sides.values() for state in side}) > 1:
            print(f"{binary.name}: {spec}: {sides}", file=sys.stderr, flush=True)
    reliable = [sides for sides in states.values() if set(sides["envtest"]) == {"passed"}]
    lost = sum("passed" not in sides["kube_actors"] for sides in reliable)
    theirs_s, ours_s = map(median, seconds.values())
    name = binary.name.removesuffix(".test")
    return [
        Row(name, ours_s / theirs_s, f"of envtest's time: {ours_s:.1f} s against {theirs_s:.1f} s"),
        Row(
            f"{name}: specs that fail only here",
            lost,
            f"of {len(reliable)} that always pass there; {len(states)} in all",
        ),
    ]


def own_suite(directory: Path, *, smoke: bool) -> tuple[Path, Path]:
    """Build this project's small operator, and return its directory and its test binary."""
    binary = directory / "operator.test"
    build = [find_program("go") or "go", "test", "-vet=off", "-c", "-o", str(binary)]
    subprocess.run(build, cwd=PROJECT, env=go_environment(), check=True)
    os.environ["WARM_UP"] = "0s" if smoke else "1m"
    return PROJECT, binary


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("suites", nargs="*", metavar="PACKAGE_DIRECTORY=TEST_BINARY")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--smoke", action="store_true", help="one round of the built-in suite")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    rounds = 1 if options.smoke else options.rounds
    with tempfile.TemporaryDirectory() as directory:
        real = real_assets(Path(directory))
        suites = [[Path(part).absolute() for part in each.split("=")] for each in options.suites]
        suites = suites or [own_suite(Path(directory), smoke=options.smoke)]
        rows = [compare(real, package, binary, rounds) for package, binary in suites]
    middle = Row("the median suite", median([each[0].value for each in rows]), "of envtest's time")
    figures = [*(row for each in rows for row in each), middle]
    publish("envtest suites", f"{len(rows)} suites, {rounds} rounds", figures, as_json=options.json)


if __name__ == "__main__":
    main()
