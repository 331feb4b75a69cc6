"""The event log: what happens to a running system, in lines that people and programs read.

An event has a component, a name and fields, which ride on an ordinary ``logging`` record as its
``component``, ``event`` and ``fields``; its message spells them ``store/1 leader-elected term=3``.
Names and numbers are logged, never what an object or a message holds. No handler is installed, and
without one nothing is said.
"""

import logging
import re
from typing import Any

from kube_actors.serialization import printable

_PLAIN = re.compile(r"[^\s\"=\\]+")


def log_event(
    logger: logging.Logger, level: int, component: str, event: str, **fields: str | int | float
) -> None:
    """Log one event, if anybody listens; ``event`` is a fact such as ``member-lost``."""
    if logger.isEnabledFor(level) and logger.hasHandlers():
        words = " ".join((component, event, *map(format_field, fields.items())))
        # The words are no format: a field may hold anything.
        logger.log(level, "%s", words, extra=event_of(component, event, **fields))


def event_of(component: str, event: str, **fields: Any) -> dict[str, Any]:
    """Return ``extra`` for a record whose message says more than the fields."""
    return {"component": component, "event": event, "fields": fields}


def format_field(field: tuple[str, Any]) -> str:
    """Write a field as ``name=value``, in quotes where the value would be read as more."""
    name, value = field
    text = str(value)
    if _PLAIN.fullmatch(text) and text.isprintable():
        return f"{name}={text}"
    escaped = text.replace("\\", "\\\\").replace('"', '\\"')
    return f'{name}="{printable(escaped)}"'
