"""The one writer of files that users name, or that go into their directories.

A file is written beside its destination, synced and renamed, so it is whole or unchanged after a
full disk, an interrupt or a crash. ``~`` and symbolic links are followed, missing parents are made,
and a replaced file keeps its mode and owner. What cannot be renamed over (a pipe, a device,
``/dev/stdout``, a mounted file, a file in a read-only directory) is written in place, once the
content is complete. Every failure is an ``OutputError``.
"""

import errno
import itertools
import logging
import os
import re
import shutil
import stat
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO, NamedTuple

from kube_actors.host import open_file, sync_directory, sync_file
from kube_actors.serialization.private_files import (
    DIRECTORY_MODE,
    FILE_MODE,
    make_private_directory,
    mount_points,
    remove_tree,
)

logger = logging.getLogger(__name__)


_HEAD_BYTES = 64 << 10
_LINKS_MAX = 40
_serials = itertools.count()
_inputs: list[str] = []


class OutputError(OSError):
    """A user's file cannot be written. The message reads ``cannot write FILE: PROBLEM``."""

    def __str__(self) -> str:
        return f"cannot write {self.filename}: {self.strerror}"


class _OutputExists(OutputError, FileExistsError):
    """The destination holds something that must not be replaced."""


class _OutputDenied(OutputError, PermissionError):
    """The destination is not writable for this user."""


class FileKind(NamedTuple):
    """The existing files that a write may replace, besides empty ones.

    Attributes:
        name: Completes "it is not …", as in "a fault schedule".
        pattern: A regular expression that matches the start of such a file; ``.`` is any byte.
    """

    name: str
    pattern: bytes

    @classmethod
    def unchanged(cls, content: bytes) -> "FileKind":
        """Return the kind of a file that still has this content, judged by its first 64 KiB."""
        return cls("as it was before", re.escape(content[:_HEAD_BYTES]) + rb"\Z")


ANY_FILE = FileKind("a file", b"")
"""For a caller that has read the existing file, and knows that nothing in it is lost."""
EMPTY_FILE = FileKind("empty", rb"\Z")
"""Replaces no content. Of two writers that create one file at once, the second fails."""


def write_output(
    path: str | Path, content: str | bytes, replaces: FileKind, *, private: bool = False
) -> Path:
    """Write bytes or UTF-8 text as ``open_output`` does; return the path with ``~`` expanded."""
    with open_output(path, replaces, private=private) as file:
        file.write(content.encode() if isinstance(content, str) else content)
    return expand_home(path)


def write_attachment(
    path: Path, content: str | bytes, replaces: FileKind, *, private: bool = False
) -> Path:
    """Write a file whose name we choose during a run, when it is too late to refuse.

    If another program's file or a ``kept_input`` has the name, ``NAME.kube-actors.SUFFIX`` is used
    from then on. Returns the path that was written. Raises OutputError.
    """
    path, data = expand_home(path), content.encode() if isinstance(content, str) else content
    other = path.with_suffix(f".kube-actors{path.suffix}")
    if not ((os.path.exists(other) and os.path.exists(path)) or _is_other_input(path, data)):
        with suppress(FileExistsError):
            return write_output(path, data, replaces, private=private)
    logger.warning("%s is an input or another program's file: writing %s instead", path, other)
    return write_attachment(other, data, ANY_FILE, private=private)


@contextmanager
def kept_input(path: Path) -> Iterator[None]:
    """Keep ``write_attachment`` from changing a file that a command reads, and a user may edit."""
    _inputs.append(real := os.path.realpath(path))
    try:
        yield
    finally:
        _inputs.remove(real)


def _is_other_input(path: Path, content: bytes) -> bool:
    with _as_output_error(path):
        return os.path.realpath(path) in _inputs and path.is_file() and path.read_bytes() != content


def write_temporary(prefix: str, suffix: str, text: str) -> Path:
    """Write a new file in the temporary directory, for output that the user gave no path for."""
    descriptor, name = tempfile.mkstemp(suffix, prefix)
    os.close(descriptor)
    return write_output(name, text, EMPTY_FILE)


@contextmanager
def open_output(
    path: str | Path, replaces: FileKind, *, private: bool = False
) -> Iterator[BinaryIO]:
    """Yield a temporary file whose content goes to ``path`` if the block ends without an error.

    The block can seek in the file and read it back, to verify it.

    Args:
        path: The destination.
        replaces: What may be there already; checked before the block and after it.
        private: Only the owner can read the file, and the parents that are made for it.

    Raises:
        OutputError: Also for an OSError of the block.
    """
    path = expand_home(path)
    with _as_output_error(path):
        _check_destination(path, replaces)
        if _is_written_in_place(path):
            with tempfile.TemporaryFile() as spool:
                yield spool
                _copy_in_place(spool, path, private)
        else:
            target = Path(os.path.realpath(path))
            _make_directory(target.parent, private)
            old = _status(target)
            mode = FILE_MODE if private or old else 0o666
            with open_replacement(target, mode, is_new=replaces is EMPTY_FILE and not old) as file:
                yield file
                if old:
                    _inherit(file.fileno(), old, target.parent, private)
                _check_destination(target, replaces)


