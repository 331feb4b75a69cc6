"""The revisions that one member has applied, kept for the next run of its data directory.

The file lies in the member's directory, so it is copied, put back and deleted with the log that it
describes. It is never synced: a crash can only shorten it, which may hide a loss but invents none.
"""

import json
import logging
import os
from contextlib import suppress
from pathlib import Path
from typing import Final
from zlib import crc32

from kube_actors._base.frozen import frozen
from kube_actors.cluster.custom_consensus.history import Change, Revision
from kube_actors.host import open_file
from kube_actors.serialization import Malformed, StrictConverter

logger = logging.getLogger(__name__)

FILE_NAME: Final = "applied"
_CONVERTER: Final = StrictConverter()


@frozen
class _Change:
    key: str
    verb: str
    checksum: int


@frozen
class _Line:
    """One revision. As in a Raft log, it replaces earlier lines of the same or a higher number."""

    revision: int
    changes: tuple[_Change, ...]


class Journal:
    """The longest history that a member has applied, or the latest if it has changed its mind.

    Args:
        member: The member's number.
        tip: The last revision of that history.
        path: The file to which it is appended, if any.
    """

    def __init__(self, member: int, tip: Revision, path: Path | None = None) -> None:
        self.member, self.tip, self._path = member, tip, path

    @classmethod
    def read(cls, member: int, root: Revision, directory: Path) -> "Journal":
        """Add the revisions in a member's directory to the tree of ``root``.

        The file is cut off at the first line that is damaged or does not continue the history.
        """
        path, size = directory / FILE_NAME, 0
        lines: list[_Line] = []
        with suppress(OSError), path.open("r+b") as file:
            for data in file:
                line = _decode(data)
                if line is None or not 0 < line.revision - root.number <= len(lines) + 1:
                    file.truncate(size)
                    break
                lines[line.revision - root.number - 1 :] = [line]
                size += len(data)
        tip = root
        for line in lines:
            changes = tuple(
                Change(each.key.encode("latin-1"), each.verb, each.checksum)
                for each in line.changes
            )
            tip = tip.child(changes) or Revision(line.revision, member, changes, tip)
        return cls(member, tip, path)

    def record(self, revision: Revision) -> None:
        """Note a revision that the member has applied, unless it only repeats the history."""
        if revision.number <= self.tip.number and not revision.conflicts_with(self.tip):
            return
        self.tip = revision
        if self._path is None:
            return
        try:
            with open(open_file(self._path, os.O_WRONLY | os.O_CREAT | os.O_APPEND), "ab") as file:
                file.write(_encode(revision))
        except OSError as error:
            logger.error(
                "cannot write %s (%s): the next run will not miss what store/%d applies from now",
                self._path,
                error.strerror,
                self.member,
            )
            self._path = None


def _encode(revision: Revision) -> bytes:
    changes = (_Change(key.decode("latin-1"), verb, crc) for key, verb, crc in revision.changes)
    plain = _CONVERTER.write(_Line(revision.number, tuple(changes)))
    text = json.dumps(plain, separators=(",", ":")).encode()
    return b"%08x %b\n" % (crc32(text), text)


def _decode(data: bytes) -> _Line | None:
    text = data[9:-1]
    if data == b"%08x %b\n" % (crc32(text), text):
        with suppress(Malformed):
            return _CONVERTER.read_json(_Line, text)
    return None
