"""The ids of findings, and the file of accepted ids: one on each line, and comments after ``#``."""

import hashlib
import re
from collections.abc import Mapping
from pathlib import Path

from kube_actors.serialization import (
    ANY_FILE,
    InputError,
    expand_home,
    is_stream,
    printable,
    read_text,
    shown,
    write_output,
)

_ENTRY = re.compile(r"(?:id:\s*)?([a-z0-9-]+-[0-9a-f]{8})")
_HEADER = "# Findings of kube-actors that are accepted. Delete a line once its bug is fixed.\n"


def finding_id(check: str, *parts: str) -> str:
    """Return the id of a finding of ``check``, such as ``recovery-1a2b3c4d``.

    Users store ids, so the ``parts`` must not depend on a seed, a time or a generated name.
    """
    name = "-".join(re.findall("[a-z0-9]+", check.lower())) or "check"
    digest = hashlib.sha256("\n".join((check, *parts)).encode(errors="replace")).hexdigest()
    return f"{name}-{digest[:8]}"


def read_accepted(path: str | Path) -> frozenset[str]:
    """Return the ids in a file. Raises InputError."""
    ids = set()
    for number, line in enumerate(re.split(r"\r\n?|\n", read_text(expand_home(path))), 1):
        if not (entry := line.partition("#")[0].strip()):
            continue
        if not (match := _ENTRY.fullmatch(entry.lower())):
            expected = "the id of one finding, such as recovery-1a2b3c4d, or a # comment"
            raise InputError(path, f"expected {expected}, not {shown(entry)}", number)
        ids.add(match[1])
    return frozenset(ids)


def append_accepted(path: str | Path, comments: Mapping[str, str]) -> int:
    """Append the ids that a file lacks, each with its comment, and return their number.

    The file is created if it does not exist. Raises InputError or OSError.
    """
    path = expand_home(path)
    exists = path.exists() and not is_stream(path)
    known = read_accepted(path) if exists else frozenset()
    text = read_text(path) if exists else _HEADER
    lines = [
        f"{identifier}  # {printable(' '.join(comment.split()))}\n"
        for identifier, comment in comments.items()
        if identifier not in known
    ]
    if lines or not exists:
        ending = "\n" if text and not text.endswith("\n") else ""
        write_output(path, text + ending + "".join(lines), ANY_FILE)
    return len(lines)
