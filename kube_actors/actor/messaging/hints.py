"""Inspection of a message class's type annotations, for the codec."""

import enum
import typing
from collections.abc import Iterable
from typing import Any

import attrs

from kube_actors.actor.message import Blob


def has_plain_init(cls: type, fields: tuple["attrs.Attribute[Any]", ...]) -> bool:
    """Check whether a class's constructor only assigns its arguments."""
    hooks = ("__attrs_pre_init__", "__attrs_post_init__")
    return (
        not issubclass(cls, BaseException)
        and not any(hasattr(cls, hook) for hook in hooks)
        and all(field.validator is None and field.converter is None for field in fields)
        and all(field.name in cls.__dict__ for field in fields)
    )


def underlying(hint: Any) -> Any:
    """Strip ``NewType`` and ``Annotated`` wrappers from a type annotation.

    ``Blob``, the NewType for raw byte payloads, is kept because it is serialized differently.
    """
    while hint is not Blob:
        if isinstance(hint, typing.NewType):
            hint = hint.__supertype__
        elif typing.get_origin(hint) is typing.Annotated:
            hint = typing.get_args(hint)[0]
        else:
            break
    return hint


def is_enumeration(hint: Any) -> bool:
    """Check whether ``hint`` is an ``Enum``; members are serialized as their values."""
    return isinstance(hint, type) and issubclass(hint, enum.Enum)


def wire_type(hint: Any) -> type:
    """Return the Python type that a value of this annotation has after msgpack decoding."""
    if hint is Blob:
        return int
    hint = underlying(hint)
    if is_enumeration(hint):
        return type(next(iter(hint)).value)
    origin = typing.get_origin(hint) or hint
    if origin is typing.Literal:
        return type(typing.get_args(hint)[0])
    if origin is list:
        return tuple
    return origin if isinstance(origin, type) else object


def check_distinct(where: str, members: Iterable[Any], messages: bool) -> None:
    """Raise TypeError if two members of a union cannot be told apart on the wire."""
    seen: list[type] = [tuple] if messages else []
    for member in members:
        wire = wire_type(member)
        if wire in seen or member is Any:
            raise TypeError(f"{where}: two members of the union look alike on the wire")
        seen.append(wire)
