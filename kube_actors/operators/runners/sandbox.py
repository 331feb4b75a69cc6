"""Checks that this machine can sandbox an operator, and makes a directory to share with it."""

import os
import sys
import weakref
from functools import cache
from pathlib import Path
from tempfile import mkdtemp

from kube_actors.node.runtimes import process
from kube_actors.serialization import remove_tree


def has_sandbox() -> bool:
    """Check that this machine can sandbox an operator; if it cannot, warn the user once."""
    if obstacle := process.sandbox_obstacle():
        _warn_once(obstacle)
    return not obstacle


@cache
def _warn_once(obstacle: str) -> None:
    sys.stderr.write(
        f"warning: there is no sandbox here ({obstacle}): the operator and its build can change "
        "your files and signal your processes, and may reach this machine's network\n"
    )


def shared_directory(owner: object) -> str:
    """Make a temporary directory that lasts as long as ``owner`` does in this process.

    A forked child does not remove the directory.
    """
    directory = mkdtemp(prefix="kube-actors-runs-")
    weakref.finalize(owner, _remove, Path(directory), os.getpid())
    return directory


def _remove(directory: Path, pid: int) -> None:
    if os.getpid() == pid:
        remove_tree(directory)
