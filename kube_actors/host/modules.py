"""Modules of the standard library that only some platforms have."""

from importlib import import_module
from typing import Any


def optional_module(name: str) -> Any:
    """Import a module; return None where there is no such module."""
    try:
        return import_module(name)
    except ImportError:
        return None
