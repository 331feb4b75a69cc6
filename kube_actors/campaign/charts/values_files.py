"""Passes values files to Helm.

A pipe is first copied to a file, because Helm runs several times and cannot read this process's
pipes.
"""

import atexit
import os
from functools import cache
from pathlib import Path
from tempfile import mkdtemp

from kube_actors.serialization import STDIN, is_stream, read_text, remove_tree, write_private


def values_option(path: Path) -> str:
    """Return the Helm option that passes the values in ``path``: a file, a pipe or ``STDIN``.

    Raises ValueError or OSError.
    """
    if path == STDIN:
        path = _lasting_copy(path, None)
    elif is_stream(path):
        status = path.stat()
        path = _lasting_copy(path, (status.st_dev, status.st_ino))
    # Helm reads the option as a line of CSV, which may name several files.
    if path.exists() and {",", '"'} & set(str(path)):
        return '--values="{}"'.format(str(path).replace('"', '""'))
    return f"--values={path}"


@cache
def _lasting_copy(path: Path, identity: tuple[int, int] | None) -> Path:
    """Copy a stream into a private file that lasts as long as this process.

    Each stream is read only once. ``identity`` distinguishes pipes that reuse a file descriptor.
    """
    content = read_text(path).encode()
    directory = Path(mkdtemp(prefix="kube-actors-values-"))
    atexit.register(_remove, directory, os.getpid())
    write_private(directory / "values.yaml", content)
    return directory / "values.yaml"


def _remove(directory: Path, owner_pid: int) -> None:
    if os.getpid() == owner_pid:  # A fork that exits must leave the file to its parent.
        remove_tree(directory)
