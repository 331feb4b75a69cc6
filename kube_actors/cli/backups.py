"""Keeps the old content of a user's file that a command is about to replace."""

import hashlib
import re
from pathlib import Path

from kube_actors.cli.output import echo

_COMMENT = re.compile(rb"(?:^|\s)(#.*\S)")


def keep_copy(file: Path, data: bytes, why: str, digest: str = "") -> None:
    """Write ``data`` beside ``file``, under a name with its digest, and say so. Raises OSError."""
    from kube_actors.serialization import ANY_FILE, write_output

    digest = digest or hashlib.sha256(data).hexdigest()
    copy = file.with_name(f"{file.name}.{digest[:12]}")
    write_output(copy, data, ANY_FILE, private=True)
    echo(f"warning: the old {file} {why}, and is kept as {copy}", err=True)


def keep_comments(file: Path, old: bytes, new: str) -> None:
    """Keep a copy of a YAML file if its new text lacks one of its comments. Raises OSError."""
    if any(comment not in new.encode() for comment in _COMMENT.findall(old)):
        keep_copy(file, old, "has comments that the new file lacks")
