"""Structured event logging on top of ``logging``.

An event has a component, a name and fields, attached to an ordinary log record as ``component``,
``event`` and ``fields``. The record's message reads ``store/1 leader-elected term=3``. Only names
and numbers are logged, never the contents of an object or message. No handler is installed, and
without one nothing is logged.
"""

import logging
import re
from typing import Any

from kube_actors.serialization import printable

_PLAIN = re.compile(r"[^\s\"=\\]+")


def log_event(
    logger: logging.Logger, level: int, component: str, event: str, **fields: str | int | float
) -> None:
    """Log one event, such as ``member-lost``, if the logger is enabled and has a handler."""
    if logger.isEnabledFor(level) and logger.hasHandlers():
        line = " ".join((component, event, *map(format_field, fields.items())))
        # Do not use the line as the format string: a field may contain "%".
        logger.log(level, "%s", line, extra=event_of(component, event, **fields))


def event_of(component: str, event: str, **fields: Any) -> dict[str, Any]:
    """Build the ``extra`` argument that attaches an event's name and fields to a log record.

    Use it instead of ``log_event`` when the record needs a message of its own.
    """
    return {"component": component, "event": event, "fields": fields}


def format_field(field: tuple[str, Any]) -> str:
    """Format a field as ``name=value``, quoting and escaping the value if necessary."""
    name, value = field
    text = str(value)
    if _PLAIN.fullmatch(text) and text.isprintable():
        return f"{name}={text}"
    escaped = text.replace("\\", "\\\\").replace('"', '\\"')
    return f'{name}="{printable(escaped)}"'
