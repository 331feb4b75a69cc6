"""Strict parsing of component configuration files: unsupported settings are rejected."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

from kube_actors.serialization import InputError, parse_document, read_document

T = TypeVar("T")


class InvalidConfiguration(ValueError):
    """A configuration is invalid; the message names the problem and its location."""


def load_configuration(path: Path, made: Callable[[Any], T]) -> T:
    """Read a file as ``read_configuration`` does; errors name the file and the line as well."""
    try:
        return read_document(path).convert(made)
    except InputError as error:
        raise InvalidConfiguration(str(error)) from None


def read_configuration(text: bytes, made: Callable[[Any], T]) -> T:
    """Parse YAML or JSON and convert it with ``made``; raises InvalidConfiguration.

    ``made`` rejects a value with a ValueError that names its path, as a ``StrictConverter`` does.
    """
    try:
        return made(parse_document(text).value)
    except ValueError as error:
        raise InvalidConfiguration(str(error)) from None
