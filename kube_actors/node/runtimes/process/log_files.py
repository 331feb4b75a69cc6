"""Container logs on disk, in CRI's line format: ``<timestamp> <stream> <F|P> <text>``.

``LogFile`` appends a container's output and wakes its readers; ``read_log`` serves ``kubectl logs``
(tail, since, timestamps, follow). A full file is rotated and one older file is kept, so a chatty
container cannot fill the disk. A line longer than 16 kB is split into partial (P) lines, which are
rejoined on reading. Docker's format of one JSON object a line is read too, as a kubelet does.
"""

import os
from collections import deque
from collections.abc import AsyncGenerator, Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Protocol

import anyio
import orjson
from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.node.runtimes.protocol import LogQuery
from kube_actors.node.timestamps import format_log_timestamp
from kube_actors.serialization import make_private_directory, private_opener

LINE_BYTES_MAX = 16384
FILE_BYTES_MAX = 10 * 1024 * 1024
CHUNK_BYTES = 65536
_READ_BYTES_MAX = 4 * FILE_BYTES_MAX
_UNWRITTEN_BYTES_MAX = 1024 * 1024
_APPENDING = os.O_WRONLY | os.O_CREAT | os.O_APPEND | getattr(os, "O_NOFOLLOW", 0)


class Log(Protocol):
    """The read interface of a container log."""

    path: Path

    @property
    def generation(self) -> int:
        """The number of times that the file has been rotated."""

    @property
    def ended(self) -> bool:
        """Check whether the log is complete, so that no more lines will be written."""

    async def wait_changed(self) -> None:
        """Wait until the log may have new lines."""


class LogFile:
    """Writer of one container's log file; ``ended`` is set once the log is closed.

    The file is open only during a write, because descriptors are shared with the host. If none is
    free, up to ``_UNWRITTEN_BYTES_MAX`` wait for the next write.
    """

    def __init__(self, path: Path, now: Callable[[], float]) -> None:
        self.path = path
        self.ended = False
        self.generation = 0
        self._now = now
        self._partial: dict[str, bytes] = {}
        make_private_directory(path.parent)
        os.close(private_opener(path, _APPENDING))
        self._size = path.stat().st_size
        self._unwritten = b""
        self._changed = anyio.Event()

    def write(self, stream: str, data: bytes) -> None:
        """Append output from ``stream`` (stdout or stderr), buffering an incomplete last line."""
        *lines, rest = (self._partial.get(stream, b"") + data).split(b"\n")
        stamp = format_log_timestamp(self._now())
        out = [_entries(stamp, stream, line, whole=True) for line in lines]
        while len(rest) > LINE_BYTES_MAX:
            out.append(_entries(stamp, stream, rest[:LINE_BYTES_MAX], whole=False))
            rest = rest[LINE_BYTES_MAX:]
        self._partial[stream] = rest
        self._append(b"".join(out))

    def end(self) -> None:
        """Flush incomplete lines, close the log, and wake readers that follow it."""
        if self.ended:
            return
        stamp = format_log_timestamp(self._now())
        self._append(
            b"".join(
                _entries(stamp, stream, rest, whole=False)
                for stream, rest in self._partial.items()
                if rest
            )
        )
        self._partial.clear()
        self.ended = True
        self._wake()

    async def wait_changed(self) -> None:
        """Wait until something was appended or the log has ended."""
        await self._changed.wait()

    def _append(self, data: bytes) -> None:
        if not (data := self._unwritten + data):
            return
        try:
            if self._size > FILE_BYTES_MAX:
                self._rotate()
            file = private_opener(self.path, _APPENDING)
        except OSError:
            if len(data) <= _UNWRITTEN_BYTES_MAX:
                self._unwritten = data
            return
        self._unwritten = b""
        try:
            os.write(file, data)
        finally:
            os.close(file)
        self._size += len(data)
        self._wake()

    def _rotate(self) -> None:
        self.path.replace(self.path.with_suffix(".log.1"))
        self._size = 0
        self.generation += 1

    def _wake(self) -> None:
        self._changed.set()
        self._changed = anyio.Event()


def _entries(stamp: str, stream: str, line: bytes, *, whole: bool) -> bytes:
    head = f"{stamp} {stream} ".encode()
    parts = [line[i : i + LINE_BYTES_MAX] for i in range(0, len(line), LINE_BYTES_MAX)] or [b""]
    tags = [b"P "] * (len(parts) - 1) + [b"F " if whole else b"P "]
    return b"".join(head + tag + part + b"\n" for tag, part in zip(tags, parts, strict=True))


@frozen
class LogLine:
    """One stored line; ``whole`` is False (P) when the next line of the stream continues it."""

    stamp: bytes
    stream: bytes
    whole: bool
    text: bytes = field(repr=False)


