"""Audit log file, readable only by its owner, with rotation by size, age and count.

As in kube-apiserver, a full ``audit.log`` is renamed with a timestamp, such as
``audit-2026-01-01T00-00-00.000.log``, and a new one is started. Lines are never split, even with
several writers in one process.
"""

import os
import re
import threading
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import attrs
from attrs.validators import ge

from kube_actors._base.frozen import frozen
from kube_actors.actor.loop import run_in_thread_or_inline
from kube_actors.serialization import (
    check_output,
    expand_home,
    is_stream,
    make_private_directory,
    output_kinds,
    private_opener,
)

_STAMP = "%Y-%m-%dT%H-%M-%S"
_STAMPED = re.compile(r"(\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d)\.(\d{3})", re.ASCII)
_DAY_S = 86_400.0


@frozen(kw_only=True)
class LogLimits:
    """Rotation limits: the file size, and the backups to keep; 0 backups or days keeps all."""

    size_bytes: int = attrs.field(default=100 << 20, validator=ge(1))
    backups: int = attrs.field(default=0, validator=ge(0))
    age_days: int = attrs.field(default=0, validator=ge(0))


class LogFile:
    """A file sink. The first write creates the directory and the file, and may raise OSError.

    A write after ``close`` reopens the file.
    """

    def __init__(self, path: Path, limits: LogLimits | None = None) -> None:
        self.path = expand_home(path).absolute()
        self._limits = limits or LogLimits()
        self._descriptor: int | None = None
        self._size = 0
        self._regular = True
        # The worker threads of several apiservers in one process may write concurrently.
        self._lock = threading.Lock()

    async def write(self, lines: list[bytes], now_s: float) -> None:
        """Append audit log lines to the file, in a worker thread; raises OSError."""
        await run_in_thread_or_inline(partial(self.write_now, lines, now_s))

    def write_now(self, lines: list[bytes], now_s: float) -> None:
        """Append audit log lines in this thread, rotating the file if full; raises OSError."""
        with self._lock:
            if self._descriptor is None:
                self._open()
            together: list[bytes] = []
            size = 0
            for line in lines:
                if self._regular and 0 < self._size + size > self._limits.size_bytes - len(line):
                    self._put(together)
                    together, size = [], 0
                    self._turn_over(now_s)
                together.append(line)
                size += len(line)
            self._put(together)

    def close(self) -> None:
        """Close the file."""
        with self._lock:
            if self._descriptor is not None:
                os.close(self._descriptor)
                self._descriptor = None

    def _open(self) -> None:
        self._regular = not is_stream(self.path)
        if self._regular:
            # Rotation renames the file, not a link to it.
            self.path = Path(os.path.realpath(self.path))
            if self.path.suffix != ".log":  # Appending does no harm to another program's log.
                check_output(self.path, output_kinds.AUDIT_LOG)
        make_private_directory(self.path.parent)
        self._descriptor = private_opener(self.path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        self._size = os.fstat(self._descriptor).st_size

    def _put(self, lines: list[bytes]) -> None:
        assert self._descriptor is not None
        rest = memoryview(b"".join(lines))
        while rest:
            count = os.write(self._descriptor, rest)
            self._size += count
            rest = rest[count:]

    def _turn_over(self, now_s: float) -> None:
        assert self._descriptor is not None
        os.close(self._descriptor)
        self._descriptor = None
        self.path.rename(self._backup(now_s))
        self._open()
        self._forget_old(now_s)

    def _backup(self, now_s: float) -> Path:
        milliseconds = int(now_s * 1000)
        while True:
            stamp = datetime.fromtimestamp(milliseconds // 1000, UTC).strftime(_STAMP)
            name = f"{self.path.stem}-{stamp}.{milliseconds % 1000:03}{self.path.suffix}"
            if not (found := self.path.with_name(name)).exists():
                return found
            milliseconds += 1

    def _backups(self) -> list[tuple[float, Path]]:
        found = []
        for path in self.path.parent.glob(f"{_escaped(self.path.stem)}-*"):
            if path.suffix != self.path.suffix:
                continue
            stem = path.name.removesuffix(self.path.suffix).removeprefix(f"{self.path.stem}-")
            if match := _STAMPED.fullmatch(stem):
                at = datetime.strptime(match[1], _STAMP).replace(tzinfo=UTC)
                found.append((at.timestamp() + int(match[2]) / 1000, path))
        return sorted(found, reverse=True)

    def _forget_old(self, now_s: float) -> None:
        limits = self._limits
        for number, (at_s, path) in enumerate(self._backups()):
            too_many = limits.backups and number >= limits.backups
            too_old = limits.age_days and at_s < now_s - limits.age_days * _DAY_S
            if too_many or too_old:
                path.unlink(missing_ok=True)


def _escaped(text: str) -> str:
    return re.sub(r"([*?\[])", r"[\1]", text)
