"""The README files of examples/ and benchmarks/ link to everything in their folders."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


def indexed(folder: str) -> list[str]:
    """Return the link target in the first column of each table row of a folder's README."""
    text = (ROOT / folder / "README.md").read_text(encoding="utf-8")
    return [each.rstrip("/") for each in re.findall(r"^\| \[.*?\]\((.*?)\)", text, re.MULTILINE)]


def entries(folder: str, pattern: str) -> set[str]:
    paths = (path.relative_to(ROOT / folder) for path in (ROOT / folder).glob(pattern))
    return {path.as_posix() for path in paths if not any(part[0] in "._" for part in path.parts)}


@pytest.mark.parametrize(("folder", "pattern"), [("examples", "*"), ("benchmarks", "*/*")])
def test_the_index_lists_every_entry_once(folder: str, pattern: str) -> None:
    expected = entries(folder, pattern) - {"README.md"}
    if folder == "benchmarks":  # The shared code has one row.
        expected = {"harness" if each.startswith("harness/") else each for each in expected}
    assert sorted(indexed(folder)) == sorted(expected)