def check_output(path: str | Path, replaces: FileKind) -> None:
    """Raise the OutputError that a later write would, before a long run. Changes nothing."""
    path = expand_home(path)
    with _as_output_error(path):
        _check_destination(path, replaces)
        if not _is_written_in_place(path):
            nearest = next(filter(os.path.exists, Path(os.path.realpath(path)).parents), path)
            _create_temporary(nearest / path.name, os.mkdir)[0].rmdir()


@contextmanager
def output_directory(path: str | Path, *, private: bool = False, last: str = "") -> Iterator[Path]:
    """Yield a temporary directory that becomes ``path`` if the block ends without an error.

    ``path`` must be absent or empty, and the block syncs the files that it writes. A directory that
    cannot be replaced (a mount point, the working directory, one in a read-only parent) gets the
    entries one by one, ending with the one named ``last``; only a crash can then leave a part.

    Raises:
        OutputError: Also for an OSError of the block.
    """
    path = expand_home(path)
    with _as_output_error(path):
        target, old = Path(os.path.realpath(path)), _status(path)
        if old:
            _require_empty(target)
        stays = bool(old) and (_is_pinned(target) or target.samefile(os.curdir))
        _make_directory(target.parent, private)
        mode = DIRECTORY_MODE if private else 0o777
        beside = target / target.name if stays else target
        staged, _ = _create_temporary(beside, lambda name: name.mkdir(mode))
        try:
            yield staged
            for directory, _, _ in os.walk(staged):
                sync_directory(Path(directory))
            if stays:
                _move_entries(staged, target, last)
            else:
                if old:
                    _inherit(staged, old, target.parent, private)
                    target.rmdir()  # Windows renames over no directory.
                staged.rename(target)
            _sync_names(staged.parent)
        finally:
            remove_tree(staged)


def write_private(path: Path, data: bytes) -> None:
    """Atomically replace a file of our own state with one that only its owner can read.

    No user named this path, so a link there is replaced, not followed. Raises OSError.
    """
    with open_replacement(path, FILE_MODE) as file:
        file.write(data)


@contextmanager
def open_replacement(path: Path, mode: int, *, is_new: bool = False) -> Iterator[BinaryIO]:
    """Yield a file that atomically takes the name ``path``, even from a link. Raises OSError.

    With ``is_new``, the name must not exist.
    """
    flags = os.O_RDWR | os.O_CREAT | os.O_EXCL
    temporary, descriptor = _create_temporary(path, lambda name: open_file(name, flags, mode))
    try:
        with open(descriptor, "w+b") as file:
            yield file
            file.flush()
            sync_file(descriptor)
        if not (is_new and _link(temporary, path)):
            temporary.replace(path)
    finally:
        with suppress(OSError):
            temporary.unlink()
    _sync_names(path.parent)


def expand_home(path: str | Path) -> Path:
    """Expand a leading ``~``, which a shell leaves alone in ``--option=~/file``.

    A directory that exists under the literal name is kept, since it may hold a cluster's data.
    """
    return Path(path if os.path.isdir(path) else os.path.expanduser(path))


def is_stream(path: Path) -> bool:
    """Check for a pipe, a device or an open descriptor: output that cannot be read back."""
    if _descriptor(path) is not None:
        return True
    return os.path.exists(path) and not (os.path.isfile(path) or os.path.isdir(path))


