"""The operator's output as lines on the run's timeline, and the last exception in it. Pure."""

import re
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import orjson

from kube_actors.campaign.redaction import Redactor
from kube_actors.operators.record.events import LogLine

_LINES_MAX, _LINE_MAX = 20_000, 2000
_COLOR = re.compile(r"\x1b\[[0-9;]*m")
_HEADING = "Traceback (most recent call last):"
_FRAME = re.compile(r'File "(.+)", line (\d+)')
_LIBRARY = re.compile(r"-packages/|/lib/python|/kube_actors/|^<")
_ERROR = re.compile(r"^panic: |^[EF]\d{4} |\b(ERROR|FATAL|CRITICAL)\b|\t(error|fatal)\t")
_PAIR = re.compile(r'([\w.@-]+)=("(?:[^"\\]|\\.)*"|\S*)(?: +|$)')
_LEVEL_KEYS = ("level", "severity", "levelname", "lvl", "log.level")
_MESSAGE_KEYS = ("msg", "message", "event")
_ERROR_KEYS = ("error", "err", "exception", "exc_info")
_OMITTED_KEYS = ("ts", "time", "timestamp", "@timestamp", "asctime", "stacktrace", "errorVerbose")
_ERROR_LEVELS = ("ERROR", "FATAL", "CRITICAL", "PANIC", "DPANIC", "50", "60")
"""The log levels that mean an error. The numeric levels are those of pino and bunyan."""
_HTTP_STATUS = re.compile(r"\b[45]\d\d\b")
_VARIABLE = re.compile(r"\b[\w-]*\d[\w-]*")


class LoggedError(NamedTuple):
    """An exception in the log: its message, and the indexes of its first and last line.

    ``stack`` has the operator's own frames, if the log shows them.
    """

    text: str
    first: int
    last: int
    stack: tuple[str, ...] = ()

    @property
    def signature(self) -> str:
        """The part of the error that is the same whenever a statement fails for the same reason."""
        if not self.stack:
            return _VARIABLE.sub("", self.text)
        status = _HTTP_STATUS.findall(self.text.rpartition(" (")[0])[:1]
        return " ".join((re.split("[: ]", self.text)[0], *status, *self.stack))


def split_log(
    output: bytes, writes: Sequence[tuple[int, float, int]], redactor: Redactor
) -> list[LogLine]:
    """Split the output into lines, of which the last 20,000 are kept.

    Args:
        output: Everything that the operator wrote.
        writes: For each write to the output: its byte offset, its time, and the length of
            ``Record.moments`` at that time.
        redactor: Removes the values of Secrets, before long lines are cut.
    """
    offsets = [write[0] for write in writes]
    offset = 0
    lines = []
    whole = redactor.text(_COLOR.sub("", output.decode(errors="replace")))
    for raw, decoded in zip(output.split(b"\n"), whole.split("\n"), strict=True):
        if text := decoded.rstrip():
            _, at_s, position = writes[bisect_right(offsets, offset) - 1]
            texts = [text]
            if len(text) > _LINE_MAX:  # JSON cannot be read once it is cut.
                traceback = _traceback_in(_parse_structured(text))
                texts = [readable(text), *filter(None, traceback.splitlines())]
            lines += [LogLine(at_s, position, part[:_LINE_MAX]) for part in texts]
        offset += len(raw) + 1
    return lines[-_LINES_MAX:]


def readable(text: str) -> str:
    """Rewrite a line of JSON or logfmt as ``LEVEL message: error key=value``; keep other lines."""
    if not (fields := _parse_structured(text)):
        return text
    exception = _exception_in(fields)
    level = _pop_level(fields)
    message = _pop_first(fields, _MESSAGE_KEYS)
    error = _pop_first(fields, _ERROR_KEYS).strip()
    if exception:
        message, error = message.partition(_HEADING)[0].strip(), exception.text
        fields = {name: value for name, value in fields.items() if not _traceback_in(value)}
    pairs = (f"{name}={value}" for name, value in fields.items() if name not in _OMITTED_KEYS)
    summary = ": ".join(filter(None, (message, error)))
    return " ".join(filter(None, (level, summary, *pairs)))


def is_error(text: str) -> bool:
    """Check whether a line reports an error. A structured line is judged by its level alone."""
    fields = _parse_structured(text)
    if fields:
        return _pop_level(fields) in _ERROR_LEVELS
    return bool(_ERROR.search(text) or re.search(r'level"?[=:] ?"?(error|fatal)', text))


def is_log_entry(text: str) -> bool:
    """Check for a line of JSON or logfmt with a level, and a message or an error."""
    return bool(_pop_level(_parse_structured(text)))


