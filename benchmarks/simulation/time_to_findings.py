"""CPU time until the default ``chaos run`` has printed the three bugs of examples/orders.

    python -m benchmarks.simulation.time_to_findings [--against DIRECTORY [--fixed]]
    python -m benchmarks.simulation.time_to_findings --images | --disks

The time is that of the command and of all its processes, pods and tracer included. A bug counts as
printed with the first finding that only it explains: writes that are lost when PostgreSQL alone is
hit, writes that are lost when the worker alone is hit, and writes that are applied twice.
With --against, another checkout makes its default campaign at the same time, so that both meet the
same load; with --fixed, both test the fixed application from the same seed.
With --images, the crashes are tried with the example's real images, which must be built,
beside its catalogue. With --disks, which needs root, the fixed application's campaign runs on FUSE
volumes and on loop devices at the same time. It exits with 1 if a bug is not found.
"""

import argparse
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from benchmarks.harness.process_tree import AS_SUBREAPER, tree_cpu_s
from benchmarks.harness.report import Row, publish
from kube_actors.host import skipping_obstacle
from kube_actors.host.features import FUSE, LOOP_DEVICES

ROOT = Path(__file__).parents[2]
COMMAND = "chaos run -f deploy/ --requests requests.yaml"
CATALOGUE, IMAGES = "--images=images.yaml", "--runtime=oci"
FIXED = "--images=images-fixed.yaml"
CRASHES = ["--sweep-only", "--fault=container-exit", "--repeats=0"]
SMOKE_FLAGS = [
    CATALOGUE,
    "--masters=1",
    "--nodes=1",
    "--fault=container-exit",
    "--sweep-only",
    "--time=1s",
]
BUGS = {
    "unlogged tables": re.compile(r"/default/postgres.*: FAILED\n.*lost-writes", re.DOTALL),
    "early acknowledgement": re.compile(r"/default/worker.*: FAILED\n.*lost-writes", re.DOTALL),
    "repeated insert": re.compile(r": FAILED\n.*applied twice", re.DOTALL),
}
WITHOUT_LOOP_DEVICES = """
from kube_actors.host.features import LOOP_DEVICES, Lack
LOOP_DEVICES.lack = lambda: Lack("the benchmark hides them", "")
"""


