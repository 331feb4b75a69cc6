"""Lets a user's file import the modules beside it, although two such files share one process.

One directory at a time is *active*. Its modules replace those of the same name that came from the
directory of another file, and those are kept for that file's next turn.
"""

import ast
import sys
from importlib.machinery import PathFinder
from pathlib import Path
from types import ModuleType
from typing import Final

from kube_actors.consensus.node import LabError

_SET_ASIDE: Final[dict[str, dict[str, ModuleType]]] = {}
"""For each directory that was added to ``sys.path``, its modules that others have replaced."""


def activate(directory: str) -> None:
    """Let imports find the modules of a directory, unless a package has the same name."""
    if directory in sys.path and directory not in _SET_ASIDE:
        return  # The program has put it there itself.
    own = _SET_ASIDE.setdefault(directory, {})
    others = [each for each in sys.path if each in _SET_ASIDE and each != directory]
    ordered = [*(each for each in sys.path if each not in _SET_ASIDE), directory, *others]
    if ordered == sys.path:
        return
    sys.path[:] = ordered
    for top in [*sys.modules] if others else ():
        if "." not in top and (home := _home(top)) in others and _has(directory, top):
            for name in [name for name in sys.modules if name.partition(".")[0] == top]:
                _SET_ASIDE[home][name] = sys.modules.pop(name)
    sys.modules.update(own)
    own.clear()


def check_imports(path: Path) -> None:
    """Raise LabError if a file has imported another module than its neighbour of that name."""
    directory = str(path.parent)
    for node in ast.walk(ast.parse(path.read_bytes())):
        names = [alias.name for alias in node.names] if isinstance(node, ast.Import) else []
        names += [node.module or ""] if isinstance(node, ast.ImportFrom) else []
        for top in (name.partition(".")[0] for name in names):
            if (home := _home(top)) not in ("", directory) and _has(directory, top):
                raise LabError(
                    f"{path} imports {top} from {home}, not the module beside it; "
                    "rename one of them"
                )


def _has(directory: str, name: str) -> bool:
    return bool((spec := PathFinder.find_spec(name, [directory])) and spec.origin)


def _home(name: str) -> str:
    """Return the directory in which a loaded top-level module or package was found, or ""."""
    attributes = getattr(sys.modules.get(name), "__dict__", {})
    location = next(iter(attributes.get("__path__") or ()), None) or attributes.get("__file__")
    return str(Path(location).resolve().parent) if isinstance(location, str) else ""
