"""Errors about installed packages: a missing extra, or a library version that does not fit."""

from importlib import import_module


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
