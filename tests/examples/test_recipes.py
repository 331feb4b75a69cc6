"""The Python files in docs/ do what they say, as their reader would run them."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parent.parent.parent
RECIPES = "".join(page.read_text(encoding="utf-8") for page in sorted(ROOT.glob("docs/*.md")))
FILES = dict(re.findall(r"```python\n# (\S+)\n(.*?)```", RECIPES, re.DOTALL))


@pytest.mark.real_time
def test_every_recipe_runs(tmp_path: Path) -> None:
    assert RECIPES.count("```python\n") == len(FILES)
    for name, text in FILES.items():
        (tmp_path / name).write_text(text, encoding="utf-8")
    tests = [name for name in FILES if name.startswith("test_")]
    for command in (
        ["-m", "pytest", "-p", "no:cacheprovider", *tests],
        ["embedded.py"],
        ["mounted.py"],
        ["in_steps.py"],
    ):
        done = subprocess.run(
            [sys.executable, *command],
            cwd=tmp_path,
            capture_output=True,
            text=True,
            timeout=500,
            check=False,
        )
        assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.strip() in {"1", "2", "3"}
