"""The Raft consensus algorithm as a synchronous state machine without I/O.

A ``Raft`` is one member. The caller feeds it messages (``step``), clock ticks (``tick``) and
requests (``propose``, ``read_index``), and performs the work that ``ready()`` returns. This package
opens no sockets or files, reads no clock, and uses only the random source it is given. Names follow
Ongaro's paper and thesis.

The driving loop::

    while raft.has_ready():
        ready = raft.ready()
        send(ready.messages)                          # may be sent before the write
        disk.write(ready.snapshot, ready.entries, ready.hard_state)
        if ready.must_sync:
            disk.sync()
        send(ready.messages_after_persist)            # only now: they depend on the write
        if ready.snapshot is not None:
            machine.restore(ready.snapshot)
        for entry in ready.committed_entries:         # NORMAL with b"" data: skip it
            machine.apply(entry)                      # CONFIG: for information, see decode_config
        answer(ready.read_states)                     # each once applied_index >= its index
        raft.advance(ready)

The caller's obligations:

- Write Readys in order. ``entries`` overwrite the log on disk from the first one's index on; a
  ``snapshot`` replaces the whole log. Stop the member if an fsync fails.
- ``messages`` may be sent immediately. Send ``messages_after_persist`` only after that Ready
  **and every one before it** is durable (immediately, if none of them has ``must_sync``).
- ``step``, ``tick``, ``propose`` and ``read_index`` may be called at any time, also while a
  write is in flight. So may ``ready()``: several Readys may be in flight, and one fsync may
  cover them all. ``advance(r)`` acknowledges ``r`` and all before it, in order, as durable, sent
  and applied. Only then does the leader count its own copy, and can entries be delivered.
- Messages may be lost, duplicated, delayed and reordered, but not altered. An invalid message
  raises ``UnknownMessage``, which is not fatal.
- To restart a member, create a new ``Raft`` from the durable hard state, snapshot and entries.
  Restore the state machine from the snapshot; later entries are delivered again.
- ``SafetyViolation`` and ``CorruptState`` are fatal: stop the member.

Creating a member, and its main methods::

    Raft(RaftConfig(id=1), random=Random(seed), members=(1, 2, 3),
         hard_state=None, snapshot=None, entries=())
    raft.step(message) ; raft.tick() ; raft.campaign()
    raft.propose(data) -> Index ; raft.propose_many([data, …]) -> Index  # 0: forwarded
    raft.propose_change(ConfigChange((MemberChange(ChangeType.ADD_VOTER, 4),)))
    raft.read_index(context: bytes)             # later: ReadState(index, context) in a Ready
    raft.transfer_leadership(4) ; raft.forget_leader() ; raft.step_down()
    raft.send_commit_index(member)              # under RaftConfig(broadcast_commits=False)
    raft.compact(Snapshot(raft.snapshot_metadata(), data), keep_entries=5000)
    raft.status() -> Status                     # and .term .role .leader .commit_index …

Give every member of a new group the same ``members``. A member that joins later gets none and is
added by a membership change, preferably as a learner first. A group of one commits on its own.

Optional features, also free of I/O:

- **Lease reads.** With ``RaftConfig(read_only=ReadOnly.LEASE, lease_drift=1)`` on all members, a
  read needs no messages while the leader's lease is valid (see ``lease``). Ticks must then follow
  real time: ``lease_drift`` bounds how far two members' ticks may drift apart.
- **Chunked snapshots.** ``SnapshotSending`` splits an ``InstallSnapshot`` into chunks and
  ``SnapshotReceiving`` reassembles it, with resumption, flow control and checksum verification.
- **Client sessions.** ``Sessions``, inside the caller's state machine, applies each
  ``ClientRequest`` once, even if it is in the log several times.

Witness members (voters without a log) are not supported. A witness would have to persist (index,
term) instead of entries, and never lead or serve reads. That would add a second kind of log and of
member to every rule, to save one disk.
"""

from kube_actors.raft.config import RaftConfig, ReadOnly
from kube_actors.raft.errors import (
    AlreadyAnswered,
    BadChunk,
    BadSessions,
    CorruptState,
    DropReason,
    InvalidChange,
    LogCompacted,
    LogUnavailable,
    ProposalDropped,
    RaftError,
    ReadDropped,
    SafetyViolation,
    SessionFull,
    SessionUnknown,
    TransferRejected,
    UnknownMessage,
)
from kube_actors.raft.handover import has_ready
from kube_actors.raft.log import LogStorage, MemoryLog
from kube_actors.raft.messages import (
    MESSAGE_TYPES,
    NOBODY,
    Append,
    AppendReply,
    ConfigState,
    Entry,
    EntryType,
    HardState,
    Heartbeat,
    HeartbeatReply,
    Index,
    InstallSnapshot,
    MemberId,
    Message,
    PreVote,
    PreVoteReply,
    Propose,
    ReadIndex,
    ReadIndexReply,
    Snapshot,
    SnapshotMetadata,
    Term,
    TimeoutNow,
    TransferLeader,
    Vote,
    VoteReply,
)
from kube_actors.raft.options import RaftOptions
from kube_actors.raft.quorum import Quorum, VoteResult, quorum_of
from kube_actors.raft.quorum_system import MAJORITY, QuorumSystem
from kube_actors.raft.raft import Raft
from kube_actors.raft.ready import ReadState, Ready, Role, SoftState
from kube_actors.raft.rules import (
    LEAVE_JOINT,
    ChangeType,
    ConfigChange,
    MemberChange,
    Transition,
    changed,
    decode_config,
)
from kube_actors.raft.sessions import ClientRequest, Sessions
from kube_actors.raft.snapshots.chunks import (
    ChunkRejection,
    SnapshotBlocks,
    SnapshotChunk,
    SnapshotChunkReply,
    SnapshotSource,
)
from kube_actors.raft.snapshots.receiving import ReceivedChunk, SnapshotReceiving
from kube_actors.raft.snapshots.sending import SendingState, SnapshotSending
from kube_actors.raft.state import RaftState
from kube_actors.raft.status import PeerStatus, Status
from kube_actors.raft.transfers import Transfers

__all__ = [
    "Append",
    "AppendReply",
    "ChangeType",
    "ConfigChange",
    "ConfigState",
    "Entry",
    "EntryType",
    "HardState",
    "Heartbeat",
    "HeartbeatReply",
    "InstallSnapshot",
    "LogStorage",
    "MemberChange",
    "MemoryLog",
    "Message",
    "PreVote",
    "PreVoteReply",
    "ProposalDropped",
    "QuorumSystem",
    "Raft",
    "RaftConfig",
    "RaftError",
    "RaftOptions",
    "RaftState",
    "ReadOnly",
    "ReadState",
    "Ready",
    "Role",
    "Snapshot",
    "SnapshotMetadata",
    "Status",
    "Transition",
    "Vote",
    "VoteReply",
    "has_ready",
]
