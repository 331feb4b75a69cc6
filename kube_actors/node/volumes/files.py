"""Atomic writer for volume files: a reader sees all of an update or none of it.

As Kubernetes does: the files live in a directory of their own, ``..data`` is a symbolic link to
it, each top-level name is a link through ``..data``, and an update swaps that one link by rename.
"""

import os
import re
import stat
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from kube_actors.node.confinement import make_directory, parts_below, write_new
from kube_actors.node.volumes.sources import File
from kube_actors.serialization import make_private_directory, remove_tree

_DATA = "..data"
_GENERATION = re.compile(r"\.\.([0-9]{1,18})", re.ASCII)


def make_volume(directory: Path, group: int | None = None) -> None:
    """Create a volume directory that any user in the pod can write; new files get ``group``.

    Its private parent directories keep other host users out.
    """
    if not directory.exists():
        make_private_directory(directory)
        directory.chmod(0o777)
        if group is not None:
            # Only root can chown; without root, the pod gets a warning that fsGroup is not
            # enforced.
            with suppress(OSError):
                os.chown(directory, -1, group)
                directory.chmod(0o777 | stat.S_ISGID)


def write_volume(directory: Path, files: Mapping[str, File]) -> bool:
    """Make ``directory`` hold exactly ``files``; return whether anything changed."""
    directory.mkdir(parents=True, exist_ok=True)
    link = directory / _DATA
    old = _target(link)
    if old is not None and _current(directory / old) == dict(files):
        return False
    generation = int(old.removeprefix("..")) + 1 if old is not None else 1
    target = directory / f"..{generation}"
    if target.is_symlink():
        target.unlink()
    elif target.exists():
        remove_tree(target)
    make_directory(directory, (target.name,))
    for path, file in files.items():
        write_new(target, parts_below(path), file.data, file.mode, file.owner)
    staged = directory / "..data_tmp"
    staged.unlink(missing_ok=True)
    staged.symlink_to(target.name)
    staged.rename(link)
    _link_names(directory, {path.partition("/")[0] for path in files})
    if old is not None:
        remove_tree(directory / old)
    return True


def _target(link: Path) -> str | None:
    """Return the generation directory that ``..data`` points to; None if missing or tampered."""
    try:
        found = os.readlink(link)
    except OSError:
        return None
    return found if _GENERATION.fullmatch(found) else None


def _link_names(directory: Path, names: set[str]) -> None:
    for name in sorted(names):
        link, through = directory / name, f"{_DATA}/{name}"
        if link.is_symlink() and os.readlink(link) != through:
            link.unlink()
        if not link.is_symlink():
            link.symlink_to(through)
    for entry in sorted(directory.iterdir()):
        if not entry.name.startswith("..") and entry.is_symlink() and entry.name not in names:
            entry.unlink()


def _current(directory: Path) -> dict[str, File] | None:
    """Read a generation's files; return None if it contains a link or another special file."""
    found: dict[str, File] = {}
    if directory.is_symlink():
        return None
    for path in sorted(directory.rglob("*")):
        mode = path.lstat().st_mode
        if stat.S_ISREG(mode):
            found[str(path.relative_to(directory))] = File(path.read_bytes(), mode & 0o777)
        elif not stat.S_ISDIR(mode):
            return None
    return found