def template_of(text: str) -> str:
    """Return a log line without the words that vary, so that lines of one log call are equal."""
    if frame := _FRAME.search(text):
        return frame[0]
    return _VARIABLE.sub("", _pop_first(_parse_structured(text), _MESSAGE_KEYS) or text)


def _parse_structured(text: str) -> dict[str, Any]:
    """Return the fields of a JSON or logfmt line; none if it has neither a message nor an error."""
    fields: dict[str, Any] = {}
    with suppress(ValueError):
        if text.startswith("{"):
            fields = orjson.loads(text)
        elif _PAIR.match(text) and not _PAIR.sub("", text):
            fields = {
                key: orjson.loads(value) if value[:1] == '"' else value
                for key, value in _PAIR.findall(text)
            }
    is_entry = fields.keys() & {*_MESSAGE_KEYS, *_ERROR_KEYS} or _traceback_in(fields)
    return fields if is_entry else {}


def _traceback_in(value: Any) -> str:
    """Return the last Python traceback in a structured line, whichever field holds it."""
    if isinstance(value, dict) and "exc_type" in value and isinstance(value.get("frames"), list):
        frames = (frame for frame in value["frames"] if isinstance(frame, dict))  # structlog
        files = (f'  File "{each.get("filename")}", line {each.get("lineno")}' for each in frames)
        return "\n".join((_HEADING, *files, f"{value['exc_type']}: {value.get('exc_value')}"))
    if isinstance(value, list) and all(isinstance(line, str) for line in value):
        value = "\n".join(line.rstrip("\n") for line in value)
    if isinstance(value, dict | list):
        children = value.values() if isinstance(value, dict) else value
        return next(filter(None, map(_traceback_in, children)), "")
    _, heading, rest = str(value).rpartition(_HEADING)
    return heading + rest if heading else ""


def _exception_in(fields: dict[str, Any]) -> LoggedError | None:
    lines = [LogLine(0, 0, line) for line in _traceback_in(fields).splitlines()]
    return _parse_traceback(lines, 0) if lines else None


def _pop_first(fields: dict[str, Any], names: Sequence[str]) -> str:
    value = next((fields.pop(name) for name in names if fields.get(name)), "")
    if isinstance(value, dict) and "message" in value:  # An error of pino, bunyan or ECS.
        return ": ".join(str(value[key]) for key in ("type", "name", "message") if key in value)
    return str(value)


def _pop_level(fields: dict[str, Any]) -> str:
    """Remove and return the level of a structured log line.

    klog's JSON has no level field; there, an entry with ``err`` and no verbosity is an error.
    """
    implied = "ERROR" if "err" in fields and "v" not in fields else ""
    return _pop_first(fields, _LEVEL_KEYS).upper() or implied


def logged_errors(lines: Sequence[LogLine], since_s: float = 0.0) -> list[LoggedError]:
    """List the Python tracebacks after a given time; if none, the panics and logged errors."""
    return list(_tracebacks(lines, since_s)) or list(_error_lines(lines, since_s))


def last_error(lines: Sequence[LogLine], since_s: float = 0.0) -> LoggedError | None:
    """Return the last traceback, panic or error in the operator's log, if any."""
    return next(reversed(logged_errors(lines, since_s)), None)


def error_signatures(lines: Sequence[LogLine]) -> set[str]:
    """Return a signature, without the varying parts, for each traceback and error in a log."""
    return {error.signature for error in (*_tracebacks(lines, 0), *_error_lines(lines, 0))}


def _tracebacks(lines: Sequence[LogLine], since_s: float) -> Iterator[LoggedError]:
    for index, (at_s, _, text) in enumerate(lines):
        if at_s >= since_s and (_HEADING in text or "exc_type" in text):
            if exception := _exception_in(_parse_structured(text)):
                yield exception._replace(first=index, last=index)
            elif _HEADING in text:
                yield _parse_traceback(lines, index)


def _error_lines(lines: Sequence[LogLine], since_s: float) -> Iterator[LoggedError]:
    for index, (at_s, _, text) in enumerate(lines):
        if at_s >= since_s and is_error(text):
            yield LoggedError(readable(text).strip(), index, index)


def _parse_traceback(lines: Sequence[LogLine], first: int) -> LoggedError:
    """Summarize the traceback at line ``first``: its exception, and its last non-library frame."""
    exception = "an unfinished traceback"
    stack = []
    last = first
    for last in range(first + 1, len(lines)):
        # The traceback of an exception group has a margin.
        text = re.sub(r"^ *\| ", "", lines[last].text)
        if not text.startswith(" "):
            exception = text
            break
        if (frame := _FRAME.search(text)) and not _LIBRARY.search(frame[1]):
            stack.append(f"{frame[1].rpartition('/')[2]}, line {frame[2]}")
    location = f" ({stack[-1]})" if stack else ""
    return LoggedError(exception + location, first, last, tuple(stack))
