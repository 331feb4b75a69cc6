"""Chunked snapshot transfer with resumption, flow control and checksum verification.

To avoid sending an ``InstallSnapshot`` as one message, pass it to a ``SnapshotSending`` and
reassemble it with a ``SnapshotReceiving`` on the follower. Pass the reassembled message to
``Raft.step``. Chunks that do not belong to the transfer are rejected.
"""

from kube_actors.raft.snapshots.chunks import (
    ChunkRejection,
    SnapshotBlocks,
    SnapshotChunk,
    SnapshotChunkReply,
    SnapshotSource,
)
from kube_actors.raft.snapshots.receiving import ReceivedChunk, SnapshotReceiving
from kube_actors.raft.snapshots.sending import SendingState, SnapshotSending

__all__ = [
    "ChunkRejection",
    "SendingState",
    "SnapshotBlocks",
    "SnapshotChunk",
    "SnapshotChunkReply",
    "ReceivedChunk",
    "SnapshotReceiving",
    "SnapshotSending",
    "SnapshotSource",
]
