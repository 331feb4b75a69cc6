"""Transcripts: a command's whole output, kept in a file that a test compares it with.

Other tests assert typed results, so a change of wording touches only these files.
``make transcripts`` rewrites them, and ``git diff`` shows the change for review.
"""

import difflib
import os
from pathlib import Path

import pytest


def check_transcript(path: Path, text: str) -> None:
    """Fail unless the file holds ``text``. With ``KUBE_ACTORS_REWRITE=1``, write the file."""
    if os.environ.get("KUBE_ACTORS_REWRITE") == "1":
        path.parent.mkdir(exist_ok=True)
        path.write_text(text, "utf-8", newline="\n")
    expected = path.read_text("utf-8") if path.exists() else ""
    if text != expected:
        lines = difflib.unified_diff(
            expected.splitlines(), text.splitlines(), path.name, "this run", lineterm=""
        )
        advice = "If the change is intended, run `make transcripts`."
        pytest.fail("\n".join((*lines, advice)), pytrace=False)
