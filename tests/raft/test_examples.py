"""The examples run as they are shown."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


def run(*command: str) -> str:
    process = subprocess.run(
        [sys.executable, *command],
        check=False,
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert process.returncode == 0, process.stderr
    return process.stdout


def test_three_members_example_elects_two_leaders() -> None:
    assert run("examples/raft/three_members.py").count("leads term") == 2


def test_changed_rule_violates_an_invariant() -> None:
    output = run("examples/raft/break_a_rule.py")
    with_rule, without_rule = output.split("without the rule:")
    assert "State Machine Safety holds" in with_rule
    assert "BROKEN: at 2 somebody has applied b'x' already" in without_rule
    assert without_rule.strip().endswith("State Machine Safety is violated")


@pytest.mark.system
@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_over_streams_example_applies_the_same_entries_on_all_members(backend: str) -> None:
    output = run("-W", "error", "examples/raft/over_streams.py", backend)
    assert output.count("applied [b'one', b'two', b'three']") == 3


def test_every_raft_example_has_a_test() -> None:
    names = {path.name for path in (ROOT / "examples/raft").glob("*.py")}
    assert names == {"three_members.py", "over_streams.py", "break_a_rule.py"}
