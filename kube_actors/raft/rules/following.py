"""Follower handling of AppendEntries, heartbeats and snapshots (paper §5.3, §7).

Invariant: entries are replaced only where they conflict, never because an old append arrived late,
and committed entries are never replaced. Entries are acknowledged only once durable.
"""

from typing import Final

from kube_actors.raft.errors import InvalidChange, SafetyViolation, UnknownMessage
from kube_actors.raft.log import MemoryLog
from kube_actors.raft.messages import (
    Append,
    AppendReply,
    EntryType,
    Heartbeat,
    HeartbeatReply,
    InstallSnapshot,
)
from kube_actors.raft.quorum import quorum_of
from kube_actors.raft.ready import FOLLOWER, LEADER
from kube_actors.raft.rules.membership import decode_config, follow_entries
from kube_actors.raft.rules.roles import become_follower
from kube_actors.raft.state import RaftState

NORMAL: Final = EntryType.NORMAL


def follow(state: RaftState, leader: int) -> None:
    """Accept ``leader`` as this term's leader. Raises SafetyViolation if there is another."""
    if state.role is not FOLLOWER or state.leader != leader:
        if state.role is LEADER or state.leader not in (0, leader):
            raise SafetyViolation(
                f"members {state.leader} and {leader} are both leaders of term {state.term}, as "
                f"seen by member {state.id}"
            )
        if state.role is FOLLOWER:
            state.leader = leader
        else:
            become_follower(state, state.term, leader)
    state.election_elapsed = 0
    state.lease.promise_tick = state.ticks


def on_append(state: RaftState, message: Append) -> None:
    """Append the leader's entries if the logs match (AppendEntries; paper §5.3).

    A conflicting entry and all after it are replaced. Matching entries are kept, so a delayed
    append truncates nothing. An append that starts below the commit index stores nothing, and the
    reply reports a match up to the commit index. The commit index advances to the leader's, but not
    past the last entry of this append. A new configuration takes effect immediately (§6).

    The reply goes into ``after_persist``, because it confirms that the entries are on disk. A
    rejection includes a hint where the logs may match, so that the leader can skip a whole term.
    Without ``acknowledge_commits``, an append that only advances the commit index gets no reply.

    Raises UnknownMessage, storing nothing, if the entries are not consecutive, their terms decrease
    or exceed the leader's, or a configuration is invalid. Raises SafetyViolation if the term has
    another leader.
    """
    if message.entries:
        _check_entries(message)
    follow(state, message.source)
    log = state.log
    previous_index = message.previous_index
    committed = log.committed
    if previous_index < committed:
        reply = AppendReply(state.id, message.source, state.term, committed)
    elif log.matches(previous_index, message.previous_term):
        index = previous_index
        entries = message.entries
        if entries:
            index = entries[-1].index
            new_entries = log.new_entries(entries)
            if new_entries:
                log.append(new_entries)
                follow_entries(state, new_entries)
        if message.commit > committed:
            commit_to(log, min(message.commit, index))
            only_advances_commit = not entries and previous_index != committed
            if only_advances_commit and not state.config.acknowledge_commits:
                return
        reply = AppendReply(state.id, message.source, state.term, index)
    else:
        hint_index, hint_term = log.last_agreeing(
            min(previous_index, log.last_index), message.previous_term
        )
        reply = AppendReply(
            state.id, message.source, state.term, previous_index, True, hint_index, hint_term
        )
    state.after_persist.append(reply)


def _check_entries(message: Append) -> None:
    """Validate an append's entries before they are stored. Raises UnknownMessage."""
    index, term = message.previous_index, message.previous_term
    for entry in message.entries:
        index += 1
        if entry.index != index or entry.term < term:
            raise UnknownMessage(
                f"entry {entry.index} of term {entry.term} where entry {index} of term {term} or "
                f"later was expected, in an append from member {message.source}"
            )
        term = entry.term
        if entry.type is not NORMAL:
            _check_config(entry.data, message.source)
    if term > message.term:
        raise UnknownMessage(f"an entry of term {term} from the leader of term {message.term}")


def _check_config(data: bytes, source: int) -> None:
    try:
        config, _ = decode_config(data)
    except InvalidChange as error:
        raise UnknownMessage(f"in an append from member {source}: {error}") from error
    if not config.voters:
        raise UnknownMessage(f"in an append from member {source}: a configuration without voters")


def on_heartbeat(state: RaftState, message: Heartbeat) -> None:
    """Reset the election timer and advance to the leader's commit index (paper §5.2).

    The leader never sends a commit index above what this member acknowledged. The reply echoes the
    read round (thesis 6.4) and confirms only the term, so it is sent immediately if the term is
    durable, and otherwise goes into ``after_persist``. Raises SafetyViolation if the term has
    another leader, or if the commit index is beyond this log (an acknowledged entry was lost).
    """
    follow(state, message.source)
    commit_to(state.log, message.commit)
    # The reply confirms only the term, so it need not wait for entries to be written.
    outbox = state.messages if state.durable_term == state.term else state.after_persist
    outbox.append(HeartbeatReply(state.id, message.source, state.term, message.round))


def on_install_snapshot(state: RaftState, message: InstallSnapshot) -> None:
    """Replace the log with the leader's snapshot, if it is needed (paper §7, figure 13).

    A snapshot at or below the commit index is ignored. If the log holds the snapshot's last entry,
    only the commit index advances. Otherwise the snapshot replaces the log and the configuration,
    and goes into the next ``Ready``. The reply carries the commit index and goes into
    ``after_persist``, because the snapshot must be durable first. Raises UnknownMessage if the
    snapshot has no voters or a term above the leader's, and SafetyViolation if the term has another
    leader.
    """
    metadata = message.snapshot.metadata
    if metadata.term > message.term or (metadata.index > 0 and not metadata.config.voters):
        raise UnknownMessage(f"member {message.source} sent an invalid snapshot: {metadata}")
    follow(state, message.source)
    log = state.log
    if metadata.index > log.committed:
        if log.matches(metadata.index, metadata.term):
            commit_to(log, metadata.index)
        else:
            log.restore(message.snapshot)
            state.configs = [(metadata.index, metadata.config)]
            state.config_state = metadata.config
            state.quorum = quorum_of(metadata.config, state.config.quorum)
    state.after_persist.append(AppendReply(state.id, message.source, state.term, log.committed))


def commit_to(log: MemoryLog, index: int) -> None:
    """Advance the commit index to ``index``; it never decreases.

    Raises SafetyViolation if ``index`` is beyond the log: an acknowledged entry was lost.
    """
    if index <= log.committed:
        return
    if index > log.last_index:
        raise SafetyViolation(
            f"the leader committed {index} but this log ends at {log.last_index}: "
            "was a durable entry lost?"
        )
    log.committed = index
