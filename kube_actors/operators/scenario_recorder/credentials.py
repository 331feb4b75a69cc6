"""Keeps a recorded client away from the user's real clusters, even if it ignores $KUBECONFIG.

The client gets a substitute for ``~/.kube``, which lies inside the real directory. Afterwards only
our own unchanged files are deleted. Other files are moved to ``~/.kube``, or kept.
"""

import filecmp
import hashlib
import os
import shutil
import stat
import sys
import tempfile
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from functools import partial
from itertools import count
from pathlib import Path

from kube_actors.cluster.kind_replacement import (
    KUBECONFIG_VARIABLE,
    client_environment,
    kube_directories,
    user_kubeconfigs,
)
from kube_actors.host.features import NAMESPACES
from kube_actors.node.runtimes import process
from kube_actors.serialization import printable

_POD_TOKEN = "/var/run/secrets/kubernetes.io/serviceaccount/token"
_PREFIX = "kube-actors-client-"

_Identity = tuple[int, int, bytes]
"""The inode, the mode, and a file's digest or a link's target."""


def confine_to(kubeconfig: Path, stack: ExitStack) -> tuple[list[str], dict[str, str]]:
    """Return a command prefix and an environment with which a client finds only this kubeconfig.

    The user's kubeconfigs are hidden behind the file. Without namespaces the client gets another
    home directory, and a warning names the files that it can still open. Close ``stack`` once the
    client has ended, to move its files to the real directories.
    """
    stack.callback(_note_if_changed, kubeconfig, _identity(kubeconfig))
    named = dict.fromkeys(filter(KUBECONFIG_VARIABLE.fullmatch, os.environ), str(kubeconfig))
    merged = {**os.environ, **named, **client_environment(kubeconfig)}
    env = {name: value for name, value in merged.items() if value is not None}
    covers = dict.fromkeys(user_kubeconfigs(), str(kubeconfig))
    if os.path.isfile(_POD_TOKEN):
        covers[_POD_TOKEN] = os.devnull
    mirrors = {}
    # A file's cover falls off when another program renames a new file over it.
    for directory in map(Path, kube_directories()):
        if not any(path.is_relative_to(directory) for path in (kubeconfig.resolve(), Path.cwd())):
            fill = partial(_mirror, [directory], covers)
            mirrors[str(directory)] = str(_substitute(directory, fill, stack))
    if not (covers or mirrors):
        return [], env
    prefix = process.covering_prefix(covers | mirrors)
    if not (obstacle := process.prefix_obstacle(prefix)):
        return prefix, env
    if not covers:
        return [], env
    sys.stderr.write(
        f"warning: there is no mount namespace here ({NAMESPACES.obstacle() or obstacle}): "
        "the client gets another $HOME, "
        f"but can open these files by their full paths: {', '.join(covers)}\n"
    )
    home = _substitute(Path.home(), partial(_link_home, kubeconfig), stack)
    return [], env | {"HOME": str(home)}


def _note_if_changed(kubeconfig: Path, before: _Identity | None) -> None:
    if _identity(kubeconfig) != before:
        _say(
            "note: the client's changes to the test's kubeconfig are discarded "
            "when the test cluster ends"
        )


def _substitute(original: Path, fill: Callable[[Path], None], stack: ExitStack) -> Path:
    """Make a temporary directory that the recorded client sees instead of ``original``.

    It is on the same file system if possible, and is dismantled when ``stack`` closes.
    """
    for left in sorted(original.glob(f"{_PREFIX}*")):
        _say(f"note: {left} has the files of another recording's client; remove it when done")
    try:
        directory = Path(tempfile.mkdtemp(prefix=_PREFIX, dir=original))
    except OSError:
        directory = Path(tempfile.mkdtemp(prefix=_PREFIX))
    try:
        fill(directory)
    finally:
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
    """Remove the temporary ``directory`` that the recorded client saw instead of ``original``.

    The files that we put there are deleted if unchanged. All other files are moved to ``original``.
    """
    for path, identity in reversed(list(ours.items())):  # A directory follows its entries.
        # Below a link that the client has made, the same name is not ours.
        is_inside = Path(os.path.realpath(path.parent)).is_relative_to(directory.resolve())
        if identity and is_inside and _identity(path) == identity:
            with suppress(OSError):
                if stat.S_ISDIR(identity[1]):
                    path.rmdir()
                else:
                    path.unlink()
    _merge(directory, original, (original / "cache", original / ".kube" / "cache"))
    if os.path.lexists(directory):
        _say(f"warning: files of the client cannot be moved to {original}, and stay in {directory}")


def _merge(directory: Path, target: Path, caches: tuple[Path, ...]) -> None:
    """Move a directory's entries into ``target``, printing each move except those to ``caches``."""
    with suppress(OSError):
        for source in sorted(directory.iterdir()):
            wanted = target / source.name
            with suppress(OSError):
                if source.is_dir() and not source.is_symlink() and wanted.is_dir():
                    _merge(source, wanted, caches)
                elif (path := _move(source, wanted)) and not any(map(path.is_relative_to, caches)):
                    _say(f"note: the client's file is kept as {path}")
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


def _mirror(trail: list[Path], covers: Mapping[str, str], target: Path) -> None:
    """Copy the directory ``trail[-1]`` to ``target``, replacing kubeconfigs and omitting caches.

    ``trail`` has the real paths from ``.kube`` down. Other files outside ``.kube`` are linked, not
    copied.
    """
    for entry in _entries(trail[-1]):
        real, copy = Path(os.path.realpath(entry)), target / entry.name
        is_inside = real == entry and real.is_relative_to(trail[0])
        is_loop = any(path.is_relative_to(real) for path in trail)
        with suppress(OSError):  # The client could not read it either.
            if str(real) in covers:
                shutil.copy(covers[str(real)], copy)
            elif is_loop or not (is_inside or any(real in Path(path).parents for path in covers)):
                copy.symlink_to(real)
            elif real.is_file():
                shutil.copy(real, copy)
            elif real.is_dir() and not entry.name.endswith("cache"):
                copy.mkdir(0o700)
                _mirror([*trail, real], covers, copy)


def _link_home(kubeconfig: Path, home: Path) -> None:
    """Fill a directory with links to everything in the user's home except ``.kube``."""
    (home / ".kube").mkdir(0o700)
    shutil.copy(kubeconfig, home / ".kube" / "config")
    for entry in _entries(Path.home()):
        if entry.name != ".kube":
            (home / entry.name).symlink_to(entry)


def _entries(directory: Path) -> list[Path]:
    return [entry for entry in directory.glob("*") if not entry.name.startswith(_PREFIX)]


def _say(line: str) -> None:
    with suppress(OSError):  # The files must be moved even if the terminal is gone.
        sys.stderr.write(f"{printable(line)}\n")
