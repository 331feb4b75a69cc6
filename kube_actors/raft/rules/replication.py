"""Log replication and commitment at the leader (paper §5.3, §5.4.2, §7; thesis §10.2).

Appends are built when the caller asks for a ``Ready``, so proposals that arrived in between are
batched. The leader writes to its disk in parallel with the followers, and its own copy counts
toward the quorum once the caller acknowledges the write.
"""

from kube_actors.raft.config import ReadOnly
from kube_actors.raft.errors import SafetyViolation
from kube_actors.raft.messages import (
    Append,
    AppendReply,
    Entry,
    Heartbeat,
    HeartbeatReply,
    InstallSnapshot,
    TimeoutNow,
)
from kube_actors.raft.progress import PROBE, REPLICATE, SNAPSHOT, Progress
from kube_actors.raft.rules.reads import answered_round, begin_round, number_round
from kube_actors.raft.rules.roles import become_follower
from kube_actors.raft.state import RaftState

Slices = dict[int, tuple[tuple[Entry, ...], int]]


def tick_leader(state: RaftState) -> None:
    """Run a leader's tick: check the quorum, time out transfers and snapshots, send heartbeats."""
    config = state.config
    if config.check_quorum and not state.quorum.is_met(state.answering()):
        become_follower(state, state.term, 0)
        return
    if state.transferee:
        state.election_elapsed += 1
        if state.election_elapsed >= config.election_ticks:
            state.transferee = 0
    for progress in state.progress.values():
        if progress.state is SNAPSHOT:
            waited_ticks = state.ticks - progress.snapshot_tick
            if waited_ticks >= config.snapshot_wait_ticks:
                progress.abandon_snapshot()
                state.dirty = True
    state.heartbeat_elapsed += 1
    if state.heartbeat_elapsed >= config.heartbeat_ticks:
        if state.reads.waiting and state.committed_in_term:
            begin_round(state)
        elif config.read_only is ReadOnly.LEASE:
            number_round(state)
        broadcast_heartbeat(state)


def broadcast_heartbeat(state: RaftState) -> None:
    """Send a heartbeat to every other member, with the newest ReadIndex round number."""
    state.heartbeat_elapsed = 0
    own_id = state.id
    term = state.term
    committed = state.log.committed
    read_round = state.reads.round
    piggybacks_commit = not state.config.broadcast_commits
    for member, progress in state.progress.items():
        if member != own_id:
            # Cap at the match index: the follower may not have later entries yet.
            commit = min(progress.match_index, committed)
            state.messages.append(Heartbeat(own_id, member, term, commit, read_round))
            if piggybacks_commit and commit > progress.sent_commit:
                progress.sent_commit = commit


def flush(state: RaftState) -> None:
    """Queue all pending appends that flow control allows."""
    slices: Slices = {}
    log = state.log
    own_id = state.id
    committed = log.committed
    last_index = log.last_index
    piggybacks_commit = not state.config.broadcast_commits
    for member, progress in state.progress.items():
        if member == own_id:
            continue
        sent_commit = progress.sent_commit
        if (
            progress.next_index > last_index
            and not progress.must_send
            and (
                sent_commit >= committed
                or sent_commit >= last_index
                or (piggybacks_commit and not progress.send_commit_index)
            )
        ):
            continue  # ``_send_append`` would have nothing to send.
        while _send_append(state, member, progress, slices):
            pass


def _send_append(state: RaftState, member: int, progress: Progress, slices: Slices) -> bool:
    """Send one append if one is due; return True if another may follow immediately."""
    log = state.log
    previous_index = progress.next_index - 1
    last_index = log.last_index
    committed = log.committed
    commit_is_due = (
        progress.sent_commit < committed
        and progress.sent_commit < previous_index
        and (progress.send_commit_index or state.config.broadcast_commits)
    )
    if not commit_is_due and previous_index >= last_index and not progress.must_send:
        return False
    paused = progress.is_paused
    if paused and not (progress.must_send and progress.state is REPLICATE):
        return False
    if previous_index < log.offset:
        _send_snapshot(state, member, progress)
        return False
    entries: tuple[Entry, ...] = ()
    size = 0
    if previous_index < last_index and not paused:
        if previous_index in slices:
            entries, size = slices[previous_index]
        else:
            entries, size = log.slice(previous_index + 1, state.config.message_bytes_max)
            slices[previous_index] = (entries, size)
    last_sent_index = previous_index + len(entries)
    state.messages.append(
        Append(
            state.id,
            member,
            state.term,
            previous_index,
            log.term(previous_index),
            entries,
            committed,
        )
    )
    progress.must_send = progress.send_commit_index = False
    progress.sent_commit = committed if committed < last_sent_index else last_sent_index
    if progress.state is PROBE:
        progress.paused = True
        return False
    if entries:
        progress.sent(last_sent_index, size)
    return last_sent_index < last_index and not paused


