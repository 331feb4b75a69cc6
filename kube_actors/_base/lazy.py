"""Lazy exports: a package loads the files behind its rarely used names on first use.

A package's ``__init__`` imports those names under ``if TYPE_CHECKING:`` and assigns
``__getattr__ = lazy_exports(__name__)`` in the ``else`` branch. A class or a constant is loaded
when it is looked up. A function, which is any name in lower case, is loaded only when it is called,
so other modules can import it and put it in tables as usual.
"""

import dis
import gc
import sys
from collections.abc import Callable
from functools import cache
from importlib import import_module
from types import CodeType, ModuleType
from typing import Any

from kube_actors._base.compat_hooks import old_names

_FROZEN_BY_PYTHON_MAX = 1000
"""Python 3.12 starts with a few hundred frozen objects; ``gc.freeze`` adds many thousands."""
_package_code: dict[str, CodeType] = {}
_has_frozen = False


def lazy_exports(package: str) -> Callable[[str], Any]:
    """Make a package's ``__getattr__``, which also finds the names of earlier releases.

    Results are not stored in the package, so a patched function is forgotten with its patch.
    """
    old_name = old_names(package)
    _package_code[package] = sys._getframe(1).f_code

    def module_getattr(name: str) -> Any:
        source = None if name.startswith("__") else lazy_imports(package).get(name)
        if source is None:
            return old_name(name)
        if name.islower() and source[0] not in sys.modules:
            return LazyFunction(*source)
        return _load(*source)

    return module_getattr


@cache
def lazy_imports(package: str) -> dict[str, tuple[str, str]]:
    """Map the names that a package imports under ``TYPE_CHECKING`` to their modules and names.

    They are read from the bytecode, because an installation may have no sources. The block
    holds only imports, so it ends where the next name is loaded.
    """
    found = {}
    is_inside, module, name = False, "", ""
    for instruction in dis.get_instructions(_package_code[package]):
        match instruction.opname:
            case "LOAD_NAME" if instruction.argval == "lazy_exports":
                break
            case "LOAD_NAME":
                is_inside = instruction.argval == "TYPE_CHECKING"
            case "IMPORT_NAME":
                module = instruction.argval
            case "IMPORT_FROM":
                name = instruction.argval
            case "STORE_NAME" if is_inside:
                found[instruction.argval] = module, name
    return found


def _program_freezes() -> bool:
    """Check for a use of ``gc.freeze``. One is remembered, since counting visits every object."""
    global _has_frozen  # noqa: PLW0603
    _has_frozen = _has_frozen or gc.get_freeze_count() > _FROZEN_BY_PYTHON_MAX
    return _has_frozen


def import_uncollected(name: str) -> ModuleType:
    """Import a large package without garbage collections, which would find next to nothing.

    The new objects go straight to the oldest generation, unless the program uses ``gc.freeze``.
    """
    if name in sys.modules or not gc.isenabled():
        return import_module(name)
    gc.disable()
    try:
        return import_module(name)
    finally:
        if not _program_freezes():
            gc.freeze()
            gc.unfreeze()
        gc.enable()


def load_exports(*packages: str) -> None:
    """Load everything that some packages export lazily."""
    for package in packages:
        import_module(package)
        for source in lazy_imports(package).values():
            _load(*source)


class LazyFunction:
    """Stands for a function whose module is imported at the first call or inspection."""

    def __init__(self, module: str, name: str) -> None:
        self._source = module, name

    def __call__(self, /, *arguments: Any, **keywords: Any) -> Any:
        """Call the function."""
        return _load(*self._source)(*arguments, **keywords)

    def __getattr__(self, name: str) -> Any:
        if name == "_source":  # not yet set while a copy is being made
            raise AttributeError(name)
        function = _load(*self._source)
        return function if name == "__wrapped__" else getattr(function, name)


def _load(module: str, name: str) -> Any:
    return getattr(import_module(module), name)
