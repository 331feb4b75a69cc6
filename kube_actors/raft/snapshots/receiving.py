"""Receiving side of chunked snapshot transfer: in-order reassembly and checksum verification.

A member uses one receiver for its lifetime. The receiver follows the newest (term, attempt),
replies to every chunk, including stale and duplicate ones, and buffers at most one window of bytes
that the caller has not taken yet.
"""

import hashlib

from attrs import define, frozen

from kube_actors.raft.errors import BadChunk
from kube_actors.raft.messages import InstallSnapshot, Snapshot, SnapshotMetadata
from kube_actors.raft.snapshots.chunks import (
    CHECKSUM_BYTES,
    ChunkRejection,
    SnapshotChunk,
    SnapshotChunkReply,
)


@frozen
class ReceivedChunk:
    """Received snapshot bytes to store at ``offset``; offset 0 starts a new snapshot."""

    metadata: SnapshotMetadata
    offset: int
    data: bytes


@define
class _Transfer:
    chunk: SnapshotChunk  # The first chunk received; gives sender, metadata and size.
    received_bytes: int  # All bytes before it have arrived.
    taken_bytes: int
    ready_chunks: list[ReceivedChunk]
    out_of_order: dict[int, bytes]  # Out-of-order chunks, by offset.
    digest: "hashlib._Hash"
    rejection: ChunkRejection = ChunkRejection.NO
    installed: bool = False


class SnapshotReceiving:
    """Reassembles snapshots from chunks on one member.

    Call ``on_chunk`` for every chunk, and ``take`` whenever you can store bytes (in memory or in a
    file); send the replies that both return. Once ``is_complete``, pass ``install(data)`` to
    ``Raft.step``. Until then the bytes taken are unverified, and a chunk with offset 0 supersedes
    them. A snapshot at or below the commit index is complete after its first chunk, because Raft
    only needs to acknowledge it.
    """

    __slots__ = ("_id", "_term", "_total_bytes_max", "_transfer", "_window_bytes")

    def __init__(
        self, member: int, *, window_bytes: int = 8 << 20, total_bytes_max: int = 64 << 30
    ) -> None:
        """Create a receiver that buffers up to ``window_bytes``. Raises ValueError if below 1."""
        if window_bytes < 1 or total_bytes_max < 0:
            raise ValueError(
                "window_bytes must be at least 1 and total_bytes_max at least 0, not "
                f"{window_bytes} and {total_bytes_max}"
            )
        self._id = member
        self._window_bytes = window_bytes
        self._total_bytes_max = total_bytes_max
        self._transfer: _Transfer | None = None
        self._term = 0

    @property
    def is_complete(self) -> bool:
        """True if a snapshot is ready for ``install``.

        All its bytes have then been received, verified, and collected by the caller with ``take``.
        """
        transfer = self._transfer
        return (
            transfer is not None
            and not transfer.installed
            and transfer.rejection is ChunkRejection.NO
            and transfer.taken_bytes == transfer.chunk.total_bytes
        )

    @property
    def metadata(self) -> SnapshotMetadata | None:
        """The snapshot metadata of the newest transfer; None before the first."""
        return None if self._transfer is None else self._transfer.chunk.metadata

    def on_chunk(self, chunk: SnapshotChunk, term: int, commit_index: int) -> SnapshotChunkReply:
        """Process a chunk, given this member's term and commit index, and return the reply.

        Raises BadChunk, changing nothing, if the chunk is malformed or does not match its transfer.
        """
        self._check(chunk)
        self._term = max(self._term, term)
        transfer = self._transfer
        newest_id = (0, 0) if transfer is None else (transfer.chunk.term, transfer.chunk.attempt)
        transfer_id = (chunk.term, chunk.attempt)
        if chunk.term < self._term or transfer_id < newest_id:
            return self._build_reply(chunk, 0, 0, ChunkRejection.SUPERSEDED)
        if transfer is None or transfer_id > newest_id:
            transfer = self._begin(chunk)
        elif not _is_same_snapshot(chunk, transfer.chunk):
            raise BadChunk(
                f"chunk does not match the earlier chunks of attempt {transfer_id} from member "
                f"{chunk.source}: {chunk!r}"
            )
        if transfer.rejection is ChunkRejection.NO and transfer.received_bytes < chunk.total_bytes:
            if chunk.metadata.index <= commit_index:
                transfer.received_bytes = transfer.taken_bytes = chunk.total_bytes
                transfer.ready_chunks.clear()
                transfer.out_of_order.clear()
            else:
                _store_chunk(transfer, chunk, transfer.taken_bytes + self._window_bytes)
        return self._reply(transfer)

    def _check(self, chunk: SnapshotChunk) -> None:
        """Raise BadChunk if a chunk is misaddressed or its own fields are inconsistent."""
        end = chunk.offset + len(chunk.data)
        if chunk.target != self._id or chunk.source == self._id:
            raise BadChunk(
                f"member {self._id} received a misaddressed chunk, from member {chunk.source} to "
                f"member {chunk.target}"
            )
        if chunk.term < 1 or chunk.attempt < 1 or chunk.metadata.index < 1:
            raise BadChunk(
                f"term, attempt and index must be at least 1, not {chunk.term}, {chunk.attempt} "
                f"and {chunk.metadata.index}"
            )
        if chunk.metadata.term > chunk.term or not chunk.metadata.config.voters:
            raise BadChunk(f"invalid snapshot metadata for term {chunk.term}: {chunk.metadata}")
        if chunk.offset < 0 or end > chunk.total_bytes or (not chunk.data and chunk.total_bytes):
            raise BadChunk(
                f"invalid chunk: {len(chunk.data)} bytes at offset {chunk.offset} of a snapshot "
                f"of {chunk.total_bytes} bytes"
            )
        if len(chunk.checksum) != CHECKSUM_BYTES:
            raise BadChunk(f"the checksum has the wrong length: {len(chunk.checksum)} bytes")

    def _begin(self, chunk: SnapshotChunk) -> _Transfer:
        """Start the transfer of a new attempt, or resume an unfinished one of the same snapshot.

        A snapshot above the size limit gives a transfer that is already rejected.
        """
        self._term = max(self._term, chunk.term)
        previous = self._transfer
        if previous is not None and _resumes(chunk, previous):
            # The same bytes from a new attempt or leader: keep what has already arrived.
            previous.chunk = chunk
            return previous
        transfer = self._transfer = _Transfer(chunk, 0, 0, [], {}, hashlib.sha256())
        if chunk.total_bytes > self._total_bytes_max:
            transfer.rejection = ChunkRejection.TOO_LARGE
        elif not chunk.total_bytes:
            _verify_checksum(transfer)
        return transfer

    def take(self) -> tuple[list[ReceivedChunk], SnapshotChunkReply | None]:
        """Return the snapshot chunks that have arrived in order since the last call, for storing.

        Also returns a reply that tells the sender that there is buffer space again. The reply is
        None if there were no chunks.
        """
        transfer = self._transfer
        if transfer is None or not transfer.ready_chunks:
            return [], None
        ready_chunks, transfer.ready_chunks = transfer.ready_chunks, []
        transfer.taken_bytes = transfer.received_bytes
        return ready_chunks, self._reply(transfer)

    def install(self, data: bytes) -> InstallSnapshot:
        """Build the ``InstallSnapshot`` for ``Raft.step``, once ``is_complete``.

        ``data`` may be empty if the caller keeps the state itself.
        """
        transfer = self._transfer
        assert self.is_complete, "the snapshot is not complete"
        assert transfer is not None
        transfer.installed = True
        chunk = transfer.chunk
        return InstallSnapshot(
            chunk.source, chunk.target, chunk.term, Snapshot(chunk.metadata, data)
        )

    def _reply(self, transfer: _Transfer) -> SnapshotChunkReply:
        window = transfer.taken_bytes + self._window_bytes - transfer.received_bytes
        return self._build_reply(
            transfer.chunk, transfer.received_bytes, window, transfer.rejection
        )

    def _build_reply(
        self, chunk: SnapshotChunk, offset: int, window: int, rejection: ChunkRejection
    ) -> SnapshotChunkReply:
        if rejection is not ChunkRejection.NO:
            offset = window = 0
        return SnapshotChunkReply(
            self._id, chunk.source, self._term, chunk.attempt, offset, window, rejection
        )


