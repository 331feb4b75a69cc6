"""Every benchmark runs at its smoke size and says what it measured."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
NAMES = sorted(
    f"benchmarks.{path.parent.name}.{path.stem}"
    for path in ROOT.glob("benchmarks/*/*.py")
    if path.parent.name != "harness"
)
CAMPAIGNS = re.compile(
    r"simulation\.(cluster|events|operators|python_pods|skipped_time)|failover|fairness|against_peers"
)
"""Benchmarks that take a quarter of a minute or more even at their smoke size."""


def test_the_manual_names_benchmarks_that_exist() -> None:
    page = (ROOT / "docs/benchmarks.md").read_text(encoding="utf-8")
    named = set(re.findall(r"benchmarks\.\w+\.\w+", page))
    assert len(named) > 5
    assert named <= set(NAMES)


@pytest.mark.real_time
@pytest.mark.parametrize(
    "name", [pytest.param(n, marks=pytest.mark.system) if CAMPAIGNS.search(n) else n for n in NAMES]
)
def test_a_benchmark_reports_its_figures(name: str) -> None:
    command = [sys.executable, "-m", name, "--smoke", "--json"]
    done = subprocess.run(
        command, cwd=ROOT, capture_output=True, text=True, timeout=500, check=False
    )
    assert done.returncode == 0, done.stderr
    records = [json.loads(line) for line in done.stdout.splitlines()]
    assert records
    for record in records:
        assert record["machine"]
        assert record["workload"]
        for figure in record["figures"]:
            # Memory is a difference of two readings, which at this size can be below zero.
            assert figure["value"] >= 0 or "memory" in figure["what"]
            assert figure["unit"]
