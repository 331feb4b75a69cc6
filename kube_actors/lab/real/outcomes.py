"""A record of which logged calls raised, to notice when new code replays them differently.

A call that raises is an ordinary outcome. So without this record, new code that fails on an old
call would silently drop a write that was acknowledged.
"""

import json
from contextlib import suppress
from pathlib import Path
from typing import Final

from kube_actors.serialization import read_text, write_private

FILE_NAME: Final = "outcomes.json"


class Outcomes:
    """The calls that raised, in the entries after the last snapshot and up to ``applied``."""

    def __init__(self) -> None:
        self.applied = 0
        self._raised: dict[int, list[int]] = {}

    def agrees(self, index: int, position: int, *, raised: bool) -> bool:
        """Record the outcome of a new entry's call, or compare that of one that is replayed."""
        if index <= self.applied:
            return raised == (position in self._raised.get(index, ()))
        if raised:
            self._raised.setdefault(index, []).append(position)
        return True

    def forget(self, snapshot_index: int) -> None:
        """Drop the entries that a durable snapshot covers."""
        self._raised = {
            index: calls for index, calls in self._raised.items() if index > snapshot_index
        }

    def to_bytes(self) -> bytes:
        """Encode the record, without an entry that was applied only in part."""
        raised = [(index, calls) for index, calls in self._raised.items() if index <= self.applied]
        return json.dumps({"applied": self.applied, "raised": raised}).encode()

    def load(self, directory: Path) -> None:
        """Read the record. Without a readable file, nothing is compared."""
        with suppress(ValueError, TypeError, KeyError, OSError):
            stored = json.loads(read_text(directory / FILE_NAME))
            self.applied, self._raised = int(stored["applied"]), dict(stored["raised"])


def save_outcomes(directory: Path, data: bytes) -> None:
    """Write the result of ``Outcomes.to_bytes``. After a failure, the older file is still true."""
    with suppress(OSError):
        write_private(directory / FILE_NAME, data)
