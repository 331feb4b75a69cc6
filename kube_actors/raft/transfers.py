"""Chunked snapshot transfers for a member that keeps its snapshots in memory."""

from collections.abc import Callable
from itertools import count
from typing import Any

from kube_actors.raft.messages import InstallSnapshot
from kube_actors.raft.raft import Raft
from kube_actors.raft.snapshots.chunks import SnapshotBlocks, SnapshotChunk, SnapshotChunkReply
from kube_actors.raft.snapshots.receiving import SnapshotReceiving
from kube_actors.raft.snapshots.sending import SendingState, SnapshotSending


class Transfers:
    """One node's outgoing snapshot transfers and its incoming one.

    ``limits`` are arguments of ``SnapshotSending``, and its ``window_bytes`` limits receiving too.
    """

    def __init__(self, raft: Raft, send: Callable[[int, Any], None], **limits: int) -> None:
        self._limits = limits
        self._raft = raft
        self._send = send
        self._attempts = count(1)
        self._outgoing: dict[int, SnapshotSending] = {}
        self._incoming = SnapshotReceiving(
            raft.id, window_bytes=limits.get("window_bytes", 8 << 20)
        )
        self._received: list[bytes] = []

    def begin(self, install: InstallSnapshot) -> None:
        """Start the transfer that Raft asked for."""
        source = SnapshotBlocks([install.snapshot.data])
        sending = SnapshotSending(install, source, attempt=next(self._attempts), **self._limits)
        self._outgoing[install.target] = sending
        self._continue(sending)

    def tick(self) -> None:
        """Resend lost chunks, and give up transfers that have stalled."""
        for sending in list(self._outgoing.values()):
            sending.tick()
            self._continue(sending)

    def on_reply(self, reply: SnapshotChunkReply) -> None:
        """Handle a chunk's acknowledgement, and send the next chunks. Raises BadChunk."""
        if sending := self._outgoing.get(reply.source):
            if sending.on_reply(reply):
                self._raft.report_snapshot_progress(sending.target)
            self._continue(sending)

    def on_chunk(self, chunk: SnapshotChunk) -> None:
        """Keep a chunk, and pass the snapshot to Raft after the last one. Raises BadChunk."""
        reply = self._incoming.on_chunk(chunk, self._raft.term, self._raft.commit_index)
        pieces, window_update = self._incoming.take()
        for piece in pieces:
            if piece.offset == 0:
                self._received = []
            self._received.append(piece.data)
        self._send(chunk.source, window_update or reply)
        if self._incoming.is_complete:
            data = b"".join(self._received)
            self._received = []
            self._raft.step(self._incoming.install(data))

    def _continue(self, sending: SnapshotSending) -> None:
        """Send a transfer's next chunks, or forget it if it or this node's leadership has ended."""
        is_current = self._raft.is_leader and self._raft.term == sending.term
        if is_current and sending.state is SendingState.SENDING:
            for chunk in sending.chunks():
                self._send(sending.target, chunk)
            return
        del self._outgoing[sending.target]
        if is_current and sending.state is SendingState.FAILED:
            self._raft.report_snapshot_failed(sending.target)
