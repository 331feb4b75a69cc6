"""Files that configure a component, read strictly: whatever is not followed is refused."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

from kube_actors.boundary import InputError, parse_document, read_document

T = TypeVar("T")


class InvalidConfiguration(ValueError):
    """A configuration cannot be used; the message says what is wrong in it, and where."""


def load_configuration(path: Path, made: Callable[[Any], T]) -> T:
    """Read a file as ``read_configuration`` does; errors name the file and the line as well."""
    try:
        return read_document(path).convert(made)
    except InputError as error:
        raise InvalidConfiguration(str(error)) from None


def read_configuration(text: bytes, made: Callable[[Any], T]) -> T:
    """Return what is ``made`` of a YAML or JSON text; raises InvalidConfiguration.

    ``made`` refuses a value by a ValueError that names the place in it, as a ``Boundary`` does.
    """
    try:
        return made(parse_document(text).value)
    except ValueError as error:
        raise InvalidConfiguration(str(error)) from None
