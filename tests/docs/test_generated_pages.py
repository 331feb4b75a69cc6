"""The generated pages in docs/ agree with the code."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.docs.generate import PAGES
from tests.docs.markdown import docstring_blocks

ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def fresh(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Generate the pages in a new process, with a narrow terminal and another home directory."""
    directory = tmp_path_factory.mktemp("pages")
    environment = os.environ | {"COLUMNS": "30", "HOME": str(directory)}
    command = [sys.executable, "-m", "tests.docs.generate", directory]
    subprocess.run(command, cwd=ROOT, env=environment, check=True)
    return directory


@pytest.mark.parametrize("name", PAGES)
def test_the_generated_page_is_current(name: str, fresh: Path) -> None:
    stored = (ROOT / "docs" / name).read_text(encoding="utf-8").splitlines()
    generated = (fresh / name).read_text(encoding="utf-8").splitlines()
    assert stored == generated, f"docs/{name} is out of date: run `make reference`"


@pytest.mark.parametrize(
    ("docstring", "blocks"),
    [
        ("Call ``f(*a)`` on\n<x> or *.", ["Call `f(*a)` on &lt;x> or \\*."]),
        (
            "Args:\n    a: One\n        line.\n    b: Two.",
            ["**Args:**", "- `a`: One line.\n- `b`: Two."],
        ),
        ("Returns:\n    The pod.", ["**Returns:**", "The pod."]),
        ("Use::\n\n    a\n\n    b\n\nDone.", ["Use:", "```text\na\n\nb\n```", "Done."]),
    ],
)
def test_a_docstring_is_converted_to_markdown(docstring: str, blocks: list[str]) -> None:
    assert list(docstring_blocks(docstring)) == blocks
