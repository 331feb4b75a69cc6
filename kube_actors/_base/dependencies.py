"""Errors about installed packages: a missing extra, or a library version that does not fit."""

from collections.abc import Callable
from importlib import import_module
from typing import NoReturn


class DependencyError(ImportError):
    """A feature needs a package that is missing or unsupported. The message has the remedy."""


def require_extra(extra: str, feature: str, *modules: str) -> None:
    """Import the ``modules`` that an extra provides, or name the extra that ``feature`` needs.

    Raises:
        DependencyError: One of the modules is not installed.
    """
    for module in modules:
        try:
            import_module(module)
        except ImportError as error:
            raise DependencyError(
                f"{feature} needs {module}: pip install 'kube-actors[{extra}]'", name=module
            ) from error


def unavailable(name: str, error: DependencyError) -> Callable[..., NoReturn]:
    """Make a stand-in for a function whose extra is missing. A call raises ``error``."""

    def function(*arguments: object, **keywords: object) -> NoReturn:
        raise error

    function.__name__ = function.__qualname__ = name
    function.__doc__ = f"Not available: {error}"
    return function
