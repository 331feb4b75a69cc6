"""The operator's output as lines on the run's timeline, and the last exception in it. Pure."""

import re
from bisect import bisect_right
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import orjson

from kube_actors.operators.record import LogLine

_LINES_MAX, _LINE_MAX, _SECRET_LINE_MIN = 20_000, 2000, 8
_COLOR = re.compile(r"\x1b\[[0-9;]*m")
_TRACEBACK = re.compile(r"Traceback \(most recent call last\):")
_FRAME = re.compile(r'File "(.+)", line (\d+)')
_LIBRARY = re.compile(r"-packages/|/lib/python|/kube_actors/|^<")
_ERROR = re.compile(r"^panic: |^[EF]\d{4} |\b(ERROR|FATAL|CRITICAL)\b|\t(error|fatal)\t")
_PAIR = re.compile(r'([\w.@-]+)=("(?:[^"\\]|\\.)*"|\S*)(?: +|$)')
_LEVEL_KEYS = ("level", "severity", "levelname", "lvl", "log.level")
_MESSAGE_KEYS = ("msg", "message", "event")
_ERROR_KEYS = ("error", "err", "exception", "exc_info")
_OMITTED_KEYS = ("ts", "time", "timestamp", "@timestamp", "asctime", "stacktrace", "errorVerbose")
_ERROR_LEVELS = ("ERROR", "FATAL", "CRITICAL", "PANIC", "DPANIC", "50", "60")
"""The numbers are those of pino and bunyan."""
_VARIABLE = re.compile(r"\b[\w-]*\d[\w-]*")


class LoggedError(NamedTuple):
    """An exception in the log: its message, and the indexes of its first and last line."""

    text: str
    first: int
    last: int


def split_log(
    output: bytes, writes: Sequence[tuple[int, float, int]], secrets: Mapping[str, str]
) -> list[LogLine]:
    """Split the output into lines, of which the last 20,000 are kept.

    Args:
        output: Everything that the operator wrote.
        writes: For each write to the output: its byte offset, its time, and the length of
            ``Record.moments`` at that time.
        secrets: The values to redact, each with its replacement.
    """
    redactions = dict(secrets)
    for value, replacement in secrets.items():
        parts = (part for part in value.splitlines() if len(part) >= _SECRET_LINE_MIN)
        redactions |= dict.fromkeys(parts, replacement)
    offsets = [write[0] for write in writes]
    offset = 0
    lines = []
    for raw in output.split(b"\n"):
        if text := _COLOR.sub("", raw.decode(errors="replace")).rstrip():
            text = _redacted(text, redactions)
            # Reading a structured line undoes escapes, which may have disguised a secret.
            if redactions and "\\" in text:
                plain = readable(text)
                redacted = _redacted(plain, redactions)
                if redacted != plain:
                    text = redacted
            _, at_s, position = writes[bisect_right(offsets, offset) - 1]
            if len(text) > _LINE_MAX:  # JSON cannot be read once it is cut.
                text = readable(text)
            lines.append(LogLine(at_s, position, text[:_LINE_MAX]))
        offset += len(raw) + 1
    return lines[-_LINES_MAX:]


def _redacted(text: str, redactions: Mapping[str, str]) -> str:
    for value, replacement in redactions.items():
        text = text.replace(value, replacement)
    return text


def readable(text: str) -> str:
    """Rewrite a line of JSON or logfmt as ``LEVEL message: error key=value``; keep any other."""
    if not (fields := _parse_structured(text)):
        return text
    level = _pop_level(fields)
    message = _pop_first(fields, _MESSAGE_KEYS)
    error = _pop_first(fields, _ERROR_KEYS).strip()
    if _TRACEBACK.match(error):
        error = _parse_traceback([LogLine(0, 0, line) for line in error.splitlines()], 0).text
    pairs = (f"{name}={value}" for name, value in fields.items() if name not in _OMITTED_KEYS)
    summary = ": ".join(filter(None, (message, error)))
    return " ".join(filter(None, (level, summary, *pairs)))


def is_error(text: str) -> bool:
    """Check whether a line reports an error. A structured line is judged by its level alone."""
    fields = _parse_structured(text)
    if fields:
        return _pop_level(fields) in _ERROR_LEVELS
    return bool(_ERROR.search(text) or re.search(r'level"?[=:] ?"?(error|fatal)', text))


def template_of(text: str) -> str:
    """Return a line without the words that vary each time that one statement writes it."""
    if frame := _FRAME.search(text):
        return frame[0]
    return _VARIABLE.sub("", _pop_first(_parse_structured(text), _MESSAGE_KEYS) or text)


def _parse_structured(text: str) -> dict[str, Any]:
    """Return the fields of a line of JSON or logfmt, or none if it has no message."""
    fields: dict[str, Any] = {}
    with suppress(ValueError):
        if text.startswith("{"):
            fields = orjson.loads(text)
        elif _PAIR.match(text) and not _PAIR.sub("", text):
            fields = {
                key: orjson.loads(value) if value[:1] == '"' else value
                for key, value in _PAIR.findall(text)
            }
    return fields if fields.keys() & _MESSAGE_KEYS else {}


def _pop_first(fields: dict[str, Any], names: Sequence[str]) -> str:
    return next((str(fields.pop(name)) for name in names if fields.get(name)), "")


def _pop_level(fields: dict[str, Any]) -> str:
    """Remove and return the level. In klog's JSON an error has neither level nor verbosity."""
    implied = "ERROR" if "err" in fields and "v" not in fields else ""
    return _pop_first(fields, _LEVEL_KEYS).upper() or implied


def last_error(lines: Sequence[LogLine], since_s: float = 0.0) -> LoggedError | None:
    """Find the last Python traceback since a time, or else the last panic or logged error."""
    recent = [index for index, line in enumerate(lines) if line.at_s >= since_s]
    for first in reversed(recent):
        if _TRACEBACK.search(lines[first].text):
            return _parse_traceback(lines, first)
    for index in reversed(recent):
        if is_error(lines[index].text):
            return LoggedError(readable(lines[index].text).strip(), index, index)
    return None


def _parse_traceback(lines: Sequence[LogLine], first: int) -> LoggedError:
    """Summarize the traceback at line ``first``: its exception, and its last non-library frame."""
    location = ""
    last = first
    for last in range(first + 1, len(lines)):
        # The traceback of an exception group has a margin.
        text = re.sub(r"^ *\| ", "", lines[last].text)
        if not text.startswith(" "):
            return LoggedError(f"{text}{location}", first, last)
        if (frame := _FRAME.search(text)) and not _LIBRARY.search(frame[1]):
            location = f" ({frame[1].rpartition('/')[2]}, line {frame[2]})"
    return LoggedError(f"an unfinished traceback{location}", first, last)
