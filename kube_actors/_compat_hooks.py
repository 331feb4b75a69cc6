"""Lazy hooks for the names of earlier releases. They import ``_compat`` when one is first used."""

import inspect
from collections.abc import Callable
from functools import wraps
from typing import Any, TypeVar, cast

F = TypeVar("F", bound=Callable[..., Any])


def old_names(package: str) -> Callable[[str], Any]:
    """Make a package's ``__getattr__``.

    Assign it under ``if not TYPE_CHECKING``: a type checker would otherwise accept every name.
    """

    def module_getattr(name: str) -> Any:
        if name.startswith("__"):  # probes of inspect, pickle and pytest
            raise AttributeError(f"module {package!r} has no attribute {name!r}", name=name)
        from kube_actors._compat import old_name

        return old_name(package, name)

    return module_getattr


class OldAttribute:
    """A member that a class had in an earlier release.

    It is a descriptor because ``__getattr__`` would slow down access to every other attribute.
    """

    def __set_name__(self, owner: type, name: str) -> None:
        self._member = f"{owner.__name__}.{name}"

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        if instance is None:
            return self
        from kube_actors._compat import old_attribute

        return old_attribute(instance, self._member)


def accepts_old_keywords(function: F) -> F:
    """Let a function take its parameters under their old names too."""
    signature = inspect.signature(function)

    @wraps(function)
    def call(*args: Any, **keywords: Any) -> Any:
        if not keywords.keys() <= signature.parameters.keys():
            from kube_actors._compat import old_keywords

            keywords = old_keywords(function.__qualname__, keywords)
        return function(*args, **keywords)

    old = inspect.Parameter("old_keywords", inspect.Parameter.VAR_KEYWORD)
    vars(call)["__signature__"] = signature.replace(
        parameters=[*signature.parameters.values(), old]
    )
    return cast("F", call)
