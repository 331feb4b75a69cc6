"""Log formatters for the event log on stderr: one line per event, as text or JSON.

The columns are time, level, component, event and ``name=value`` fields. A plain log record becomes
the event ``message`` with the field ``text``. A traceback follows its line, or in JSON is the field
``trace``.
"""

import json
import logging
from datetime import UTC, datetime
from typing import Any

from kube_actors.actor import format_field
from kube_actors.serialization import printable


def begin_log(options: dict[str, Any]) -> None:
    """Configure logging to stderr according to ``--log-format`` and ``--log-level``."""
    handler = logging.StreamHandler()
    handler.setFormatter(JsonFormatter() if options["log_format"] == "json" else TextFormatter())
    # What libraries say is of use only when something is wrong.
    logging.basicConfig(level="WARNING", handlers=[handler])
    logging.getLogger("kube_actors").setLevel(options["log_level"].upper())


def _event(record: logging.LogRecord) -> tuple[str, str, dict[str, Any]]:
    event = getattr(record, "event", None)
    if event is None:
        component = record.name.removeprefix("kube_actors.")
        return component, "message", {"text": record.getMessage()}
    return record.component, event, record.fields  # type: ignore[attr-defined]


def _time(record: logging.LogRecord) -> str:
    moment = datetime.fromtimestamp(record.created, UTC)
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


class TextFormatter(logging.Formatter):
    """Text formatter: ``2026-12-19T21:33:07.123Z INFO store/1 leader-elected term=3``."""

    def format(self, record: logging.LogRecord) -> str:
        """Format a log record as text."""
        component, event, fields = _event(record)
        line = " ".join(
            (_time(record), record.levelname, component, event, *map(format_field, fields.items()))
        )
        # Indented, so that an exception's message cannot pass for an event.
        trace = self.formatException(record.exc_info).split("\n") if record.exc_info else []
        return "\n  ".join(map(printable, (line, *trace)))


class JsonFormatter(logging.Formatter):
    """JSON formatter: ``time``, ``level``, ``component``, ``event`` and the event's fields."""

    def format(self, record: logging.LogRecord) -> str:
        """Format a log record as JSON."""
        component, event, fields = _event(record)
        line = {
            "time": _time(record),
            "level": record.levelname.lower(),
            "component": component,
            "event": event,
            **fields,
        }
        if record.exc_info:
            line["trace"] = self.formatException(record.exc_info)
        return json.dumps(line, default=str)
