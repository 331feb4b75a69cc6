"""Chunked snapshot transfer to a follower that is too far behind, outside the Raft node.

Taking the snapshot only collects references. Encoding, decoding and restoring are incremental, so
the member keeps serving. A lost chunk is resent within a few ticks, and an interrupted transfer
resumes if the same bytes are offered again.
"""

import hashlib
import logging
from bisect import bisect_right
from collections.abc import Awaitable, Callable, Sequence
from itertools import accumulate
from typing import cast

import anyio
from attrs import field

from kube_actors._base.frozen import define, frozen
from kube_actors.raft import (
    BadChunk,
    InstallSnapshot,
    ReceivedChunk,
    SendingState,
    Snapshot,
    SnapshotChunk,
    SnapshotChunkReply,
    SnapshotMetadata,
    SnapshotReceiving,
    SnapshotSending,
)
from kube_actors.store.disk import StateSnapshot
from kube_actors.store.group import AddressBook, Peers, Replica
from kube_actors.store.member.raft_wire import SnapshotData
from kube_actors.store.state import BadSnapshot, State, decoding, encode_state, run_cooperatively

logger = logging.getLogger(__name__)

WINDOW_BYTES = 4 << 20


@frozen
class EncodedState:
    """A snapshot of the store, encoded as blocks of bytes and ready to be sent to a follower.

    It implements ``raft.SnapshotSource``. ``ends`` holds the offset at which each block ends.
    """

    metadata: SnapshotMetadata
    blocks: Sequence[bytes] = field(repr=False)
    ends: Sequence[int]
    checksum: bytes

    @property
    def total_bytes(self) -> int:
        """The total size of all blocks."""
        return self.ends[-1]

    def read(self, offset: int, bytes_max: int) -> bytes:
        """Return what follows ``offset``, at most ``bytes_max`` bytes and never past one block."""
        block_index = bisect_right(self.ends, offset)
        block_start = self.ends[block_index] - len(self.blocks[block_index])
        return self.blocks[block_index][offset - block_start : offset - block_start + bytes_max]


@define
class _Outgoing:
    sending: SnapshotSending
    done_ticks: int = 0


