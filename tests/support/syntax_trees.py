"""Parses each source file once for all the tests that read it."""

import ast
import functools
import gc
from pathlib import Path


@functools.cache
def parsed(path: Path) -> ast.Module:
    tree = ast.parse(path.read_text(encoding="utf-8"), str(path))
    gc.freeze()  # Otherwise the collector scans all cached trees again and again.
    return tree
