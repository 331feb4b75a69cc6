"""What a container's start costs: as a plain process, and with mounts of its own.

python -m benchmarks.node.containers [--smoke] [--json] [--backend asyncio|trio]
"""

import argparse
import tempfile
import time
from pathlib import Path

import anyio

from benchmarks.harness.report import Row, median, publish
from kube_actors.node.runtimes import ContainerConfig, Mount, ProcessRuntime, SandboxConfig

MODES = {"none": "plain", "auto": "with mounts of its own"}


async def measure(rounds: int) -> dict[str, list[float]]:
    """Start containers in turns, so that whatever else the machine does falls on both alike."""
    taken: dict[str, list[float]] = {mode: [] for mode in MODES}
    with tempfile.TemporaryDirectory() as directory:
        root = Path(directory)
        volume = root / "volume"
        volume.mkdir()
        async with (
            ProcessRuntime(root / "none", isolation="none") as plain,
            ProcessRuntime(root / "auto", isolation="auto") as isolated,
        ):
            runtimes = {"none": plain, "auto": isolated}
            for mode, runtime in runtimes.items():
                place = root / mode / "pods" / "u"
                await runtime.run_sandbox(SandboxConfig("u", "d", "p", "", directory=place), 0)
            if refused := isolated.shortcoming():
                raise SystemExit(refused)
            for number in range(rounds):
                for mode, runtime in runtimes.items():
                    config = ContainerConfig(
                        "u",
                        "c",
                        number,
                        "any",
                        ("sleep", "100"),
                        mounts=(Mount("/etc/web", volume),),
                    )
                    began = time.perf_counter()
                    container = await runtime.create_container(config, 0)
                    await runtime.start_container(container, 0)
                    taken[mode].append((time.perf_counter() - began) * 1000)
    return taken


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--smoke", action="store_true", help="a few, to see that it works")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args()
    rounds = 3 if options.smoke else 100
    taken = anyio.run(measure, rounds, backend=options.backend)
    rows = [Row(f"start, {what}", median(taken[mode]), "ms") for mode, what in MODES.items()]
    rows.append(Row("the mounts cost", rows[1].value - rows[0].value, "ms"))
    workload = f"/bin/sleep with one volume, {options.backend}, median of {rounds} each, in turns"
    publish("node_containers", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main()