def _snapshot_identity(chunk: SnapshotChunk) -> tuple[SnapshotMetadata, int, bytes]:
    return chunk.metadata, chunk.total_bytes, chunk.checksum


def _is_same_snapshot(chunk: SnapshotChunk, other: SnapshotChunk) -> bool:
    return chunk.source == other.source and _snapshot_identity(chunk) == _snapshot_identity(other)


def _resumes(chunk: SnapshotChunk, previous: _Transfer) -> bool:
    unfinished = previous.rejection is ChunkRejection.NO and not previous.installed
    return unfinished and _snapshot_identity(chunk) == _snapshot_identity(previous.chunk)


def _store_chunk(transfer: _Transfer, chunk: SnapshotChunk, limit: int) -> None:
    """Store the part of a chunk before offset ``limit``; the sender will resend the rest."""
    data = chunk.data[: max(limit - chunk.offset, 0)]
    out_of_order = transfer.out_of_order
    if chunk.offset > transfer.received_bytes:
        buffered_bytes = sum(map(len, out_of_order.values()))
        free_bytes = limit - transfer.received_bytes - buffered_bytes
        if data and chunk.offset not in out_of_order and len(data) <= free_bytes:
            out_of_order[chunk.offset] = data
        return
    _append(transfer, chunk.offset, data)
    while out_of_order and (first_offset := min(out_of_order)) <= transfer.received_bytes:
        _append(transfer, first_offset, out_of_order.pop(first_offset))
    if transfer.received_bytes == chunk.total_bytes:
        _verify_checksum(transfer)


def _append(transfer: _Transfer, offset: int, data: bytes) -> None:
    data = data[transfer.received_bytes - offset :]
    if data:
        transfer.digest.update(data)
        transfer.ready_chunks.append(
            ReceivedChunk(transfer.chunk.metadata, transfer.received_bytes, data)
        )
        transfer.received_bytes += len(data)


def _verify_checksum(transfer: _Transfer) -> None:
    if transfer.digest.digest() != transfer.chunk.checksum:
        transfer.rejection = ChunkRejection.DAMAGED
        transfer.ready_chunks.clear()
