"""``InvalidConfig``, and the validators that raise it."""

from collections.abc import Callable, Mapping
from typing import Any

import attrs


class InvalidConfig(ValueError):
    """The cluster cannot be built as asked; the message says what to change."""


def check_argument(right: bool, name: str, words: str, value: object) -> None:
    """Raise InvalidConfig for the argument called ``name`` if the condition ``right`` is false.

    The error message quotes ``words``, a description of the accepted values, and the given value.
    """
    if not right:
        raise InvalidConfig(f"{name} takes {words}, not {value!r}")


def is_a(words: str, *kinds: type) -> Any:
    """Return a validator that accepts these types; a bool does not count as a number."""
    flag = bool in kinds

    def check(_: object, attribute: "attrs.Attribute[Any]", value: object) -> None:
        right = isinstance(value, kinds) and (flag or not isinstance(value, bool))
        check_argument(right, attribute.name, words, value)

    return check


def each_is(words: str, right: Callable[[Any], bool]) -> Any:
    """Return a validator that checks every item of a tuple with ``right``."""

    def check(_: object, attribute: "attrs.Attribute[Any]", value: Any) -> None:
        fine = isinstance(value, tuple) and all(right(item) for item in value)
        check_argument(fine, attribute.name, words, value)

    return check


def maps_texts(value: Any, *to: type) -> bool:
    """Check for a mapping from strings to instances of these classes."""
    return isinstance(value, Mapping) and all(
        isinstance(name, str) and isinstance(each, to) for name, each in value.items()
    )
