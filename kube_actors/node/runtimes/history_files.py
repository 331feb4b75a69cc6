"""Merges the histories that real containers write to files, without trusting any clock.

The files are read in numbered passes. A line that pass N finds was written after pass N - 1 began,
and before pass N ended. Where two containers wrote within such a period, their invocations move to
its start and their completions to its end. That only makes operations overlap more, so it may hide
a violation, but cannot invent one.
"""

import json
import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Any, Final, NamedTuple

from attrs import Factory, define, field

from kube_actors.node.confinement import read_some

HISTORY_FILE: Final = "history.jsonl"
_FILE_BYTES_MAX: Final = 64 << 20
_BUFFER_BYTES: Final = 4096
"""The smallest buffer in which common libraries collect output."""

_Event = dict[str, Any]


@define(eq=False)
class _File:
    """One container's file.

    Attributes:
        absent_in: The last pass that began before the container did.
        batches: The events that each pass found, with the number of that pass.
        flushes: An invocation was seen as soon as it was written, so the container does not buffer.
    """

    folder: Path
    absent_in: int
    size: int = 0
    unfinished: bytes = field(default=b"", repr=False)
    batches: list[tuple[int, list[_Event]]] = Factory(list)
    flushes: bool = False

    @property
    def pod(self) -> str:
        return self.folder.name.split("_")[1]

    def period(self, found_in: int) -> range:
        """Return the passes during which the events that a pass found can have happened."""
        return range(found_in - 1 if self.flushes else self.absent_in, found_in + 1)

    def read(self, this_pass: int) -> bool:
        """Read new events; return True if the history file grew. Raises OSError, ValueError."""
        size = os.lstat(f"{self.folder}/{HISTORY_FILE}").st_size
        if size == self.size:
            return False
        if size < self.size:
            raise ValueError("$KUBE_ACTORS_HISTORY was truncated; open it for appending")
        if size > _FILE_BYTES_MAX:
            raise ValueError(f"$KUBE_ACTORS_HISTORY exceeds {_FILE_BYTES_MAX >> 20} MiB")
        data = read_some(self.folder, (HISTORY_FILE,), size - self.size, start=self.size)
        self.size += len(data)
        *lines, self.unfinished = (self.unfinished + data).split(b"\n")
        events = map(_parse, filter(bytes.strip, lines))
        if batch := [event for event in events if event.get("process") != "nemesis"]:
            self.batches.append((this_pass, batch))
            self.flushes |= len(data) < _BUFFER_BYTES and batch[-1].get("type") == "invoke"
        return True


def _parse(line: bytes) -> _Event:
    with suppress(ValueError, RecursionError):
        if isinstance(event := json.loads(line), dict):
            return event
    raise ValueError(f"expected a JSON object on each line of {HISTORY_FILE}, got {line[:200]!r}")


class _Placed(NamedTuple):
    """An event with its place in the merged history. Both events of an ``operation`` share it."""

    place: tuple[int, bool]
    operation: int
    file: _File
    event: _Event


class HistoryFiles:
    """The history files of all real containers of a cluster, those that have ended included."""

    def __init__(self) -> None:
        self._files: dict[Path, _File] = {}
        self._passes = 0
        self._error = ""

    def read(self, folders: Iterable[Path]) -> bool:
        """Make one pass over the containers' folders; return whether a file has grown."""
        self._passes += 1
        has_grown = False
        for folder in folders:
            if (file := self._files.get(folder)) is None:
                file = self._files[folder] = _File(folder, self._passes - 1)
            try:
                has_grown |= file.read(self._passes)
            except FileNotFoundError:
                pass
            except (OSError, ValueError) as error:
                self._error = self._error or f"pod {file.pod}: {error}"
        return has_grown

    def merged(self) -> str:
        """Return JSON lines in an order that real time allows. Raises ValueError."""
        if self._error:
            raise ValueError(self._error)
        files = [file for file in self._files.values() if file.batches]
        for file in files:
            if len(files) > 1 and not file.flushes and file.size >= _BUFFER_BYTES:
                raise ValueError(
                    f"pod {file.pod} buffers its history, which therefore cannot be merged with "
                    "that of other containers: flush each line before sending its operation"
                )
        return "".join(_lines(sorted(self._placed(files), key=lambda each: each.place)))

    def _placed(self, files: list[_File]) -> Iterator[_Placed]:
        writers: dict[int, set[_File]] = {}
        for file in files if len(files) > 1 else ():
            for number in {n for found_in, _ in file.batches for n in file.period(found_in)}:
                writers.setdefault(number, set()).add(file)
        operations = count()
        for file in files:
            running: dict[str, int] = {}
            for found_in, batch in file.batches:
                period = file.period(found_in)
                is_alone = not writers or all(len(writers[number]) == 1 for number in period)
                for event in batch:
                    process = repr(event.get("process"))
                    if event.get("type") == "invoke":
                        operation = running[process] = next(operations)
                        place = (found_in if is_alone else period.start, False)
                    elif writers and found_in == self._passes:
                        continue  # Its result may come from an invocation that is not read yet.
                    else:
                        operation = running.pop(process, -1)
                        place = (found_in, not is_alone)
                    yield _Placed(place, operation, file, event)


def _lines(events: Iterable[_Placed]) -> Iterator[str]:
    """Number the processes. One whose operations now overlap becomes several."""
    numbers = count()
    idle: dict[tuple[_File, str], list[int]] = {}
    busy: dict[int, int] = {}
    for _, operation, file, event in events:
        free = idle.setdefault((file, repr(event.get("process"))), [])
        if event.get("type") == "invoke":
            process = busy[operation] = free.pop() if free else next(numbers)
        else:
            process = busy.pop(operation) if operation in busy else next(numbers)
            free.append(process)
        yield json.dumps(event | {"process": process, "pod": file.pod}) + "\n"