def send_commit_index(state: RaftState, member: int) -> None:
    """Schedule sending the commit index to ``member`` (0: all members) if it is behind."""
    committed = state.log.committed
    for peer, progress in state.progress.items():
        if member in (0, peer) and peer != state.id and progress.sent_commit < committed:
            progress.send_commit_index = True
            state.dirty = True


def _send_snapshot(state: RaftState, member: int, progress: Progress) -> None:
    if not state.heard_lately(member):
        return  # Snapshots are large: wait until the member replies to a heartbeat.
    snapshot = state.log.snapshot
    state.messages.append(InstallSnapshot(state.id, member, state.term, snapshot))
    progress.become_snapshot(snapshot.metadata.index, state.ticks)


def maybe_commit(state: RaftState) -> None:
    """Commit the highest entry stored on a quorum, if it is of this term (§5.4.2, figure 8)."""
    log = state.log
    index = state.quorum.committed_index(state.progress)
    if index > log.committed and log.term(index) == state.term:
        log.committed = index
        state.committed_in_term = True
        state.dirty = True


def own_log_became_durable(state: RaftState) -> None:
    """Advance the leader's own match index to its persisted index, and commit if possible."""
    progress = state.progress.get(state.id)
    if progress is not None and progress.acknowledge(state.log.persisted):
        maybe_commit(state)


def on_append_reply(state: RaftState, message: AppendReply) -> None:
    """Update a follower's progress and advance the commit index (paper §5.3, §5.4.2).

    On success the match index grows and replication continues. The target of a leadership transfer
    is sent TimeoutNow once it has caught up. On a rejection that is not stale, the leader probes
    for the last matching entry: from the match index if it was pipelining, and from the reply's
    hint if it was already probing. Replies from untracked members are ignored. Nothing has to be
    persisted, as the commit index is volatile (figure 2). Raises SafetyViolation if the follower
    acknowledges an index beyond the leader's log.
    """
    progress = state.progress.get(message.source)
    if progress is None:
        return
    log = state.log
    if message.rejected:
        agreeing_index = message.hint_index
        if message.hint_term:
            agreeing_index, _ = log.last_agreeing(message.hint_index, message.hint_term)
        if progress.refuse(message.index, agreeing_index):
            state.dirty = True
        return
    index = message.index
    if index > log.last_index:
        raise SafetyViolation(
            f"member {message.source} acknowledged entry {index}, but the leader's log ends at "
            f"{log.last_index}"
        )
    match_advanced = progress.acknowledge(index)
    if progress.state is PROBE:
        # Index 0 is also the reply to an append of an older term, which proves no match.
        if index == progress.match_index and (index or progress.next_index == 1):
            progress.become_replicate()
    elif progress.state is SNAPSHOT and progress.match_index >= log.offset:
        progress.become_replicate()
    if match_advanced and index > log.committed:
        maybe_commit(state)
    if progress.next_index <= log.last_index or (
        progress.sent_commit < log.committed
        and (state.config.broadcast_commits or progress.send_commit_index)
    ):
        state.dirty = True
    if state.transferee == message.source:
        hand_over(state)


def on_heartbeat_reply(state: RaftState, message: HeartbeatReply) -> None:
    """Handle a heartbeat reply: unpause the follower, extend the lease, and count it for reads.

    The reply carries no log position (paper §5.2; thesis 6.4, 6.4.1). So if the follower is behind
    or being probed, an append is scheduled to find out whether earlier ones were lost.
    """
    progress = state.progress.get(message.source)
    if progress is None:
        return
    progress.paused = False
    if progress.match_index < state.log.last_index or progress.state is PROBE:
        # Earlier appends may have been lost; the reply to a new one will show that.
        progress.must_send = True
        state.dirty = True
    if state.lease.sent:
        state.lease.answered(message.source, message.round)
    if state.reads.rounds:
        answered_round(state, message.source, message.round)


def hand_over(state: RaftState) -> None:
    """Send TimeoutNow to the target of a leadership transfer if its log has caught up.

    See thesis 3.10.
    """
    progress = state.progress.get(state.transferee)
    if progress is not None and progress.match_index == state.log.last_index:
        state.messages.append(TimeoutNow(state.id, state.transferee, state.term))
