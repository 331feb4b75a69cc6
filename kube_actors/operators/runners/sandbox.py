"""Checks that this machine can sandbox an operator, and makes a directory to share with it."""

import os
import weakref
from pathlib import Path
from tempfile import mkdtemp

from kube_actors.node.runtimes import process
from kube_actors.serialization import remove_tree


def require_sandbox() -> None:
    """Raise ValueError unless this machine can sandbox an operator."""
    if obstacle := process.sandbox_obstacle():
        raise ValueError(
            f"there is no sandbox here ({obstacle}), so the operator and its build could change "
            "your files: pass --no-sandbox, or sandbox=False in Python, if you trust them"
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