class SnapshotTransfers:
    """A member's outgoing snapshot transfers (as leader) and incoming one (as follower).

    ``freeze`` returns a snapshot of the current state. ``pump`` processes Raft's output after a
    complete snapshot was passed to it.
    """

    def __init__(
        self,
        replica: Replica,
        peers: Peers,
        addresses: AddressBook,
        freeze: Callable[[], Awaitable[StateSnapshot]],
        pump: Callable[[], None],
    ) -> None:
        self._replica = replica
        self._peers = peers
        self._addresses = addresses
        self._freeze = freeze
        self._pump = pump
        self._outgoing: dict[int, _Outgoing] = {}
        self._attempt = 0
        self._term = 0
        self._encoded: EncodedState | None = None
        self._encode_lock = anyio.Lock()
        self._idle_ticks = 0
        self._receiving = SnapshotReceiving(replica.number)
        self._chunks: list[ReceivedChunk] = []
        self._decoding = False

    def accept(self, message: SnapshotChunk | SnapshotChunkReply) -> None:
        """Handle a snapshot chunk or a reply to one."""
        if isinstance(message, SnapshotChunk):
            self._on_chunk(message)
        else:
            self._on_reply(message)

    # -- sending

    def begin(self, install: InstallSnapshot) -> None:
        """Start the snapshot transfer that Raft requested."""
        self._replica.spawn(self._begin, install)

    async def _begin(self, install: InstallSnapshot) -> None:
        """Start sending the state to a follower, replacing any earlier transfer to it.

        The cached encoding is reused if it is recent enough. The snapshot that is sent may be newer
        than the one that Raft asked for.
        """
        if not self._replica.knows_group:
            # This leader has not yet reapplied its log. Raft will probe the follower again.
            self._replica.raft.report_snapshot_failed(install.target)
            return
        async with self._encode_lock:
            encoded = self._encoded
            required_index = install.snapshot.metadata.index
            if encoded is None or encoded.metadata.index < required_index:
                encoded = self._encoded = await self._encode()
        replica = self._replica
        if not replica.raft.is_leader or replica.raft.term != install.term:
            return  # It would be rejected, and the new leader may be replacing this state.
        self._attempt += 1
        self._term = install.term
        self._idle_ticks = 0
        config = replica.config
        install = InstallSnapshot(
            install.source, install.target, install.term, Snapshot(encoded.metadata)
        )
        sending = SnapshotSending(
            install,
            encoded,
            attempt=self._attempt,
            chunk_bytes=config.snapshot_chunk_bytes,
            window_bytes=max(WINDOW_BYTES, config.snapshot_chunk_bytes),
            resend_ticks=max(2, config.election_ticks // 4),
            give_up_ticks=10 * config.election_ticks,
        )
        self._outgoing[install.target] = _Outgoing(sending)
        self._send_chunks(sending)

    async def _encode(self) -> EncodedState:
        """Encode the state as it is now, at least as new as Raft asks for."""
        snapshot = await self._freeze()
        digest = hashlib.sha256()
        blocks: list[bytes] = []
        for block in encode_state(snapshot.state):
            blocks.append(block)
            digest.update(block)
            await anyio.lowlevel.checkpoint()
        ends = tuple(accumulate(map(len, blocks)))
        return EncodedState(snapshot.metadata, blocks, ends, digest.digest())

    def _send_chunks(self, sending: SnapshotSending) -> None:
        address = self._addresses.address(sending.target)
        for chunk in sending.chunks():
            self._replica.actor.tell(address, chunk)

    def _on_reply(self, reply: SnapshotChunkReply) -> None:
        """Handle the reply to a chunk."""
        self._peers.record_contact(reply.source)
        outgoing = self._outgoing.get(reply.source)
        if outgoing is None:
            return
        sending = outgoing.sending
        try:
            made_progress = sending.on_reply(reply)
        except BadChunk:
            return
        if made_progress:
            self._replica.raft.report_snapshot_progress(sending.target)
        self._advance_transfer(outgoing)

    @property
    def is_idle(self) -> bool:
        """True if no snapshot is being sent or kept for sending."""
        return not self._outgoing and self._encoded is None

    def tick(self) -> None:
        """Resend lost chunks, abort stalled transfers and drop an unused encoded snapshot."""
        if self.is_idle:
            return
        replica = self._replica
        ticks = self._replica.config.heartbeat_ticks
        if not replica.raft.is_leader or replica.raft.term != self._term:
            self._outgoing.clear()
        for outgoing in list(self._outgoing.values()):
            for _ in range(ticks):
                outgoing.sending.tick()
            self._advance_transfer(outgoing)
        self._idle_ticks = 0 if self._outgoing else self._idle_ticks + ticks
        if self._idle_ticks > 10 * replica.config.election_ticks:
            self._encoded = None

    def _advance_transfer(self, outgoing: _Outgoing) -> None:
        """Send the chunks that are due, or drop a transfer that failed or finished a while ago.

        Both are reported to Raft as failed, in case it still waits for the snapshot.
        """
        sending = outgoing.sending
        if sending.state is SendingState.SENDING:
            self._send_chunks(sending)
            return
        if sending.state is SendingState.DONE and outgoing.done_ticks == 0:
            outgoing.done_ticks = self._peers.ticks
        # Once all chunks have arrived, only Raft's own reply is outstanding. If that is lost, Raft
        # probes again, and the follower replies from the snapshot that it has installed.
        timeout_ticks = 4 * self._replica.config.election_ticks
        waited_ticks = self._peers.ticks - outgoing.done_ticks
        if sending.state is SendingState.DONE and waited_ticks < timeout_ticks:
            return
        del self._outgoing[sending.target]
        self._replica.raft.report_snapshot_failed(sending.target)

    # -- receiving

    def _on_chunk(self, chunk: SnapshotChunk) -> None:
        """Store and acknowledge a chunk, and start decoding after the last one."""
        replica = self._replica
        self._peers.record_contact(chunk.source)
        receiving = self._receiving
        raft = replica.raft
        try:
            reply = receiving.on_chunk(chunk, raft.term, raft.commit_index)
        except BadChunk as error:
            logger.warning("%s: %s", replica.actor.address, error)
            return
        received_chunks, window_update = receiving.take()
        for received in received_chunks:
            if received.offset == 0:
                self._chunks = []
            self._chunks.append(received)
        replica.actor.tell(self._addresses.address(chunk.source), window_update or reply)
        if receiving.is_complete and not self._decoding:
            self._decoding = True
            replica.spawn(self._install)

    async def _install(self) -> None:
        """Decode the received snapshot and pass it to Raft."""
        replica = self._replica
        receiving = self._receiving
        try:
            while receiving.is_complete:
                metadata = receiving.metadata
                assert metadata is not None
                data = b""
                if metadata.index > replica.raft.commit_index:
                    data = await self._decode()
                if receiving.is_complete and receiving.metadata == metadata:
                    self._chunks = []
                    replica.raft.step(receiving.install(data))
                    self._pump()
        except BadSnapshot as error:
            logger.error(
                "%s received a snapshot that it cannot read: %s", replica.actor.address, error
            )
        finally:
            self._decoding = False

    async def _decode(self) -> bytes:
        encoded = b"".join([received.data for received in self._chunks])
        state = await run_cooperatively(decoding(encoded))
        restored_state = await run_cooperatively(State.restoring(state))
        return cast(bytes, SnapshotData(state, len(encoded), restored_state))
