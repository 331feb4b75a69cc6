"""Makes the copy of ``~/.kube`` that a command sees, whose kubeconfigs are links to the test's."""

import filecmp
import hashlib
import os
import shutil
import stat
import sys
import tempfile
from collections.abc import Collection, Mapping
from contextlib import ExitStack, suppress
from itertools import count
from pathlib import Path

from kube_actors.host import SUBSTITUTE_PREFIX
from kube_actors.serialization import printable

_Identity = tuple[int, int, bytes]
"""The inode, the mode, and a file's digest or a link's target."""


def throwaway_substitute(
    original: Path, hidden: Collection[str], kubeconfig: Path, parent: Path | None
) -> Path:
    """Copy ``original`` to a new directory in ``parent``, with ``kubeconfig`` for ``hidden``."""
    directory = Path(tempfile.mkdtemp(prefix=SUBSTITUTE_PREFIX, dir=parent))
    # A link shows the clusters that are added later, by replacing the test's kubeconfig.
    (directory / "config").symlink_to(kubeconfig)
    _mirror([original], hidden, kubeconfig, directory)
    return directory


def lasting_substitute(
    original: Path, hidden: Collection[str], kubeconfig: Path, stack: ExitStack
) -> Path:
    """Make a substitute whose new and changed files move to ``original`` when ``stack`` closes.

    It lies inside ``original`` if possible, so that the files are not lost if we are killed.
    """
    parent = original if os.access(original, os.W_OK) else None
    directory = throwaway_substitute(original, hidden, kubeconfig, parent)
    ours = {
        path: _identity(path)
        for folder, folders, names in os.walk(directory)
        for path in (Path(folder, name) for name in (*folders, *names))
    }
    stack.callback(_dissolve, directory, original, ours)
    return directory


def _identity(path: Path) -> _Identity | None:
    try:
        status, content = path.lstat(), b""
        if stat.S_ISLNK(status.st_mode):
            content = os.fsencode(path.readlink())
        elif stat.S_ISREG(status.st_mode):
            with path.open("rb") as file:
                content = hashlib.file_digest(file, "sha256").digest()
    except OSError:
        return None
    return status.st_ino, status.st_mode, content


def _dissolve(directory: Path, original: Path, ours: Mapping[Path, _Identity | None]) -> None:
    """Remove the temporary ``directory`` that the command saw instead of ``original``.

    The files that we put there are deleted if unchanged. All other files are moved to ``original``.
    """
    for path, identity in reversed(list(ours.items())):  # A directory follows its entries.
        # Below a link that the command has made, the same name is not ours.
        is_inside = Path(os.path.realpath(path.parent)).is_relative_to(directory.resolve())
        if identity and is_inside and _identity(path) == identity:
            with suppress(OSError):
                if stat.S_ISDIR(identity[1]):
                    path.rmdir()
                else:
                    path.unlink()
    _merge(directory, original, original / "cache")
    if os.path.lexists(directory):
        _say(f"the command's files cannot be moved to {original}, and stay in {directory}")


def _merge(directory: Path, target: Path, cache: Path) -> None:
    """Move a directory's entries into ``target``, printing each move except those to ``cache``."""
    with suppress(OSError):
        for source in sorted(directory.iterdir()):
            wanted = target / source.name
            with suppress(OSError):
                if source.is_dir() and not source.is_symlink() and wanted.is_dir():
                    _merge(source, wanted, cache)
                elif (path := _move(source, wanted)) and not path.is_relative_to(cache):
                    _say(f"the command's file is kept as {path}")
        directory.rmdir()


def _move(source: Path, wanted: Path) -> Path | None:
    """Move ``source`` to ``wanted``, adding a number if the name is taken; return the new path.

    If an identical file is already there, delete ``source`` and return None.
    """
    numbered = (wanted.with_name(f"{wanted.name}.{number}") for number in count(2))
    path = wanted
    while os.path.lexists(path):
        modes = {each.lstat().st_mode for each in (source, path)}
        if len(modes) == 1 and stat.S_ISREG(*modes) and filecmp.cmp(source, path, shallow=False):
            source.unlink()
            return None
        path = next(numbered)
    return source.rename(path)


def _mirror(trail: list[Path], hidden: Collection[str], kubeconfig: Path, target: Path) -> None:
    """Copy the directory ``trail[-1]`` to ``target``, replacing kubeconfigs and omitting caches.

    ``trail`` has the real paths from ``.kube`` down. Other files outside ``.kube`` are linked, not
    copied.
    """
    for entry in trail[-1].glob("*"):
        real, copy = Path(os.path.realpath(entry)), target / entry.name
        if entry.name.startswith(SUBSTITUTE_PREFIX) or os.path.lexists(copy):
            continue
        is_inside = real == entry and real.is_relative_to(trail[0])
        is_loop = any(path.is_relative_to(real) for path in trail)
        with suppress(OSError):  # The command could not read it either.
            if str(real) in hidden:
                copy.symlink_to(kubeconfig)
            elif is_loop or not (is_inside or any(real in Path(path).parents for path in hidden)):
                copy.symlink_to(real)
            elif real.is_file():
                shutil.copy(real, copy)
            elif real.is_dir() and not entry.name.endswith("cache"):
                copy.mkdir(0o700)
                _mirror([*trail, real], hidden, kubeconfig, copy)


def _say(line: str) -> None:
    with suppress(OSError):  # The files must be moved even if the terminal is gone.
        sys.stderr.write(f"kube-actors: {printable(line)}\n")
