"""Golden tests: scenarios in the language of scenario.py, compared with their actual output.

After a deliberate change, ``RAFT_STORIES=rewrite`` updates the golden files; review the diff.
"""

import os
import re
from pathlib import Path

import pytest

from tests.raft.scenario import Scenario

SCRIPTS = Path(__file__).parent / "scripts"
SCENARIOS = sorted(SCRIPTS.rglob("*.txt"))


@pytest.mark.parametrize(
    "path", SCENARIOS, ids=lambda path: path.relative_to(SCRIPTS).with_suffix("").as_posix()
)
def test_scenario_matches_its_golden_output(path: Path) -> None:
    golden = path.read_text()
    actual = Scenario().play(golden)
    if os.environ.get("RAFT_STORIES") == "rewrite":
        path.write_text(actual)
    assert actual == path.read_text()


def test_every_scenario_listed_in_the_readme_exists() -> None:
    rows = re.findall(
        r"^\| (\S+) \| (\S+\.txt) \|", (SCRIPTS / "README.md").read_text(), re.MULTILINE
    )
    assert len(rows) == len({situation for situation, _ in rows}) == 42
    assert [scenario for _, scenario in rows if not (SCRIPTS / scenario).is_file()] == []


def test_every_scenario_block_has_an_expectation() -> None:
    without_output = [
        path.name
        for path in SCENARIOS
        if not re.search(r"^----\n\S", path.read_text(), re.MULTILINE)
    ]
    assert without_output == []


def test_wrong_golden_output_is_detected() -> None:
    golden = (SCRIPTS / "election.txt").read_text()
    assert Scenario().play(golden) == golden
    for right, wrong in (("leader of 1", "leader of 2"), ("granted=True", "granted=False")):
        changed = golden.replace(right, wrong, 1)
        assert Scenario().play(changed) != changed


def test_unknown_scenario_command_is_an_error() -> None:
    with pytest.raises(ValueError, match="'campain'"):
        Scenario().play("group 3\ncampain 1\n----\n")
