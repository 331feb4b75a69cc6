"""Import hook for the module paths of earlier releases.

It comes just before Python's own finder, which would take the folder that a moved package leaves
in a checkout, with only ``__pycache__`` in it, for an empty namespace package.
"""

import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder


class OldModuleFinder:
    """Finds the modules of this package that have moved."""

    @staticmethod
    def find_spec(
        name: str, path: Sequence[str] | None = None, target: object = None
    ) -> ModuleSpec | None:
        """Return the spec of a module, or of its alias if it has moved; None if there is none."""
        if not name.startswith("kube_actors."):
            return None
        if (spec := PathFinder.find_spec(name, path)) and spec.origin:
            return spec
        from kube_actors._compat import old_module

        return old_module(name)


def install() -> None:
    """Make old module paths importable."""
    position = (
        sys.meta_path.index(PathFinder) if PathFinder in sys.meta_path else len(sys.meta_path)
    )
    sys.meta_path.insert(position, OldModuleFinder)
