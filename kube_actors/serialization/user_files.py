"""The one reader of files that users write: bytes within a size limit, decoded to text.

UTF-8, UTF-16 and UTF-32 are read with or without a byte order mark, and every line ending becomes
a line feed. Pipes and devices are read like files. Every failure is an ``InputError``.
"""

import json
import os
import sys
from collections.abc import Collection
from pathlib import Path
from typing import Any, BinaryIO

FILE_BYTES_MAX = 64 << 20
LOG_BYTES_MAX = 1 << 30
"""For files that a program appends to during a run: histories and recordings."""
SECRET_BYTES_MAX = 64 << 10

STDIN = Path("<stdin>")
"""The path that stands for standard input; the command line maps ``-`` to it."""

_CHUNK_BYTES = 1 << 20


class InputError(ValueError):
    """A user's file cannot be used. The message reads ``FILE, line N: PROBLEM``.

    ``source`` is empty for text that did not come from a file. ``line`` and ``column`` count from
    1 and are 0 when unknown. If the file could not be read, ``__cause__`` is the ``OSError``.
    """

    def __init__(self, source: str | Path, problem: str, line: int = 0, column: int = 0) -> None:
        parts = (str(source), line and f"line {line}", line and column and f"column {column}")
        where = ", ".join(part for part in parts if part)
        super().__init__(f"{where}: {problem}" if where else problem)
        self.source, self.problem, self.line, self.column = str(source), problem, line, column

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.source, self.problem, self.line, self.column)


def read_bytes(path: Path, bytes_max: int = FILE_BYTES_MAX) -> bytes:
    """Read a file, pipe or ``STDIN`` to its end. Raises InputError."""
    try:
        if path != STDIN:
            with path.open("rb") as file:
                return _read_limited(file, path, bytes_max)
        if sys.stdin is None:
            raise InputError(path, "is closed")
        # A thread that waits in a buffered read would abort the interpreter at its exit.
        return _read_limited(getattr(sys.stdin.buffer, "raw", sys.stdin.buffer), path, bytes_max)
    except OSError as error:
        # Windows reports a directory as "Permission denied".
        problem = "is a directory, not a file" if os.path.isdir(path) else error.strerror
        raise InputError(path, problem or str(error)) from error
    except InputError:
        raise
    except ValueError as error:  # A NUL or a lone surrogate in the path.
        raise InputError(ascii(str(path)), f"is not a valid path: {error}") from None


def _read_limited(file: BinaryIO, path: Path, bytes_max: int) -> bytes:
    chunks, size = [], 0
    while chunk := file.read(min(_CHUNK_BYTES, bytes_max + 1 - size)):
        size += len(chunk)
        if size > bytes_max:
            raise InputError(path, f"is larger than the limit of {bytes_max:,} bytes")
        chunks.append(chunk)
    return b"".join(chunks)


def decode_text(data: bytes | str, source: str | Path = "") -> str:
    """Decode a file's content to text with line feeds and no byte order mark. Raises InputError."""
    if isinstance(data, str):
        text = data
    else:
        encoding = json.detect_encoding(data)  # YAML has the same rule.
        try:
            text = data.decode(encoding)
        except UnicodeDecodeError as error:
            valid = error.object[: error.start].decode(error.encoding)
            line = _line_feeds(valid).count("\n") + 1
            problem = f"byte {error.object[error.start]:#04x} is not valid {error.encoding.upper()}"
            raise InputError(source, f"{problem}; save the file as UTF-8 text", line) from None
    # Concatenated files carry their marks at the start of later lines.
    text = _line_feeds(text).lstrip("\ufeff").replace("\n\ufeff", "\n")
    if (nul := text.find("\0")) >= 0:
        line = text.count("\n", 0, nul) + 1
        raise InputError(source, "contains a NUL byte; expected text, not binary data", line)
    return text


def _line_feeds(text: str) -> str:
    return text.replace("\r\n", "\n").replace("\r", "\n")


def read_text(path: Path, bytes_max: int = FILE_BYTES_MAX) -> str:
    """Read a file and decode it as ``decode_text`` does. Raises InputError."""
    return decode_text(read_bytes(path, bytes_max), path)


def read_secret(path: Path) -> str:
    """Read a password or token: one line, without its line ending. Raises InputError.

    No error quotes the content.
    """
    secret, _, rest = read_text(path, SECRET_BYTES_MAX).partition("\n")
    if rest.strip():
        raise InputError(path, "expected a single line", 2)
    if not secret:
        raise InputError(path, "is empty")
    return secret


def has_suffix(name: str | Path, suffixes: Collection[str]) -> bool:
    """Check a file name against lower-case suffixes such as ``.yaml``, ignoring its case."""
    return str(name).lower().endswith(tuple(suffixes))


def list_files(path: Path, suffixes: Collection[str]) -> list[Path]:
    """Return the sorted files in a directory that have one of the given suffixes.

    If ``path`` is not a directory, the result is just that path. Subdirectories and hidden files
    (editors' locks, macOS's ``._*``) are skipped. Raises InputError for a directory that cannot be
    read or has no such file.
    """
    if not os.path.isdir(path):
        return [path]
    try:
        entries = sorted(each for each in path.iterdir() if not each.name.startswith("."))
    except OSError as error:
        raise InputError(path, error.strerror or str(error)) from error
    files = [each for each in entries if has_suffix(each, suffixes) and not os.path.isdir(each)]
    if not files:
        hint = " (subdirectories are not read)" if any(map(os.path.isdir, entries)) else ""
        raise InputError(path, f"the directory has no {', '.join(suffixes)} files{hint}")
    return files
