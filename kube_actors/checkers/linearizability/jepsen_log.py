"""Read the log that Jepsen writes while it runs, as Porcupine's test data has it.

A line is ``INFO jepsen.util - 3 :invoke :cas [1 2]``: process, type, function, value, and after a
tab perhaps an error. The prefixes of today's console and ``jepsen.log`` are read too, and
``history.txt`` has none. Lines of other loggers and of the nemesis are skipped. ``:timed-out`` in
place of a value makes the outcome unknown, even if the type is ``:fail``.
"""

import re
from collections.abc import Iterator
from typing import Any, Final

from kube_actors.checkers.linearizability.edn import EdnError, read_edn
from kube_actors.checkers.linearizability.history import HistoryError

_LOG_LINE = re.compile(
    r"\s*(?:[A-Z]{4,5}\s+(?:[\w.$-]+\s+-\s|\[\d)|\d{4}-\d\d-\d\d |(?:\d+|:nemesis)[ \t]+:\w)"
)
_OPERATION = re.compile(
    r"(?:(?:\d\S+ \S+\s)?INFO\s(?:[^\t]{0,200}?\s)?jepsen\.(?:util|print)(?::|\s+-)?\s+)?"
    r"(?P<process>\d{1,20})\s+(?P<rest>:.*)"
)
TIMED_OUT: Final = "timed-out"


def is_log(text: str) -> bool:
    """Return True if the first non-empty line has the format of a Jepsen log."""
    return _LOG_LINE.match(text) is not None


def read_log(text: str) -> Iterator[tuple[str, Any]]:
    """Yield each operation as (location, map). Raises HistoryError for a malformed one."""
    for line_number, line in enumerate(text.split("\n"), start=1):
        match = _OPERATION.match(line.strip())
        if match is None:
            continue
        where = f"line {line_number}"
        column = line.index(match["rest"]) + 1
        operation = "\t".join(match["rest"].split("\t")[:3])
        try:
            fields = [item.value for item in read_edn(operation)]
        except EdnError as error:
            raise HistoryError(f"{where}:{column + error.column - 1}", error.text) from None
        if len(fields) != 3:
            text = f"{len(fields)} words, expected :type :function value"
            raise HistoryError(f"{where}:{column}", text)
        kind, function, value = fields
        if value == TIMED_OUT and kind != "invoke":
            kind = "info"
            value = None
        yield (
            where,
            {
                "process": int(match["process"]),
                "type": kind,
                "f": function,
                "value": value,
            },
        )
