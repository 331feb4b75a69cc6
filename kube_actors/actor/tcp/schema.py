"""Message schema digests, which two processes compare to check their compatibility.

Messages are encoded by position as ``(tag, field, …)``, so a process with different fields would
misread or reject every message. The handshake compares only the tags that both sides know, since
not every process loads every component.
"""

import enum
import types
import typing
from collections.abc import Mapping
from hashlib import sha256
from typing import Any

import attrs

from kube_actors.actor.message import Blob, class_of, known_tags, tag_of

DIGITS = 12
"""Hexadecimal digits kept of each tag's digest: 48 bits against accidents, not against malice."""


def schema_digests() -> dict[str, str]:
    """Return the digest of each registered message: names, order and types of its fields."""
    return {tag: sha256(layout_of(tag).encode()).hexdigest()[:DIGITS] for tag in known_tags()}


def layout_of(tag: str) -> str:
    """Write a message's layout as text: ``store.range(key: bytes, limit: int)``."""
    cls = class_of(tag)
    if cls is None:
        raise KeyError(f"no message class has the tag {tag!r}")
    hints = typing.get_type_hints(cls)
    fields = attrs.fields(typing.cast(Any, cls))
    layout = ", ".join(f"{field.name}: {_describe_type(hints[field.name])}" for field in fields)
    return f"{tag}({layout})"


def differences(local: Mapping[str, str], remote: Mapping[str, str]) -> list[str]:
    """Return the tags that both sides know but with different digests, sorted."""
    return sorted(tag for tag, digest in local.items() if remote.get(tag, digest) != digest)


def _describe_type(hint: Any) -> str:
    """Write a type as it is on the wire; a nested message has its tag's own digest."""
    if hint is Blob:
        return "blob"
    if isinstance(hint, typing.NewType):
        return _describe_type(hint.__supertype__)
    origin = typing.get_origin(hint)
    arguments = typing.get_args(hint)
    if origin is typing.Annotated:
        return _describe_type(arguments[0])
    if origin in (typing.Union, types.UnionType):
        return " | ".join(sorted(_describe_type(argument) for argument in arguments))
    if origin is not None:
        parameters = ", ".join(
            "..." if argument is ... else _describe_type(argument) for argument in arguments
        )
        return f"{origin.__name__}[{parameters}]"
    if isinstance(hint, type) and issubclass(hint, enum.Enum):
        return f"enum[{', '.join(repr(member.value) for member in hint)}]"
    if isinstance(hint, type):
        return tag_of(hint) or hint.__name__
    return repr(hint)
