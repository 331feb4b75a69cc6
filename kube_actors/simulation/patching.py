"""Reversible monkey patches, for mutants, coverage counters and small limits.

Patching a name that does not exist is an error.
"""

from collections.abc import Callable
from importlib import import_module
from typing import Any


def inside(module: str) -> Any:
    """Import a module that its package does not export, in order to inject a mutant.

    Raises ImportError.
    """
    return import_module(module)


class Patch:
    """A set of monkey patches, which ``undo`` or the end of a ``with`` block reverts.

    ``changed`` names each one, as ``module.attribute`` or ``module.mapping[key]``.
    """

    def __init__(self) -> None:
        self.changed: list[str] = []
        self._undo: list[Callable[[], None]] = []

    def __enter__(self) -> "Patch":
        return self

    def __exit__(self, *error: object) -> None:
        self.undo()

    def setattr(self, owner: Any, name: str, value: Any) -> None:
        """Replace an attribute of a module or a class. Raises AttributeError if there is none."""
        inherited = isinstance(owner, type) and name not in vars(owner)
        original = vars(owner)[name] if name in vars(owner) else getattr(owner, name)
        self.changed.append(f"{_name_of(owner)}.{name}")
        if inherited:
            self._undo.append(lambda: delattr(owner, name))
        else:
            self._undo.append(lambda: setattr(owner, name, original))
        setattr(owner, name, value)

    def setitem(self, module: Any, name: str, key: Any, value: Any) -> None:
        """Replace an item of a module's mapping. Raises KeyError if there is none."""
        mapping = getattr(module, name)
        original = mapping[key]
        self.changed.append(f"{_name_of(module)}.{name}[{getattr(key, '__name__', key)}]")
        self._undo.append(lambda: mapping.__setitem__(key, original))
        mapping[key] = value

    def undo(self) -> None:
        """Restore all original values."""
        while self._undo:
            self._undo.pop()()


def _name_of(owner: Any) -> str:
    if isinstance(owner, type):
        return f"{owner.__module__}.{owner.__qualname__}".removeprefix("kube_actors.")
    return str(owner.__name__).removeprefix("kube_actors.")
