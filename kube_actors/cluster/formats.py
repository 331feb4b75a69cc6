"""The format version of data directories and PKI directories.

A file named ``format`` holds it. Directories of versions 1 and 2 may lack the file. A release must
increase the version before it writes anything that earlier releases would misread.
"""

from pathlib import Path
from typing import Final

from kube_actors.store.disk import DIRECTORY_VERSION, NewerFormat, reject_newer_files
from kube_actors.store.disk import FORMAT_FILE as FORMAT_FILE

FORMAT_VERSION: Final = DIRECTORY_VERSION


def format_problem(directory: Path) -> str:
    """Explain why this release must not open ``directory``; empty if it may. Changes nothing."""
    path = directory / FORMAT_FILE
    try:
        version = int(path.read_bytes())
    except OSError:
        # Missing; or the directory cannot be used at all, which opening it will report.
        version = FORMAT_VERSION
    except ValueError:
        return f"{path} does not hold a format version: restore the file from a backup"
    if version > FORMAT_VERSION:
        return (
            f"{directory} has format version {version}, and this release of kube_actors reads up "
            f"to {FORMAT_VERSION}: upgrade kube_actors. The directory was not changed"
        )
    try:
        reject_newer_files(directory / "store")
    except NewerFormat as error:
        return str(error)
    return ""
