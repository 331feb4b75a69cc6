"""Go test suites under ``run --as envtest``, and on the real etcd and kube-apiserver.

Each run has a network and a PID namespace. Its times are those of the whole command, with the start
of its control planes.
"""

import json
import os
import re
import resource
import shlex
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path

import attrs

from benchmarks.harness.compared.costs import Costs
from benchmarks.harness.compared.servers import KUBE_ACTORS, NO_ADDRESS, Kubernetes, Ours, Side
from benchmarks.harness.peers import find_program
from tests.support.go_project import PROJECT, go_environment
from tests.support.namespaces import offline

_OURS = (*KUBE_ACTORS, "run", "--as", "envtest", "--skip-idle", "--")
_OWN_PROCESSES = ("unshare", "--pid", "--fork", "--mount-proc")
_REAPER = """
import contextlib, os, signal, subprocess, sys
subprocess.run(sys.argv[1:])
with contextlib.suppress(OSError):
    os.kill(-1, signal.SIGKILL)
    while True:
        os.wait()
"""
"""PID 1 of a suite's namespace. It reaps leftover servers, so that their CPU time is counted."""


@attrs.define
class Suite:
    """An envtest suite to benchmark: its Go package's directory, and its ``go test -c`` binary."""

    package: Path
    binary: Path
    _results: dict[str, list[dict[str, str]]] = attrs.field(factory=lambda: defaultdict(list))

    def __call__(self, side: Side, smoke: bool) -> Costs:
        """Run the suite once. In each round, kube_actors and Kubernetes get one Ginkgo seed."""
        results = self._results[type(side).__name__]
        with tempfile.TemporaryDirectory() as name:
            report, flags = Path(name, "report.json"), ["-test.timeout=30m", "-test.v"]
            if b"ginkgo/v2" in self.binary.read_bytes():
                flags += [f"-ginkgo.seed={len(results) + 1}", f"-ginkgo.json-report={report}"]
            prefix = _OURS if isinstance(side, Ours) else _real_assets(side, Path(name))
            isolated = [*offline(), *_OWN_PROCESSES, sys.executable, "-ISc", _REAPER]
            command = [*isolated, *prefix, self.binary, *flags]
            began_s, began_cpu_s = time.perf_counter(), _children_cpu_s()
            done = subprocess.run(command, cwd=self.package, capture_output=True, check=False)
            seconds, cpu_s = time.perf_counter() - began_s, _children_cpu_s() - began_cpu_s
            results.append(_ginkgo_results(report) if report.exists() else _results(done.stdout))
        if "passed" not in results[-1].values():
            output = (done.stdout + done.stderr)[-3000:]
            raise SystemExit(f"no test of {self.binary} passed:\n{output!r}")
        work = f"suite {self.binary.name.removesuffix('.test')}"
        return {work: (seconds, "s"), f"{work}, CPU time of all processes": (cpu_s, "s")}

    def failures(self) -> list[str]:
        """Describe each test that did not pass in every run, since its times may mislead."""
        runs = [run for results in self._results.values() for run in results]
        names = {name for run in runs for name in run}
        return [
            f"{self.binary.name}: {name}: "
            + str({side: [run.get(name) for run in each] for side, each in self._results.items()})
            for name in sorted(names)
            if any(run.get(name) not in ("passed", "skipped", "pending") for run in runs)
        ]


def own_suite(directory: Path, smoke: bool) -> Suite:
    """Build the suite of this project's small operator, which mostly sleeps."""
    binary = directory / "operator.test"
    build = [find_program("go") or "go", "test", "-vet=off", "-c", "-o", str(binary)]
    subprocess.run(build, cwd=PROJECT, env=go_environment(), check=True)
    os.environ["WARM_UP"] = "0s" if smoke else "1m"
    return Suite(PROJECT, binary)


def _real_assets(side: Kubernetes, directory: Path) -> tuple[str, ...]:
    """Fill a directory with the real programs, and return the command prefix that uses them."""
    for name, flags in {"kube-apiserver": [NO_ADDRESS], "etcd": [], "kubectl": []}.items():
        words = shlex.join([side.program(name), *flags])
        (directory / name).write_text(f'#!/bin/sh\nexec {words} "$@"\n')
        (directory / name).chmod(0o755)
    return ("env", f"KUBEBUILDER_ASSETS={directory}", f"KUBECONFIG={os.devnull}")


def _children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _results(output: bytes) -> dict[str, str]:
    found = re.findall(r"^ *--- (PASS|FAIL): (\S+)", output.decode(errors="replace"), re.M)
    return {name: "passed" if word == "PASS" else "failed" for word, name in found}


def _ginkgo_results(report: Path) -> dict[str, str]:
    """Return the state of each spec, and of each set-up node that failed."""
    results = {}
    for spec in json.loads(report.read_bytes())[0]["SpecReports"]:
        if spec["LeafNodeType"] == "It" or spec["State"] != "passed":
            words = [*(spec["ContainerHierarchyTexts"] or ()), spec["LeafNodeText"]]
            name = f"{' '.join(words)} (line {spec['LeafNodeLocation']['LineNumber']})"
            results[name] = spec["State"]
    return results
