"""Runs the suite. ``python -m tests.conformance`` starts this module in its own namespaces."""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.conformance.registry import ADDRESS, push_images, running_registry
from tests.conformance.results import exit_code, results_of, selected_tests, summary

BUILD = Path(__file__).parents[2] / "build" / "conformance"
PROGRAMS, LAYERS = BUILD / "bin", BUILD / "layers"
_SUITE = PROGRAMS / "e2e.test"
_UNIFIED_CGROUPS = Path("/sys/fs/cgroup/unified")


def parse_options():
    parser = argparse.ArgumentParser(prog="python -m tests.conformance")
    parser.add_argument("--labels", default="Conformance", help="a label filter of Ginkgo")
    parser.add_argument("--focus", default=".", help="a regular expression for the tests' names")
    parser.add_argument("--procs", type=int, default=12, help="how many tests run at a time")
    parser.add_argument(
        "--output", type=Path, default=BUILD / "results", help="the directory for logs and reports"
    )
    return parser.parse_args()


def _environment(scratch):
    """Return variables that point the suite at our registry, and at nothing of the user's."""
    registries = scratch / "registries.json"
    registries.write_text(
        json.dumps(
            {"promoterE2eRegistry": ADDRESS, "gcRegistry": ADDRESS} | {"gcEtcdRegistry": ADDRESS}
        )
    )
    return {
        "PATH": os.pathsep.join((str(PROGRAMS), os.environ["PATH"], "/usr/sbin", "/sbin")),
        "HOME": str(scratch),
        "DOCKER_HOST": f"unix://{scratch}/no-engine",
        "KUBE_ACTORS_IMAGES": str(scratch / "images"),
        "KUBE_TEST_REPO_LIST": str(registries),
    }


def _select(options, scratch, environment):
    report = scratch / "dry-run.json"
    filters = (f"--ginkgo.label-filter={options.labels}", f"--ginkgo.focus={options.focus}")
    command = [_SUITE, "--ginkgo.dry-run", f"--ginkgo.json-report={report}", *filters]
    subprocess.run(command, env=environment, stdout=subprocess.DEVNULL, check=True)
    return selected_tests(json.loads(report.read_text()))


def _start(options, report, labels, procs, environment):
    """Start a cluster, and in it those of the selected tests that match ``labels``."""
    cluster = [sys.executable, "-m", "kube_actors", "run", "--runtime=oci", "--nodes=3"]
    cluster += ["--pod-network=namespaces", "--no-local-images"]
    ginkgo = ["ginkgo", "--no-color", "--silence-skips", "--timeout=4h", f"--procs={procs}"]
    ginkgo += [f"--label-filter=({options.labels}) && {labels}", f"--focus={options.focus}"]
    ginkgo += [f"--output-dir={report.parent}", f"--json-report={report.name}", _SUITE]
    report.unlink(missing_ok=True)
    with report.with_suffix(".log").open("w") as log:
        return subprocess.Popen(
            [*cluster, "--", *ginkgo],
            cwd=environment["HOME"],
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
        )


def _run(options, selected, environment):
    """Run the tests, and return Ginkgo's reports. Serial tests get a cluster of their own."""
    output = options.output.resolve()
    output.mkdir(parents=True, exist_ok=True)
    print(f"running {len(selected)} tests; the logs are in {output}", flush=True)
    serial = sum("[Serial]" in each for each in selected)
    groups = {
        output / "parallel.json": ("!Serial", min(options.procs, len(selected) - serial)),
        output / "serial.json": ("Serial", min(1, serial)),
    }
    runs = {
        report: _start(options, report, labels, procs, environment)
        for report, (labels, procs) in groups.items()
        if procs
    }
    # Ctrl-C reaches Ginkgo too, which then reports on the tests so far.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    for each in runs.values():
        each.wait()
    return [json.loads(each.read_text()) for each in runs if each.exists()]


def main():
    options = parse_options()
    if _UNIFIED_CGROUPS.is_mount():
        # The tests of resizing take hybrid cgroups for v2. Only our mount namespace changes.
        subprocess.run(["umount", _UNIFIED_CGROUPS], check=True)
    with tempfile.TemporaryDirectory() as temporary, running_registry(scratch := Path(temporary)):
        environment = _environment(scratch)
        images = subprocess.check_output([_SUITE, "--list-images"], env=environment, text=True)
        push_images(images.split(), LAYERS)
        selected = _select(options, scratch, environment)
        results = results_of(selected, _run(options, selected, environment))
    print(summary(results))
    return exit_code(results)


if __name__ == "__main__":
    sys.exit(main())
