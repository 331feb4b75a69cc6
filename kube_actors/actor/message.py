"""Message classes: frozen attrs classes registered under a wire tag.

``@message("store.put")`` makes an annotated class immutable and serializable. On a subclass of
``ActorError`` it creates an exception that can be raised through a call. Annotations are resolved
when the class is first encoded or decoded, so classes may refer to each other.
"""

from collections.abc import Callable
from typing import Any, NewType, TypeVar, dataclass_transform

import attrs

from kube_actors._base.frozen import frozen

Blob = NewType("Blob", bytes)
"""Opaque bytes sent beside a message's msgpack header; shared by reference within a process."""

T = TypeVar("T")

_classes: dict[str, type] = {}
_tags: dict[type, str] = {}


@dataclass_transform(frozen_default=True, field_specifiers=(attrs.field,))
def message(tag: str) -> Callable[[type[T]], type[T]]:
    """Return a class decorator that defines a message with the wire tag ``tag``.

    ``Blob`` fields and fields named ``value`` are left out of the ``repr``, because objects, logs
    and snapshots contain secrets that must not be logged.

    Raises:
        ValueError: The tag is empty or already names another class.
        TypeError: The decorator is used without a tag.
    """
    if not isinstance(tag, str):
        raise TypeError('@message needs a tag: write @message("my.name")')

    def define(cls: type[T]) -> type[T]:
        """Make the class a frozen attrs class, and register it under the tag."""
        if not vars(cls).keys().isdisjoint(("__attrs_attrs__", "__dataclass_fields__")):
            raise TypeError(
                f"@message makes {cls.__name__} an attrs class: remove its other decorator"
            )
        # A user's class is processed at once, so that a mistake is reported where it is made.
        freeze = frozen if cls.__module__.startswith("kube_actors.") else attrs.frozen
        defined: type[T] = freeze(
            weakref_slot=issubclass(cls, BaseException), field_transformer=_hide_payloads_in_repr
        )(cls)
        register(tag, defined)
        return defined

    return define


def _hide_payloads_in_repr(
    cls: type, fields: "list[attrs.Attribute[Any]]"
) -> "list[attrs.Attribute[Any]]":
    return [
        field.evolve(repr=False) if "Blob" in str(field.type) or field.name == "value" else field
        for field in fields
    ]


def register(tag: str, cls: type) -> None:
    """Register an existing frozen attrs class as a message with the wire tag ``tag``.

    Raises:
        ValueError: The tag is empty or already names another class.
    """
    registered = _classes.get(tag)
    if not tag or (registered is not None and _qualified_name(registered) != _qualified_name(cls)):
        raise ValueError(
            f"message tag {tag!r} of {_qualified_name(cls)} is empty or taken by {registered}"
        )
    _classes[tag] = cls
    _tags[cls] = tag


def class_of(tag: str) -> type | None:
    """Find the message class registered under ``tag``."""
    return _classes.get(tag)


def tag_of(cls: type) -> str | None:
    """Find the tag of a message class; None for any other class."""
    return _tags.get(cls)


def known_tags() -> tuple[str, ...]:
    """Return every registered tag, sorted."""
    return tuple(sorted(_tags.values()))


def _qualified_name(cls: type) -> str:
    return f"{cls.__module__}.{cls.__qualname__}"
