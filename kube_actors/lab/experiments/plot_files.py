"""Distinguishes the lab's plots from other matplotlib figures, which must not be overwritten.

The lab's plots name their creator in the metadata. In a format that has no place for that mark, a
backup is made before a file is replaced.
"""

import hashlib
import logging
import os
import re
from pathlib import Path
from typing import Final

from kube_actors.serialization import (
    ANY_FILE,
    EMPTY_FILE,
    FileKind,
    check_output,
    expand_home,
    is_stream,
    output_kinds,
    write_output,
)

logger = logging.getLogger(__name__)

METADATA: Final[dict[str, dict[str, str | None]]] = {
    "svg": {"Creator": "kube-actors", "Date": None},
    "png": {"Creator": "kube-actors"},
    "pdf": {"Creator": "kube-actors"},
}
"""The metadata that marks a file as our plot, by format. Other formats cannot be marked."""
_MARK: Final = re.compile(
    rb"<cc:Agent>\s*<dc:title>kube-actors<|tEXtCreator\0kube-actors|/Creator \(kube-actors\)"
)


def replaceable_plot(path: Path) -> FileKind:
    """Return the ``FileKind`` that an existing file at ``path`` must match to be overwritten.

    This keeps a plot from replacing a figure that the lab did not draw.
    """
    if (path.suffix[1:].lower() or "png") not in METADATA:
        return ANY_FILE
    if _MARK.search(_content(path)):
        return output_kinds.PLOT
    return FileKind("a plot of kube-actors", EMPTY_FILE.pattern)


def write_plot(path: Path, content: bytes) -> None:
    """Write a plot, first backing up any existing file that is not marked as a plot of the lab.

    Raises OutputError.
    """
    kind = replaceable_plot(path)
    check_output(path, kind)
    old = _content(path)
    if old.strip() and old != content and not _MARK.search(old):
        copy = path.with_suffix(f".{hashlib.sha256(old).hexdigest()[:12]}{path.suffix}")
        write_output(copy, old, FileKind.unchanged(old))
        logger.warning("the old %s may be another program's, and is kept as %s", path, copy)
    write_output(path, content, kind)


def _content(path: Path) -> bytes:
    path = expand_home(path)
    is_readable = os.path.isfile(path) and os.access(path, os.R_OK) and not is_stream(path)
    return path.read_bytes() if is_readable else b""
