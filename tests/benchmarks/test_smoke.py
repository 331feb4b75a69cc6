"""Every benchmark runs at its smoke size and says what it measured."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from tests.fork_server import preloaded_python

ROOT = Path(__file__).parents[2]
NAMES = sorted(
    f"benchmarks.{path.parent.name}.{path.stem}"
    for path in ROOT.glob("benchmarks/*/*.py")
    if path.parent.name != "harness"
)


def test_the_manual_names_benchmarks_that_exist() -> None:
    text = "".join(page.read_text(encoding="utf-8") for page in ROOT.glob("docs/**/*.md"))
    named = set(re.findall(r"benchmarks\.\w+\.\w+", text))
    assert len(named) > 5
    assert named <= set(NAMES)


@pytest.mark.system
@pytest.mark.parametrize("name", NAMES)
def test_a_benchmark_reports_its_figures(name: str, tmp_path: Path) -> None:
    stdout, command = tmp_path / "stdout", [preloaded_python(), "-m", name, "--smoke", "--json"]
    with stdout.open("wb") as file:
        subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=file, check=True)
    records = [json.loads(line) for line in stdout.read_text("utf-8").splitlines()]
    assert records
    for record in records:
        assert record["machine"]
        assert record["workload"]
        for figure in record["figures"]:
            # Memory is a difference of two readings, which at this size can be below zero.
            is_memory = "memory" in figure["what"] or figure["unit"].startswith(("MB", "kB"))
            assert figure["value"] >= 0 or is_memory
            assert figure["unit"]
