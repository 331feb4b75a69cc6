"""Files and directories that only their owner may read, from the moment they exist.

A mode that is mended after the file is there has a race, and what the umask takes away depends on
who starts the process: here the mode is an argument of the call that creates.
"""

import errno
import os
import re
import shutil
import stat
import subprocess
from contextlib import suppress
from pathlib import Path

from kube_actors.host import open_file, sync_file

DIRECTORY_MODE = 0o700
FILE_MODE = 0o600
_ESCAPE = re.compile(rb"\\([0-7]{3})")


def make_private_directory(path: Path) -> None:
    """Make a directory and what is missing above it; one that is there keeps its mode.

    Raises OSError, NotADirectoryError when something else has the name.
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


def write_private(path: Path, data: bytes) -> None:
    """Put a file in the place of ``path``, whole and synced, or leave what was; raises OSError.

    What was there before may have had any mode, and a leftover of an attempt that was cut short
    any owner: neither is written into.
    """
    temporary = path.with_name(f"{path.name}.new")
    temporary.unlink(missing_ok=True)
    try:
        descriptor = private_opener(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL)
        with os.fdopen(descriptor, "wb") as file:
            file.write(data)
            file.flush()
            sync_file(file.fileno())
        temporary.replace(path)
    except OSError:
        with suppress(OSError):
            temporary.unlink(missing_ok=True)
        raise


def private_opener(path: "str | os.PathLike[str]", flags: int) -> int:
    """Open a file, for its owner alone if it is made by that: an ``opener`` for ``open``."""
    return open_file(path, flags, FILE_MODE)


def remove_tree(path: str | Path) -> None:
    """Remove it, however deep it is and whatever its owner has closed to himself.

    What is mounted in there is somebody else's: it stays, with the way to it.
    """
    with suppress(OSError):
        mounted = _mount_points()
        todo = [os.path.realpath(path)] * stat.S_ISDIR(os.lstat(path).st_mode)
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


def _mount_points() -> set[str]:
    """A directory of the same file system may be mounted too, and only this list tells."""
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
