"""Distinguishes the lab's plots from other matplotlib figures, which must not be overwritten.

The lab's plots name their creator in the metadata.
"""

import os
import re
from pathlib import Path
from typing import Final

from kube_actors.serialization import (
    EMPTY_FILE,
    FileKind,
    expand_home,
    is_stream,
    output_kinds,
)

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
    if _MARK.search(_content(path)):
        return output_kinds.PLOT
    return FileKind("a plot of kube-actors", EMPTY_FILE.pattern)


def _content(path: Path) -> bytes:
    path = expand_home(path)
    is_readable = os.path.isfile(path) and os.access(path, os.R_OK) and not is_stream(path)
    return path.read_bytes() if is_readable else b""
