"""Files and directories that only their owner may read, from the moment they exist.

A chmod after creation leaves a race, and the umask depends on who starts the process, so the mode
is passed to the call that creates the file.
"""

import errno
import os
import re
import shutil
import stat
import subprocess
from contextlib import suppress
from pathlib import Path

from kube_actors.host import open_file

DIRECTORY_MODE = 0o700
FILE_MODE = 0o600
_ESCAPE = re.compile(rb"\\([0-7]{3})")


def make_private_directory(path: Path) -> None:
    """Create a private directory and its missing parents; an existing one keeps its mode.

    Raises OSError, or NotADirectoryError if the path exists and is not a directory.
    """
    try:
        path.mkdir(DIRECTORY_MODE)
    except FileNotFoundError:
        make_private_directory(path.parent)
        make_private_directory(path)
    except FileExistsError:
        if not path.is_dir():
            text = os.strerror(errno.ENOTDIR)
            raise NotADirectoryError(errno.ENOTDIR, text, str(path)) from None


def private_opener(path: "str | os.PathLike[str]", flags: int) -> int:
    """Open a file, with owner-only permissions if this creates it: an ``opener`` for ``open``."""
    return open_file(path, flags, FILE_MODE)


def remove_tree(path: str | Path) -> None:
    """Remove a directory tree of any depth, even where its owner lacks permissions.

    Mount points inside it belong to someone else: they and their parent directories stay.
    """
    with suppress(OSError):
        mounted = mount_points()
        todo = [os.path.realpath(path)] if stat.S_ISDIR(os.lstat(path).st_mode) else []
        while todo:
            if (place := todo.pop()) in mounted:
                continue
            with suppress(OSError):
                if any(each.startswith(f"{place}/") for each in mounted):
                    todo += (f"{place}/{name}" for name in os.listdir(place))
                elif stat.S_ISDIR(os.lstat(place).st_mode):
                    _remove_all(place)
                else:
                    os.unlink(place)


def mount_points() -> set[str]:
    """Return all mount points. Only this list reveals a bind mount within one file system."""
    try:
        lines = Path("/proc/self/mounts").read_bytes().split(b"\n")[:-1]
    except FileNotFoundError:
        return set()
    places = (line.split(b" ")[1] for line in lines)
    return {os.fsdecode(_ESCAPE.sub(lambda m: bytes([int(m[1], 8)]), each)) for each in places}


def _remove_all(path: str) -> None:
    with suppress(RecursionError):
        shutil.rmtree(path, ignore_errors=True)
    if os.path.isdir(path) and not os.path.islink(path):
        with suppress(OSError):
            for command in (("chmod", "-R", "u+rwX"), ("rm", "-rf")):
                subprocess.run([*command, "--", path], env={}, capture_output=True, check=False)
