"""Chunked snapshot transfer: the chunk and reply messages, and snapshot sources.

A single ``InstallSnapshot`` with the whole state would delay heartbeats and have to be resent in
full after a loss, so the thesis (§5.1, figure 5.3) sends chunks by offset. ``SnapshotSending`` and
``SnapshotReceiving`` handle these messages. ``Raft.step`` receives only the complete, verified
snapshot, as an ``InstallSnapshot``.
"""

import hashlib
from bisect import bisect_right
from collections.abc import Iterable
from enum import IntEnum
from itertools import accumulate
from typing import Final, Protocol

from attrs import frozen

from kube_actors.raft.messages import SnapshotMetadata

CHECKSUM_BYTES: Final = 32


class ChunkRejection(IntEnum):
    """Reason why a receiver rejects a snapshot transfer.

    SUPERSEDED: it knows of a newer term or attempt. DAMAGED: the checksum of the complete data is
    wrong. TOO_LARGE: the announced size exceeds its limit.
    """

    NO = 0
    SUPERSEDED = 1
    DAMAGED = 2
    TOO_LARGE = 3


@frozen
class SnapshotChunk:
    """One chunk of a snapshot: ``data`` at ``offset``, with the total size and SHA-256.

    (``term``, ``attempt``) identifies and orders transfers, so that a delayed chunk of an older one
    is recognized. ``data`` is empty only if the whole snapshot is.
    """

    source: int
    target: int
    term: int
    attempt: int
    metadata: SnapshotMetadata
    offset: int
    total_bytes: int
    checksum: bytes
    data: bytes


@frozen
class SnapshotChunkReply:
    """A follower's acknowledgement of a snapshot chunk.

    All bytes before ``offset`` have arrived, and there is room for ``window_bytes`` more. The
    offset equals the total size only once the checksum has been verified. ``attempt`` echoes the
    chunk's; ``term`` is the newest that the receiver knows.
    """

    source: int
    target: int
    term: int
    attempt: int
    offset: int
    window_bytes: int
    refused: ChunkRejection = ChunkRejection.NO


class SnapshotSource(Protocol):
    """The interface from which a sender reads a serialized snapshot, in memory or in a file.

    The content must not change during the transfer.
    """

    @property
    def total_bytes(self) -> int:
        """The size of the snapshot in bytes."""

    @property
    def checksum(self) -> bytes:
        """The SHA-256 of all bytes."""

    def read(self, offset: int, bytes_max: int) -> bytes:
        """Return at most ``bytes_max`` bytes from ``offset`` on; at least one before the end."""


class SnapshotBlocks:
    """A snapshot to send, held in memory as blocks of bytes. It implements ``SnapshotSource``.

    Reading does not concatenate all the blocks.
    """

    __slots__ = ("_blocks", "_ends", "checksum", "total_bytes")

    def __init__(self, blocks: Iterable[bytes]) -> None:
        self._blocks = [block for block in blocks if block]
        self._ends = list(accumulate(map(len, self._blocks)))
        self.total_bytes: int = self._ends[-1] if self._ends else 0
        digest = hashlib.sha256()
        for block in self._blocks:
            digest.update(block)
        self.checksum: bytes = digest.digest()

    def read(self, offset: int, bytes_max: int) -> bytes:
        """Return up to ``bytes_max`` bytes of the snapshot from ``offset`` on, or b"" past its
        end.
        """
        end = min(offset + bytes_max, self.total_bytes)
        parts: list[bytes] = []
        block_index = bisect_right(self._ends, offset)
        while offset < end:
            block = self._blocks[block_index]
            block_start = self._ends[block_index] - len(block)
            part = block[offset - block_start : end - block_start]
            parts.append(part)
            offset += len(part)
            block_index += 1
        return parts[0] if len(parts) == 1 else b"".join(parts)
