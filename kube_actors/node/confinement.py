"""Path traversal protection: keeps pod-supplied paths inside their base directory.

A pod can create symbolic links in its volumes between a check and a use (TOCTOU). So each path
component is opened from its parent's descriptor, never through a link (``openat`` with
``O_NOFOLLOW``).
"""

import errno
import os
import stat
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

_NOT_FOLLOWED = frozenset((errno.ELOOP, errno.ENOTDIR))


class Escapes(OSError):
    """A path leads outside its base directory, or would if it were followed."""


def parts_below(path: str) -> tuple[str, ...]:
    """Split an untrusted path into components; an absolute path is treated as relative.

    Raises Escapes if it contains ``..`` or a zero byte.
    """
    parts = path.split("/")
    if ".." in parts:
        raise Escapes(f"path {path!r} must not contain '..'")
    if "\0" in path:
        raise Escapes(f"path {path!r} must not contain a zero byte")
    return tuple([part for part in parts if part not in ("", ".")])


def segment(name: str) -> str:
    """Return ``name`` if it is a single path component; otherwise raise Escapes."""
    if parts_below(name) != (name,):
        raise Escapes(f"{name!r} is not a valid file name")
    return name


@contextmanager
def opened(base: Path, parts: Sequence[str], *, make: bool = False) -> Iterator[int]:
    """Open the directory at the path ``parts`` below ``base``, and yield its descriptor.

    If ``make`` is true, missing directories are created. Raises Escapes if a component is a
    symbolic link or not a directory, and OSError.
    """
    descriptor = os.open(base, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        for part in parts:
            made = False
            if make:
                with suppress(FileExistsError):
                    os.mkdir(part, 0o700, dir_fd=descriptor)
                    made = True
            below = _step(base, part, descriptor)
            if made:
                # A subdirectory inherits its parent's mode, regardless of the umask.
                os.fchmod(below, stat.S_IMODE(os.fstat(descriptor).st_mode))
            os.close(descriptor)
            descriptor = below
        yield descriptor
    finally:
        os.close(descriptor)


def make_directory(base: Path, parts: Sequence[str]) -> None:
    """Create a directory below ``base`` and any missing parents; raises like ``opened``."""
    with opened(base, parts, make=True):
        pass


def place_link(base: Path, parts: Sequence[str], target: Path) -> None:
    """Create a symbolic link below ``base``, replacing an existing link or empty directory.

    Anything else at that path is left unchanged. Raises like ``opened``.
    """
    *above, name = parts
    with opened(base, above, make=True) as directory:
        with suppress(FileNotFoundError):
            found = os.stat(name, dir_fd=directory, follow_symlinks=False).st_mode
            if stat.S_ISLNK(found):
                os.unlink(name, dir_fd=directory)
            elif stat.S_ISDIR(found):
                with suppress(OSError):
                    os.rmdir(name, dir_fd=directory)
        with suppress(FileExistsError):
            os.symlink(target, name, dir_fd=directory)


def write_new(
    base: Path, parts: Sequence[str], data: bytes, mode: int, owner: int | None = None
) -> None:
    """Write a new file below ``base``, and set its mode once it is complete.

    Until then only its owner can access it. ``owner`` takes effect only as root. Raises like
    ``opened``.
    """
    *above, name = parts
    with opened(base, above, make=True) as directory:
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
        with os.fdopen(os.open(name, flags, 0o600, dir_fd=directory), "wb") as file:
            file.write(data)
            file.flush()
            if owner is not None:
                with suppress(OSError):
                    os.fchown(file.fileno(), owner, -1)
            os.fchmod(file.fileno(), mode)


def replace_file(base: Path, parts: Sequence[str], data: bytes, mode: int) -> None:
    """Write a file below ``base``, replacing any existing file or link; raises like ``opened``."""
    *above, name = parts
    with opened(base, above, make=True) as directory, suppress(FileNotFoundError):
        os.unlink(name, dir_fd=directory)
    write_new(base, parts, data, mode)


def read_some(
    base: Path, parts: Sequence[str], most: int, *, last: bool = False, start: int = 0
) -> bytes:
    """Read a regular file below ``base`` from ``start`` on, or its end if ``last`` is true.

    ``most`` is the maximum number of bytes. Pipes and devices are rejected, because reading them
    could block forever. Raises Escapes for those and for a symbolic link among the parent
    directories, and OSError.
    """
    *above, name = parts
    with opened(base, above) as directory:
        flags = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC
        with os.fdopen(os.open(name, flags, dir_fd=directory), "rb") as file:
            found = os.fstat(file.fileno())
            if not stat.S_ISREG(found.st_mode):
                raise Escapes(f"{name!r} is not a regular file")
            file.seek(max(0, found.st_size - most) if last else start)
            return file.read(most)


def inside_of(base: Path, parts: Sequence[str]) -> Path:
    """Return the path ``parts`` below ``base``, after checking that no link leads out of ``base``.

    If nothing exists at the path, a directory is created. Raises Escapes if the path resolves
    outside ``base``, and OSError.
    """
    root = Path(os.path.realpath(base))
    real = Path(os.path.realpath(root.joinpath(*parts)))
    if real != root and root not in real.parents:
        raise Escapes(f"{'/'.join(parts)!r} leads out of {base.name!r}")
    if not real.exists():
        make_directory(root, real.relative_to(root).parts)
    return base.joinpath(*parts)


def _step(base: Path, part: str, descriptor: int) -> int:
    try:
        return os.open(part, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=descriptor)
    except OSError as error:
        if error.errno in _NOT_FOLLOWED:
            raise Escapes(
                f"{part!r} below {base.name!r} is a symbolic link or not a directory"
            ) from None
        raise
