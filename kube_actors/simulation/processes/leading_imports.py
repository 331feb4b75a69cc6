"""Finds the imports that a program makes before any code of its own can affect them."""

import ast
import sys
import warnings
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from itertools import accumulate, islice
from pathlib import Path

from kube_actors.simulation.processes.launcher import Invocation
from kube_actors.simulation.processes.shim import LIBRARIES

_DEPTH_MAX, _IMPORTS_MAX = 4, 32
_OTHER = ""
"""Stands for any statement but an absolute import."""


def leading_imports(invocation: Invocation) -> list[str]:
    """Return the modules of ``LIBRARIES`` that a program imports before it does anything else.

    It follows the first import of one of the program's own modules. It stops at any other statement
    or unknown library, which might set a variable that a library reads.
    """
    root, target = invocation.search_path, invocation.target
    if not invocation.is_code:
        with suppress(OSError, SyntaxError, ValueError):  # The guest reports these.
            is_module = invocation.is_module
            files = _own_files(f"{target}.__main__", root) if is_module else [Path(target)]
            return list(islice(_libraries(files, root, _DEPTH_MAX), _IMPORTS_MAX))
    return []


def _libraries(files: list[Path], root: str, depth: int) -> Iterator[str]:
    for name in (name for path in files for name in _statements(path.read_bytes())):
        if name == _OTHER or not depth:
            return
        if own := _own_files(name, root):
            yield from _libraries(own, root, depth - 1)
            return
        package = name.partition(".")[0]
        if package in LIBRARIES:
            yield name
        elif package not in sys.stdlib_module_names:
            return


@lru_cache(16)
def _statements(source: bytes) -> tuple[str, ...]:
    """Return the module that each statement imports, or ``_OTHER``."""
    with warnings.catch_warnings(action="ignore"):
        module = ast.parse(source)
    names: list[str] = []
    for node in module.body[1:] if ast.get_docstring(module) else module.body:
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            names.append(node.module)
        else:
            names.append(_OTHER)
    return tuple(names)


def _own_files(name: str, root: str) -> list[Path]:
    """Return the files below ``root`` that an import runs, outermost first."""
    stems = accumulate(name.split("."), lambda parent, child: f"{parent}/{child}")
    paths = (Path(root, stem + end) for stem in stems for end in ("/__init__.py", ".py"))
    return [path for path in paths if path.is_file()]
