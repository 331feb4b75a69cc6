"""Resolution of old names through the tables."""

from operator import attrgetter
from pkgutil import resolve_name
from typing import Any

from kube_actors._compat.tables import ATTRIBUTES, KEYWORDS, NAMES


def old_name(package: str, name: str) -> Any:
    """Return the object that ``package`` once exported as ``name``.

    Raises:
        AttributeError: No release had that name.
    """
    target = NAMES.get(f"{package}:{name}")
    if target is None:
        raise AttributeError(f"module {package!r} has no attribute {name!r}", name=name)
    return resolve_name(target)


def old_attribute(instance: object, member: str) -> Any:
    """Return the value of an old ``Class.attribute`` for ``instance``."""
    target = ATTRIBUTES[member]
    if ":" in target:
        return resolve_name(target).__get__(instance)
    return attrgetter(target)(instance)


def old_keywords(function: str, keywords: dict[str, Any]) -> dict[str, Any]:
    """Translate the old keyword arguments of ``function``; others pass unchanged.

    Raises:
        TypeError: An argument was given under both of its names.
    """
    renamed = KEYWORDS[function]
    for old, new in renamed.items():
        if old in keywords and new in keywords:
            raise TypeError(f"{function}() got both {new!r} and its old name {old!r}")
    return {renamed.get(name, name): value for name, value in keywords.items()}
