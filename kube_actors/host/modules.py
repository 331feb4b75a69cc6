"""Modules of the standard library that only some platforms have."""

from importlib import import_module
from typing import Any


def optional_module(name: str) -> Any:
    """Import and return a module, or return None if this platform does not have it."""
    try:
        return import_module(name)
    except ImportError:
        return None