def parse_line(line: bytes) -> LogLine:
    """Parse one line in CRI's or Docker's log format; raises ValueError if it is malformed."""
    if line.startswith(b"{"):
        return _parse_docker_line(line)
    stamp, stream, tag, text = line.split(b" ", 3)
    return LogLine(stamp, stream, tag == b"F", text)


def _parse_docker_line(line: bytes) -> LogLine:
    """Parse a line of Docker's json-file driver, whose text lacks the newline if it is partial."""
    match orjson.loads(line):
        case {"log": str(text), "stream": str(stream), "time": str(time)}:
            # Docker drops trailing zeros, but timestamps are compared as text.
            seconds, _, fraction = time.removesuffix("Z").partition(".")
            stamp = f"{seconds}.{fraction:0<9}Z".encode()
            is_whole = text.endswith("\n")
            return LogLine(stamp, stream.encode(), is_whole, text.removesuffix("\n").encode())
    raise ValueError("a line of Docker's log lacks its text, stream or time")


class _Renderer:
    """Formats stored log lines for a client, applying its ``LogQuery`` options."""

    def __init__(self, query: LogQuery) -> None:
        self._since = format_log_timestamp(query.since).encode() if query.since >= 0 else b""
        self._timestamps = query.timestamps
        self._left = query.limit_bytes if query.limit_bytes >= 0 else -1
        self._within = False

    @property
    def is_full(self) -> bool:
        return self._left == 0

    def selects(self, line: bytes) -> bool:
        # A power failure may have left a damaged line.
        if line.startswith(b"{"):
            with suppress(ValueError):
                return parse_line(line).stamp >= self._since
            return False
        is_intact = line.count(b" ") >= 3
        return is_intact and (not self._since or line.split(b" ", 1)[0] >= self._since)

    def render(self, raw: bytes) -> bytes:
        line = parse_line(raw)
        head = line.stamp + b" " if self._timestamps and not self._within else b""
        self._within = not line.whole
        text = head + line.text + (b"\n" if line.whole else b"")
        if self._left >= 0:
            text = text[: self._left]
            self._left -= len(text)
        return text


async def read_log(log: Log, query: LogQuery) -> AsyncGenerator[bytes]:
    """Yield the log's text in chunks; with ``follow`` until the container has ended."""
    render = _Renderer(query)
    generation = log.generation
    offset, lines = _stored(log.path, render)
    kept = deque(lines, query.tail_lines) if query.tail_lines >= 0 else deque(lines)
    while True:
        for chunk in _chunks(kept, render):
            yield chunk
        if render.is_full or (log.ended and not kept) or not query.follow:
            return
        if not kept:
            await log.wait_changed()
        kept = deque()
        if log.generation != generation:
            old = _rotated(log.path) if log.generation == generation + 1 else None
            rest = _read_lines(old, offset)[1] if old is not None else []
            kept.extend(line for line in rest if render.selects(line))
            generation, offset = log.generation, 0
        offset, fresh = _read_lines(log.path, offset)
        kept.extend(line for line in fresh if render.selects(line))


def termination_message_from_log(log: Log) -> str:
    """Return the log's tail as a termination message: at most 80 lines and 2,048 bytes."""
    try:
        offset = max(0, log.path.stat().st_size - CHUNK_BYTES)
        lines = _read_lines(log.path, offset)[1][bool(offset) :]
    except OSError:
        return ""
    render = _Renderer(LogQuery())
    intact = filter(render.selects, lines[-80:])
    return b"".join(map(render.render, intact))[-2048:].decode(errors="replace")


def _chunks(lines: deque[bytes], render: _Renderer) -> Iterator[bytes]:
    pending = bytearray()
    for line in lines:
        pending += render.render(line)
        if render.is_full:
            break
        if len(pending) >= CHUNK_BYTES:
            yield bytes(pending)
            pending.clear()
    if pending:
        yield bytes(pending)


def _stored(path: Path, render: _Renderer) -> tuple[int, list[bytes]]:
    older = _read_lines(_rotated(path), 0)[1]
    offset, newer = _read_lines(path, 0)
    return offset, [line for line in (*older, *newer) if render.selects(line)]


def _rotated(path: Path) -> Path:
    """Return the previous file of a log. Behind cri-dockerd, ``path`` links to Docker's file."""
    return Path(f"{os.path.realpath(path)}.1")


def _read_lines(path: Path, offset: int) -> tuple[int, list[bytes]]:
    """Read the complete lines from ``offset`` on; return the next offset and the lines.

    By default Docker never rotates a log, so only the end of a very long file is read.
    """
    try:
        with path.open("rb") as file:
            first = os.fstat(file.fileno()).st_size - _READ_BYTES_MAX
            file.seek(max(offset, first))
            if first > offset:
                file.readline()
                offset = file.tell()
            data = file.read()
    except FileNotFoundError:
        # The container was removed while a slow client was following its log.
        return offset, []
    end = data.rfind(b"\n") + 1
    return offset + end, data[:end].split(b"\n")[:-1]
