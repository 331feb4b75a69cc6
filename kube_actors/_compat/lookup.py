"""Looks up the replacements for old exported names, attributes and keyword arguments."""

from importlib import import_module
from operator import attrgetter
from pkgutil import resolve_name
from typing import Any

from kube_actors._compat.layout import moved_names
from kube_actors._compat.modules import old_module
from kube_actors._compat.tables import ATTRIBUTES, KEYWORDS, NAMES


def old_name(package: str, name: str) -> Any:
    """Return the object that ``package`` once exported as ``name``.

    Raises:
        AttributeError: No release had that name.
    """
    target = NAMES.get(f"{package}:{name}") or moved_names(package).get(name)
    if target is None and old_module(f"{package}.{name}"):
        return import_module(f"{package}.{name}")
    if target is None:
        raise AttributeError(f"module {package!r} has no attribute {name!r}", name=name)
    return resolve_name(target)


def old_attribute(instance: object, member: str) -> Any:
    """Read a renamed attribute of ``instance``; ``member`` is its old name, as
    ``Class.attribute``.
    """
    target = ATTRIBUTES[member]
    if ":" in target:
        return resolve_name(target).__get__(instance)
    return attrgetter(target)(instance)


def set_old_attribute(instance: object, member: str, value: Any) -> None:
    """Assign to the attribute that replaced the old ``Class.attribute``."""
    target = ATTRIBUTES[member]
    if ":" in target:
        resolve_name(target).__set__(instance, value)
    else:
        setattr(instance, target, value)


def old_keywords(
    function: str, keywords: dict[str, Any], *, old_wins: bool = False
) -> dict[str, Any]:
    """Return the keyword arguments of a call to ``function``, with old names replaced by new ones.

    If an argument is given under both names and ``old_wins`` is true, the old name's value is used.

    Raises:
        TypeError: An argument is given under both names, and ``old_wins`` is false.
    """
    renamed = KEYWORDS[function]
    for old, new in renamed.items():
        if old in keywords and new in keywords:
            if not old_wins:
                raise TypeError(f"{function}() got both {new!r} and its old name {old!r}")
            keywords = {**keywords, new: keywords[old]}
    return {renamed.get(name, name): value for name, value in keywords.items()}