@contextmanager
def _as_output_error(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        cause = error
        if isinstance(error.__cause__, OutputError) and error.errno is None:
            cause = error.__cause__  # The block's own message may name a temporary path.
        kinds = {errno.EEXIST: _OutputExists, errno.EACCES: _OutputDenied}
        kind = kinds.get(cause.errno or 0, OutputError)
        raise kind(cause.errno, cause.strerror or str(error), str(path)) from error


def _status(path: Path) -> os.stat_result | None:
    try:
        return path.stat()
    except FileNotFoundError:
        return None
    except ValueError as error:  # A NUL or a lone surrogate in the path.
        raise OSError(errno.EINVAL, f"it is not a valid path: {error}") from None


def _check_destination(path: Path, replaces: FileKind) -> None:
    status = _status(path)
    if (descriptor := _descriptor(path)) is not None:
        os.write(descriptor, b"")  # Fails if it is closed, or open only for reading.
        return
    if status is None:
        return
    if stat.S_ISDIR(status.st_mode):
        raise OSError(errno.EISDIR, "it is a directory, not a file")
    if stat.S_ISBLK(status.st_mode) or stat.S_ISSOCK(status.st_mode):
        raise OSError(errno.EINVAL, "it is a disk or a socket, not a file")
    if not os.access(path, os.W_OK):
        raise OSError(errno.EACCES, os.strerror(errno.EACCES))
    if stat.S_ISREG(status.st_mode) and status.st_size:
        with path.open("rb") as file:
            head = file.read(_HEAD_BYTES)
        if head.strip() and not re.match(replaces.pattern, head, re.DOTALL):
            problem = f"it exists and is not {replaces.name}; remove it, or choose another path"
            raise OSError(errno.EEXIST, problem)


def _require_empty(directory: Path, but: str = "") -> None:
    if set(os.listdir(directory)) - {but, "lost+found"}:
        raise OSError(errno.EEXIST, "it is not empty; choose a new directory")


def _descriptor(path: Path) -> int | None:
    """Return the number of this process's descriptor that a path such as /dev/stdout leads to."""
    for _ in range(_LINKS_MAX):
        if path.name.isdecimal() and os.path.realpath(path.parent) == os.path.realpath("/dev/fd"):
            return int(path.name)
        if not os.path.islink(path):
            break
        path = path.parent / path.readlink()
    return None


def _is_written_in_place(path: Path) -> bool:
    return is_stream(path) or (path.exists() and _is_pinned(Path(os.path.realpath(path))))


def _is_pinned(target: Path) -> bool:
    """Check whether an existing file or directory cannot be renamed over."""
    parent = target.parent.stat()
    owners = (0, parent.st_uid, target.stat().st_uid)
    if parent.st_mode & stat.S_ISVTX and os.geteuid() not in owners:
        return True
    return not os.access(target.parent, os.W_OK) or str(target) in mount_points()


def _copy_in_place(content: BinaryIO, path: Path, private: bool) -> None:
    content.seek(0)
    if (descriptor := _descriptor(path)) is not None:
        # Opening it again would truncate a file that the shell has redirected it to.
        for stream in filter(None, (sys.stdout, sys.stderr)):
            stream.flush()
    elif path.is_file():
        if private:
            path.chmod(FILE_MODE)
        _overwrite(content, path)
        return
    with open(path if descriptor is None else os.dup(descriptor), "wb") as file:
        shutil.copyfileobj(content, file)
        file.flush()
        if stat.S_ISREG(os.fstat(file.fileno()).st_mode):
            sync_file(file.fileno())


def _overwrite(content: BinaryIO, path: Path) -> None:
    """Grow the file before any old byte changes, so that a full disk leaves it as it was."""
    old_size = path.stat().st_size
    try:
        _copy_from(old_size, content, path)
    except BaseException:
        os.truncate(path, old_size)
        raise
    _copy_from(0, content, path)


def _copy_from(offset: int, content: BinaryIO, path: Path) -> None:
    with open(open_file(path, os.O_WRONLY), "wb") as file:
        file.seek(content.seek(offset))
        shutil.copyfileobj(content, file)
        file.truncate()
        sync_file(file.fileno())


def _make_directory(path: Path, private: bool) -> None:
    if private:
        make_private_directory(path)
    else:
        path.mkdir(parents=True, exist_ok=True)


def _create_temporary[T](beside: Path, create: Callable[[Path], T]) -> tuple[Path, T]:
    """Call ``create`` with hidden names until one is new; a taken one may be another writer's."""
    while True:
        path = beside.with_name(f".{beside.name[:40]}.{os.getpid()}-{next(_serials)}.new")
        with suppress(FileExistsError):
            return path, create(path)


def _link(source: Path, target: Path) -> bool:
    """Give a file a name that must be new; return False if the file system has no hard links."""
    try:
        os.link(source, target)
    except FileExistsError:
        raise
    except OSError:
        return False
    return True


def _inherit(new: int | Path, old: os.stat_result, parent: Path, private: bool) -> None:
    """Copy the owner, the group and, unless private, the mode, as far as that is permitted."""
    # In a directory like /tmp, anybody may have made the old file in order to be given a secret.
    if not hasattr(os, "chown") or (private and parent.stat().st_mode & stat.S_ISVTX):
        return
    for owner, group in ((-1, old.st_gid), (old.st_uid, -1)):
        with suppress(OSError):
            os.chown(new, owner, group)
    if not private:
        with suppress(OSError):
            os.chmod(new, stat.S_IMODE(old.st_mode))


def _move_entries(staged: Path, target: Path, last: str) -> None:
    _require_empty(target, but=staged.name)
    moved = []
    try:
        for name in sorted(os.listdir(staged), key=lambda name: name == last):
            moved.append((staged / name).rename(target / name))
            _sync_names(target)
    except BaseException:
        for path in reversed(moved):
            path.rename(staged / path.name)
        raise


def _sync_names(directory: Path) -> None:
    """Make a rename durable, unless the directory is unreadable or its file system cannot."""
    try:
        sync_directory(directory)
    except OSError as error:
        if error.errno not in (errno.EACCES, errno.EINVAL, errno.ENOTSUP):
            raise
