"""``Raft``: one member of a Raft group, driven by ``step``, ``tick`` and ``ready``.

It has no clock, socket, disk or random source of its own, and no method blocks. The package
docstring lists the caller's obligations.
"""

from collections.abc import Callable, Iterable, Sequence
from random import Random
from typing import Any, Final

from kube_actors.raft.config import RaftConfig
from kube_actors.raft.errors import LogCompacted, TransferRejected, UnknownMessage
from kube_actors.raft.handover import acknowledge, has_ready, take_ready
from kube_actors.raft.log import MemoryLog
from kube_actors.raft.messages import (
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
from kube_actors.raft.progress import REPLICATE
from kube_actors.raft.ready import LEADER, Ready, Role
from kube_actors.raft.rules import (
    ConfigChange,
    become_follower,
    departing,
    election,
    following,
    membership,
    proposals,
    reads,
    replication,
    settle_term,
    transfer,
)
from kube_actors.raft.state import RaftState
from kube_actors.raft.status import Status, describe

# Hot paths return plain ints, because wrapping them in Index or Term costs a call.
_NORMAL: Final = EntryType.NORMAL

_HANDLERS: Final[dict[type, Callable[[RaftState, Any], None]]] = {
    Append: following.on_append,
    AppendReply: replication.on_append_reply,
    Heartbeat: following.on_heartbeat,
    HeartbeatReply: replication.on_heartbeat_reply,
    Vote: election.on_vote,
    VoteReply: election.on_vote_reply,
    PreVote: election.on_pre_vote,
    PreVoteReply: election.on_pre_vote_reply,
    InstallSnapshot: following.on_install_snapshot,
    ReadIndex: reads.on_read_index,
    ReadIndexReply: reads.on_read_index_reply,
    TransferLeader: transfer.on_transfer_leader,
    TimeoutNow: election.on_timeout_now,
    Propose: proposals.on_propose,
}


class Raft:
    """One member of a Raft group. Not thread-safe; methods never block or invoke callbacks."""

    __slots__ = ("_ready_number", "_state")

    def __init__(
        self,
        config: RaftConfig,
        *,
        random: Random,
        members: Iterable[int] = (),
        hard_state: HardState | None = None,
        snapshot: Snapshot | None = None,
        entries: Sequence[Entry] = (),
    ) -> None:
        """Create a new member, or restart one from its durable state.

        Committed entries after the snapshot are delivered again, to be reapplied.

        Args:
            config: This member's ID and settings.
            random: Source of randomness, mainly for election timeouts.
            members: The group's initial voters; empty for a member that joins later. Ignored if
                ``snapshot`` is given.
            hard_state: The term, vote and commit index recovered from disk.
            snapshot: The latest snapshot recovered from disk.
            entries: The log entries recovered from disk.

        Raises:
            CorruptState: The recovered state is inconsistent.
            ValueError: The quorum system is impossible or unsafe with these voters.
        """
        current_state = stored_state = hard_state or HardState()
        if snapshot is None:
            snapshot = Snapshot(SnapshotMetadata(config=ConfigState(tuple(sorted(members)))))
        log = MemoryLog(snapshot, entries, current_state.commit)
        if log.last_term > current_state.term:
            # The member crashed between writing a Ready's entries and its hard state, so no
            # message that depends on the newer term was sent.
            current_state = HardState(log.last_term, 0, current_state.commit)
        self._state = RaftState(config, random, log, current_state, snapshot.metadata.config)
        if current_state is not stored_state:
            # The newer term is in the log only, which a snapshot may replace: persist it
            # before sending messages that depend on it.
            self._state.emitted_hard_state = stored_state
            self._state.durable_term = stored_state.term
            self._state.durable_vote = stored_state.vote
        self._ready_number = 0
        if log.entries:
            membership.follow_entries(self._state, log.entries)
        become_follower(self._state, current_state.term, 0)

    # -- input ---------------------------------------------------------------------------

    def step(self, message: Message) -> None:
        """Process a message from another member.

        Raises:
            UnknownMessage: No correct member can have sent the message. It is ignored, except that
                its term may have been adopted.
            SafetyViolation: A Raft invariant is broken; stop this member.
        """
        state = self._state
        handler = _HANDLERS.get(type(message))
        if handler is None or message.target != state.id or message.source == state.id:
            raise UnknownMessage(
                f"member {state.id} received an invalid or misaddressed message: {message!r}"
            )
        last_heard_ticks = state.heard
        source = message.source
        if source in last_heard_ticks or source in state.quorum.members:
            last_heard_ticks[source] = state.ticks
        if source not in state.quorum.members:
            departing.note_non_member(state, message)
        if message.term != state.term and not settle_term(state, message):
            return
        handler(state, message)

    def tick(self) -> None:
        """Advance the logical clock by one tick, which drives elections and heartbeats."""
        state = self._state
        state.ticks += 1
        if state.departing:
            departing.forget_departed(state)
        if state.role is LEADER:
            replication.tick_leader(state)
        else:
            election.tick_election(state)

    def propose(self, data: bytes) -> Index:
        """Propose appending one entry to the replicated log; ``propose_many`` has the details."""
        return proposals.propose(self._state, (data,), _NORMAL)  # type: ignore[return-value]

    def propose_many(self, data: Sequence[bytes]) -> Index:
        """Propose entries atomically: they are appended consecutively and in order, or not at all.

        Another leader may still overwrite them, until they appear in ``Ready.committed_entries``.

        Args:
            data: The payload of each entry.

        Returns:
            The index of the first entry, or 0 if the proposal was forwarded to the leader.

        Raises:
            ProposalDropped: The proposal cannot be accepted now; see its ``reason``.
            ValueError: ``data`` is empty.
        """
        if not data:
            raise ValueError("the proposal is empty: propose at least one entry")
        return proposals.propose(self._state, data, _NORMAL)  # type: ignore[return-value]

    def propose_change(self, change: ConfigChange) -> Index:
        """Propose a membership change, which each member adopts as soon as it is in its log.

        Returns:
            The index of the entry, or 0 if the proposal was forwarded to the leader.

        Raises:
            ProposalDropped: The change cannot be accepted now, for example because another one is
                uncommitted or the learner to promote lags behind.
            InvalidChange: The change is malformed or cannot be applied to the configuration.
        """
        data = (change.to_bytes(),)
        return Index(proposals.propose(self._state, data, EntryType.CONFIG))

    def read_index(self, context: bytes) -> None:
        """Request the index that must be applied before a linearizable read (ReadIndex).

        The result arrives as a ``ReadState`` in a later ``Ready``. None arrives if the leader
        changes or a message is lost: retry with a new context.

        Args:
            context: A unique ID of the request, echoed in the ``ReadState``.

        Raises:
            ReadDropped: No leader is known.
        """
        reads.read_index(self._state, context)

    def campaign(self) -> None:
        """Try to become the leader now, as if the election timeout had passed."""
        election.campaign(self._state)

    def transfer_leadership(self, target: int) -> None:
        """Transfer leadership to another voter once its log has caught up.

        A follower forwards the request to the leader, which gives up after an election timeout.

        Args:
            target: The ID of the new leader.

        Raises:
            TransferRejected: No leader is known, or this member is the leader and ``target`` is not
                another voter.
        """
        state = self._state
        if state.is_leader:
            transfer.transfer(state, target)
        elif state.leader:
            state.messages.append(TransferLeader(state.id, state.leader, state.term, target))
        else:
            raise TransferRejected(target, "no leader is known")

    def forget_leader(self) -> bool:
        """Forget the leader, so that this follower can vote for another member immediately.

        Call it when the leader is known to be down. The term does not change, and the leader's next
        message undoes the call.

        Returns:
            True if a leader was forgotten. Always False on a leader or candidate, and with lease
                reads, whose safety depends on followers remembering the leader.
        """
        return election.forget_leader(self._state)

    def send_commit_index(self, member: int = 0) -> None:
        """Send the leader's commit index to ``member`` (0: all members) without waiting.

        With ``broadcast_commits=False``, followers otherwise learn of a commit only from the next
        append or heartbeat.

        Does nothing unless this member is the leader and the recipient's commit index is behind.

        Args:
            member: The recipient's ID, or 0 for all members.
        """
        replication.send_commit_index(self._state, member)

    def step_down(self) -> None:
        """Give up leadership, for example because this member's disk has failed."""
        if self.is_leader:
            become_follower(self._state, self._state.term, 0)

    def report_unreachable(self, member: int) -> None:
        """Report that messages to ``member`` may be lost; the leader falls back to probing it."""
        progress = self._state.progress.get(member)
        if progress is not None and progress.state is REPLICATE:
            progress.become_probe()
            self._state.dirty = True

    def report_snapshot_progress(self, member: int) -> None:
        """Report that more of a snapshot has reached ``member``, which restarts its timeout."""
        progress = self._state.progress.get(member)
        if progress is not None and progress.snapshot_index:
            progress.snapshot_tick = self._state.ticks

    def report_snapshot_failed(self, member: int) -> None:
        """Report that a snapshot did not reach ``member``; the leader will try again."""
        progress = self._state.progress.get(member)
        if progress is not None and progress.snapshot_index:
            progress.abandon_snapshot()
            progress.paused = True  # until the next heartbeat is answered

    # -- output --------------------------------------------------------------------------

    def has_ready(self) -> bool:
        """Check whether ``ready()`` has any work to return."""
        return has_ready(self._state)

    def ready(self) -> Ready:
        """Return all pending work. Earlier Readys need not have been acknowledged yet."""
        self._ready_number += 1
        return take_ready(self._state, self._ready_number)

    def advance(self, ready: Ready) -> None:
        """Acknowledge that ``ready`` and all earlier Readys are durable, sent and applied."""
        acknowledge(self._state, ready.number)

    def compact(self, snapshot: Snapshot, *, keep_entries: int = 0) -> bool:
        """Compact the log: discard the entries that a snapshot covers.

        Args:
            snapshot: A snapshot that the caller has made durable.
            keep_entries: How many of the covered entries to keep for slightly lagging members.

        Returns:
            False, with nothing changed, if the log already has a newer snapshot.

        Raises:
            LogUnavailable: The snapshot's index has not been applied yet.
        """
        if not self._state.log.compact(snapshot, keep_entries):
            return False
        membership.forget_configs(self._state, snapshot.metadata.index)
        return True

    def snapshot_metadata(self) -> SnapshotMetadata:
        """Return the metadata for a snapshot of the state machine at ``applied_index``.

        Raises:
            LogCompacted: A snapshot from the leader is being installed, or this member joined later
                and has not applied a configuration yet. The initial members are not in the log, and
                a snapshot without the membership would be useless.
        """
        state = self._state
        index = state.log.applied
        term = state.log.term(index)
        config_state = membership.config_as_of(state, index)
        if not config_state.voters:
            raise LogCompacted(index, state.log.first_index)
        return SnapshotMetadata(index, term, config_state)

    def config_as_of(self, index: int) -> ConfigState:
        """Return the group's membership as of the applied log entry ``index``.

        Use it for the metadata of a snapshot that includes entries which the caller has applied but
        not yet acknowledged with ``advance``.

        Raises:
            LogCompacted: That configuration is no longer known.
        """
        return membership.config_as_of(self._state, index)

    # -- inspection ----------------------------------------------------------------------

    @property
    def id(self) -> MemberId:
        """This member's ID, which never changes."""
        return MemberId(self._state.id)

    @property
    def term(self) -> Term:
        """The current term, which may not be durable yet."""
        return self._state.term  # type: ignore[return-value]

    @property
    def vote(self) -> MemberId:
        """The member voted for in this term (0: none); the vote may not be durable yet."""
        return MemberId(self._state.vote)

    @property
    def role(self) -> Role:
        """Follower, pre-candidate, candidate or leader (paper, figure 4)."""
        return self._state.role

    @property
    def is_leader(self) -> bool:
        """True if this member is the leader of ``term``.

        A newer leader may exist without its knowledge, so use ``read_index`` for reads.
        """
        return self._state.role is LEADER

    @property
    def leader(self) -> MemberId:
        """The ID of the leader, or 0 if this member knows of none."""
        return self._state.leader  # type: ignore[return-value]

    @property
    def commit_index(self) -> Index:
        """The highest index known to be committed; nothing up to it is ever replaced."""
        return self._state.log.committed  # type: ignore[return-value]

    @property
    def applied_index(self) -> Index:
        """The highest applied index; it starts at the snapshot's and is moved by ``advance``."""
        return self._state.log.applied  # type: ignore[return-value]

    @property
    def first_index(self) -> Index:
        """The oldest index in the log: one after the last compacted, also in an empty log."""
        return Index(self._state.log.first_index)

    @property
    def last_index(self) -> Index:
        """The index of the last entry in the log, durable or not."""
        return Index(self._state.log.last_index)

    @property
    def persisted_index(self) -> Index:
        """The highest index that ``advance`` has acknowledged as on disk.

        It is 0 while a snapshot from the leader is being written.
        """
        return Index(self._state.log.persisted)

    @property
    def log(self) -> MemoryLog:
        """The Raft log, for reading only. ``LogStorage`` lists what callers may use."""
        return self._state.log

    @property
    def config_state(self) -> ConfigState:
        """The newest configuration in this member's log, committed or not (§6)."""
        return self._state.config_state

    @property
    def answering(self) -> tuple[int, ...]:
        """The IDs of this member and of the voters that it heard from in the last election timeout.

        Only a leader hears from all reachable voters; a follower usually hears only from its
        leader.
        """
        return tuple(self._state.answering())

    @property
    def has_quorum(self) -> bool:
        """True if the voters heard from within the last election timeout form a quorum."""
        return self._state.quorum.is_met(self._state.answering())

    def match_index(self, member: int) -> Index:
        """Return the last index that ``member`` acknowledged in this term; 0 on a non-leader."""
        progress = self._state.progress.get(member)
        return Index(0 if progress is None else progress.match_index)

    def status(self) -> Status:
        """Return this member's status, including the followers' progress if it is the leader."""
        return describe(self._state)
