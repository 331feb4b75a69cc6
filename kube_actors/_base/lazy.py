"""Lazy exports: a package loads the files behind its rarely used names on first use.

A package's ``__init__`` imports those names under ``if TYPE_CHECKING:``, for type checkers, and
gives the same names to ``lazy_exports`` in the ``else`` branch; ``tests/test_lazy.py`` keeps the
two in step. A class or a constant is loaded when it is looked up. A function, which is any name in
lower case, is loaded only when it is called, so other modules can import it and put it in tables as
usual.

The figures here are CPU times from ``benchmarks.cluster.against_checkout --only start --only
boot``, against a copy with the one change. With every export loaded at once, a start takes 1.19
times as long.
"""

import gc
import sys
from collections.abc import Callable, Mapping, Sequence
from importlib import import_module
from types import MethodType, ModuleType
from typing import Any

_FROZEN_BY_PYTHON_MAX = 1000
"""Python may start with a few hundred frozen objects; ``gc.freeze`` adds many thousands."""
_sources: dict[str, dict[str, str]] = {}
"""For each package, the module of each lazy name."""
_has_frozen = False


def lazy_exports(
    package: str, names: Mapping[str, Sequence[str]]
) -> tuple[Callable[[str], Any], Callable[[], list[str]]]:
    """Make a package's ``__getattr__`` and ``__dir__`` from the names that each module provides.

    The results of ``__getattr__`` are not stored in the package, so a patched function is forgotten
    with its patch.
    """
    sources = _sources[package] = {name: module for module in names for name in names[module]}

    def module_getattr(name: str) -> Any:
        module = sources.get(name)
        if module is None:
            raise AttributeError(f"module {package!r} has no attribute {name!r}", name=name)
        if module == package:
            return import_module(f"{package}.{name}")
        if name.islower() and module not in sys.modules:
            return LazyFunction(module, name)
        return _load(module, name)

    def module_dir() -> list[str]:
        return sorted({*vars(sys.modules[package]), *sources})

    return module_getattr, module_dir


def _program_freezes() -> bool:
    """Check for a use of ``gc.freeze``. One is remembered, since counting visits every object."""
    global _has_frozen  # noqa: PLW0603
    _has_frozen = _has_frozen or gc.get_freeze_count() > _FROZEN_BY_PYTHON_MAX
    return _has_frozen


def import_uncollected(name: str) -> ModuleType:
    """Import a large package without garbage collections, which would find next to nothing.

    The new objects go straight to the oldest generation, unless the program uses ``gc.freeze``.
    With a plain import, importing a cluster takes 1.12 times as long, and a start 1.07 times.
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
        for name, module in _sources[package].items():
            _load(module, name)


class LazyFunction:
    """Stands for a function whose module is imported at the first call or inspection.

    If a function were loaded when it is looked up, a start would take 1.16 times as long.
    """

    def __init__(self, module: str, name: str) -> None:
        self._source = module, name
        self.__module__ = module

    @property
    def __doc__(self) -> Any:  # type: ignore[override]
        """Return the function's docstring."""
        return _load(*self._source).__doc__

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        """Bind as a function does. This is also how ``help`` tells a function from data."""
        return self if instance is None else MethodType(self, instance)

    def __call__(self, /, *arguments: Any, **keywords: Any) -> Any:
        """Call the function."""
        return _load(*self._source)(*arguments, **keywords)

    def __getattr__(self, name: str) -> Any:
        if name == "_source":  # not yet set while a copy is being made
            raise AttributeError(name)
        function = _load(*self._source)
        return function if name == "__wrapped__" else getattr(function, name)


def _load(module: str, name: str) -> Any:
    # The name is missing while another thread is still importing the module.
    found = getattr(sys.modules.get(module), name, None)
    return getattr(import_module(module), name) if found is None else found
