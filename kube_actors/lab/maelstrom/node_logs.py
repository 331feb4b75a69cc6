"""Creates the log files for the nodes' stderr. Each file holds the output of a single run.

A hidden file in the same directory stores the checksum of each log, so that a later run overwrites
only logs that an earlier run wrote.
"""

import hashlib
import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from kube_actors.serialization import (
    ANY_FILE,
    EMPTY_FILE,
    InputError,
    is_stream,
    output_kinds,
    read_text,
    write_attachment,
    write_output,
)

_LIST = ".kube-actors-logs"
_HEADING = "# The logs that kube-actors wrote, and may replace.\n"


@contextmanager
def node_logs(directory: Path, nodes: Iterable[str]) -> Iterator[dict[str, Path]]:
    """Provide an empty log file for each node's stderr, by node name. Raises OutputError."""
    listed: list[str] = []
    with suppress(InputError):
        if os.path.isfile(directory / _LIST):
            listed = read_text(directory / _LIST).splitlines()[1:]
    logs = {}
    for node in nodes:
        path = directory / f"{node}.log"
        kind = ANY_FILE if _line(path) in listed else EMPTY_FILE
        logs[node] = path if is_stream(path) else write_attachment(path, b"", kind)
    try:
        yield logs
    finally:
        names = {path.name for path in logs.values()}
        lines = [line for line in listed if line.partition("  ")[2] not in names]
        lines += filter(None, map(_line, logs.values()))
        with suppress(OSError):  # The next run then takes other names.
            text = _HEADING + "".join(f"{line}\n" for line in lines)
            write_output(directory / _LIST, text, output_kinds.LOG_DIGESTS)


def _line(log: Path) -> str | None:
    """Return a log's line for the checksum file, in the format of sha256sum."""
    if is_stream(log):
        return None
    try:
        with log.open("rb") as file:
            return f"{hashlib.file_digest(file, 'sha256').hexdigest()}  {log.name}"
    except OSError:
        return None