def campaign(checkout: Path, flags: list[str], prelude: str = "") -> dict[str, float]:
    """Return the CPU seconds at which each bug was printed, and those of the whole command."""
    found: dict[str, float] = {}
    with subprocess.Popen(
        [sys.executable, "-c", prelude + AS_SUBREAPER, *COMMAND.split(), *flags],
        cwd=checkout / "examples" / "orders",
        env=os.environ | {"PYTHONPATH": str(checkout), "PYTHONUNBUFFERED": "1"},
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        assert process.stdout is not None
        run = ""
        for line in process.stdout:
            cpu_s = found["whole campaign"] = tree_cpu_s(process.pid)
            print(f"{checkout.name} {cpu_s:5.0f} s  {line}", end="", file=sys.stderr)
            run = line if re.search(r": (FAILED|recovered|passed)", line) else run + line
            for name, pattern in BUGS.items():
                if not run.startswith("seed") and pattern.search(run):
                    found.setdefault(name, cpu_s)
    if process.returncode not in (0, 1):
        sys.exit(f"the command of {checkout} exited with {process.returncode}")
    return found


def compare_images() -> list[Row]:
    """Return the CPU time of the same crashes with real images, and with the catalogue."""
    with ThreadPoolExecutor() as pool:
        both = pool.map(lambda pods: campaign(ROOT, [pods, *CRASHES]), (IMAGES, CATALOGUE))
        images, catalogue = both
    if missed := BUGS.keys() - (images.keys() & catalogue.keys()):
        sys.exit(f"not found: {', '.join(sorted(missed))}")
    images_s, catalogue_s = images["whole campaign"], catalogue["whole campaign"]
    return [
        Row("with images", images_s, "CPU s"),
        Row("with the catalogue", catalogue_s, "CPU s"),
        Row("ratio", images_s / catalogue_s, "×"),
    ]


def compare_disks() -> list[Row]:
    """Return the CPU time of the same campaign on FUSE volumes, and on loop devices."""
    if obstacle := LOOP_DEVICES.obstacle() or FUSE.obstacle():
        sys.exit(obstacle)
    with ThreadPoolExecutor() as pool:
        both = pool.map(partial(campaign, ROOT, [FIXED, "--seed=0"]), (WITHOUT_LOOP_DEVICES, ""))
        fuse, ext4 = both
    if fuse.keys() & BUGS.keys():
        sys.exit("the fixed application failed on FUSE")
    fuse_s, ext4_s = fuse["whole campaign"], ext4["whole campaign"]
    return [
        Row("on FUSE", fuse_s, "CPU s"),
        Row("on loop devices", ext4_s, "CPU s"),
        Row("ratio", fuse_s / ext4_s, "×"),
    ]


def compare_fixed(other: Path) -> list[Row]:
    """Return the CPU time of the fixed application's campaign here, and in another checkout."""
    with ThreadPoolExecutor() as pool:
        ours, theirs = pool.map(partial(campaign, flags=[FIXED, "--seed=0"]), (ROOT, other))
    if (ours.keys() | theirs.keys()) & BUGS.keys():
        sys.exit("the fixed application failed")
    ours_s, theirs_s = ours["whole campaign"], theirs["whole campaign"]
    return [
        Row("this checkout", ours_s, "CPU s"),
        Row("the other checkout", theirs_s, "CPU s"),
        Row("ratio", ours_s / theirs_s, "×"),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--against", type=Path, metavar="DIRECTORY")
    parser.add_argument("--fixed", action="store_true")
    parser.add_argument("--images", action="store_true")
    parser.add_argument("--disks", action="store_true")
    parser.add_argument("--smoke", action="store_true", help="only the first fault")
    parser.add_argument("--json", action="store_true")
    given = parser.parse_args()
    if given.fixed and not given.against:
        parser.error("--fixed needs --against")
    if obstacle := skipping_obstacle():
        sys.exit(f"this machine cannot skip time: {obstacle}")
    if given.smoke:
        rows = [Row(name, cpu_s, "CPU s") for name, cpu_s in campaign(ROOT, SMOKE_FLAGS).items()]
        publish("simulation_time_to_findings", "one fault", rows, as_json=given.json)
        return
    if given.images:
        publish("simulation_time_to_findings", "crashes", compare_images(), as_json=given.json)
        return
    if given.disks:
        publish("simulation_time_to_findings", "disks", compare_disks(), as_json=given.json)
        return
    if given.fixed:
        rows = compare_fixed(given.against.absolute())
        publish("simulation_time_to_findings", "fixed", rows, as_json=given.json)
        return
    checkouts = [ROOT, *([given.against.absolute()] if given.against else [])]
    with ThreadPoolExecutor() as pool:
        ours, *others = pool.map(lambda checkout: campaign(checkout, [CATALOGUE]), checkouts)
    if missed := BUGS.keys() - ours.keys():
        sys.exit(f"not found: {', '.join(sorted(missed))}")
    ours["all three bugs"] = max(ours[name] for name in BUGS)
    rows = [Row(name, cpu_s, "CPU s") for name, cpu_s in ours.items()]
    for other in others:
        whole_s = other["whole campaign"]
        rows.append(Row("the other checkout's whole campaign", whole_s, "CPU s"))
        names = ("all three bugs", "whole campaign")
        rows += (Row(f"{name}, as a share of that", ours[name] / whole_s, "×") for name in names)
    publish("simulation_time_to_findings", COMMAND, rows, as_json=given.json)


if __name__ == "__main__":
    main()
