"""Sending side of chunked snapshot transfer: flow control and retransmission.

Both sides limit the window of unacknowledged bytes. If the transfer stalls, the sender goes back to
the acknowledged offset and probes with one chunk at a time until it gets a reply. So a receiver
that was unreachable, restarted or out of buffer space catches up without being flooded.
"""

from enum import Enum

from kube_actors.raft.errors import BadChunk
from kube_actors.raft.messages import InstallSnapshot, MemberId, SnapshotMetadata, Term
from kube_actors.raft.snapshots.chunks import (
    ChunkRejection,
    SnapshotChunk,
    SnapshotChunkReply,
    SnapshotSource,
)


class SendingState(Enum):
    """State of a snapshot transfer; DONE and FAILED are final."""

    SENDING = "sending"
    DONE = "done"
    FAILED = "failed"


class SnapshotSending:
    """Sends one snapshot to one member in chunks.

    Create one when a Ready contains an ``InstallSnapshot``. Send the result of ``chunks`` right
    away and after each ``on_reply`` and ``tick``. Call ``Raft.report_snapshot_progress(target)``
    when ``on_reply`` returns True, and ``Raft.report_snapshot_failed(target)`` when ``state``
    becomes FAILED. Discard it when this member loses leadership, or when ``Raft`` emits another
    snapshot for the same target.
    """

    __slots__ = (
        "_acknowledged",
        "_attempt",
        "_chunk_bytes",
        "_give_up_ticks",
        "_install",
        "_next_offset",
        "_probe_due",
        "_receiver_window",
        "_resend_ticks",
        "_silent_ticks",
        "_source",
        "_stalled_ticks",
        "_window_bytes",
        "reason",
        "state",
    )

    def __init__(
        self,
        install: InstallSnapshot,
        source: SnapshotSource,
        *,
        attempt: int,
        chunk_bytes: int = 256 << 10,
        window_bytes: int = 4 << 20,
        resend_ticks: int = 5,
        give_up_ticks: int = 100,
    ) -> None:
        """Prepare a transfer.

        Args:
            install: Supplies sender, receiver, term and metadata; its data is ignored.
            source: The bytes to send.
            attempt: Must exceed that of every earlier transfer to this member in this term.
            chunk_bytes: Maximum size of a chunk.
            window_bytes: Limit on unacknowledged bytes.
            resend_ticks: Retransmit after this many ticks without progress.
            give_up_ticks: Fail after this many ticks without a reply.

        Raises:
            ValueError: One of the numbers is below 1.
        """
        limits = (attempt, chunk_bytes, window_bytes, resend_ticks, give_up_ticks)
        if min(limits) < 1:
            raise ValueError(f"attempt, sizes and ticks must be at least 1: {limits}")
        self._install = install
        self._source = source
        self._attempt = attempt
        self._chunk_bytes = chunk_bytes
        self._window_bytes = window_bytes
        self._receiver_window = chunk_bytes  # Until the receiver reports its window.
        self._resend_ticks = resend_ticks
        self._give_up_ticks = give_up_ticks
        self._acknowledged = 0
        self._next_offset = 0
        self._silent_ticks = 0
        self._stalled_ticks = 0
        self._probe_due = True
        self.state = SendingState.SENDING
        self.reason = ""

    @property
    def target(self) -> MemberId:
        """The member that the snapshot goes to."""
        return MemberId(self._install.target)

    @property
    def term(self) -> Term:
        """The sending leader's term; a reply with a newer term ends the transfer."""
        return Term(self._install.term)

    @property
    def metadata(self) -> SnapshotMetadata:
        """The snapshot's metadata: last index, last term and membership."""
        return self._install.snapshot.metadata

    @property
    def acknowledged_bytes(self) -> int:
        """The number of leading bytes that the receiver has acknowledged.

        It decreases if the receiver loses its data, for example in a restart.
        """
        return self._acknowledged

    @property
    def total_bytes(self) -> int:
        """The size of the encoded snapshot in bytes."""
        return self._source.total_bytes

    def chunks(self) -> list[SnapshotChunk]:
        """Return the chunks to send now, in order; none once the transfer has ended."""
        if self.state is not SendingState.SENDING:
            return []
        if self._probe_due:
            # Probe with one chunk regardless of the window; the reply gives offset and window.
            self._probe_due = False
            self._next_offset = self._acknowledged
            return [self._next_chunk(self._chunk_bytes)]
        end = self._acknowledged + min(self._window_bytes, self._receiver_window)
        chunks = []
        while self._next_offset < min(end, self.total_bytes):
            chunks.append(self._next_chunk(min(self._chunk_bytes, end - self._next_offset)))
        return chunks

    def _next_chunk(self, bytes_max: int) -> SnapshotChunk:
        """Read a chunk of up to ``bytes_max`` bytes at the send offset, and advance that offset."""
        install = self._install
        source = self._source
        offset = self._next_offset
        data = source.read(offset, bytes_max)
        self._next_offset += len(data)
        return SnapshotChunk(
            install.source,
            install.target,
            install.term,
            self._attempt,
            install.snapshot.metadata,
            offset,
            source.total_bytes,
            source.checksum,
            data,
        )

    def on_reply(self, reply: SnapshotChunkReply) -> bool:
        """Process a reply; return True if the transfer made progress.

        Stale replies and replies to other attempts are ignored. Raises BadChunk for a reply that is
        invalid for this snapshot.
        """
        install = self._install
        if (reply.source, reply.target) != (install.target, install.source):
            raise BadChunk(
                f"a reply from member {reply.source} to member {reply.target} does not belong to "
                "this transfer"
            )
        if not 0 <= reply.offset <= self.total_bytes or reply.window_bytes < 0:
            raise BadChunk(
                f"invalid reply from member {reply.source}: offset {reply.offset} of "
                f"{self.total_bytes} bytes, with a window of {reply.window_bytes} bytes"
            )
        if self.state is not SendingState.SENDING:
            return False
        if reply.term > install.term:
            return self._fail(f"term {reply.term} has begun")
        if reply.attempt != self._attempt or reply.term != install.term:
            return False
        if reply.refused is not ChunkRejection.NO:
            return self._fail(f"refused: {reply.refused.name.lower().replace('_', ' ')}")
        self._silent_ticks = 0
        return self._acknowledge(reply.offset, reply.window_bytes)

    def _acknowledge(self, offset: int, window_bytes: int) -> bool:
        """Adopt the receiver's offset and window; return True if the offset changed."""
        if offset == self.total_bytes:
            self._acknowledged = offset
            self.state = SendingState.DONE
            return True
        if offset < self._acknowledged and self._stalled_ticks < self._resend_ticks:
            return False  # Stale reply. During a stall it means that the receiver lost data.
        self._receiver_window = window_bytes
        # The receiver dropped whatever was sent beyond its window.
        self._next_offset = min(max(self._next_offset, offset), offset + window_bytes)
        if offset == self._acknowledged:
            return False
        self._acknowledged = offset
        self._stalled_ticks = 0
        return True

    def tick(self) -> None:
        """Advance the retransmission and give-up timers by one tick."""
        if self.state is not SendingState.SENDING:
            return
        self._silent_ticks += 1
        self._stalled_ticks += 1
        if self._silent_ticks >= self._give_up_ticks:
            self._fail(f"no reply for {self._silent_ticks} ticks")
        elif self._stalled_ticks % self._resend_ticks == 0:
            self._probe_due = True

    def _fail(self, reason: str) -> bool:
        self.state = SendingState.FAILED
        self.reason = reason
        return False
