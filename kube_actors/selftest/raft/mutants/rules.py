"""Mutants of votes, terms, logs and membership."""

from typing import Any

from attrs import evolve

from kube_actors.raft import (
    Append,
    ConfigChange,
    ConfigState,
    Heartbeat,
    HeartbeatReply,
    MemoryLog,
    Quorum,
    RaftState,
    Role,
    TimeoutNow,
    Vote,
    VoteResult,
)
from kube_actors.selftest.mutant import Patch, inside
from kube_actors.selftest.raft.mutants.scenarios import mutant

election = inside("kube_actors.raft.rules.election")
following = inside("kube_actors.raft.rules.following")
membership = inside("kube_actors.raft.rules.membership")
proposals = inside("kube_actors.raft.rules.proposals")
quorum = inside("kube_actors.raft.quorum")
raft_module = inside("kube_actors.raft.raft")
reads = inside("kube_actors.raft.rules.reads")
replication = inside("kube_actors.raft.rules.replication")

_WHY_TAIL_COMMIT_IS_HARMLESS = (
    "with this leader, an append never stops short of where two logs part. It probes from its "
    "newest entry down to exactly the last one on which both agree, never below it, and each "
    "append before the first that is accepted carries the entry behind that place, so a follower "
    "that accepts has cut off what it held of its own. Another leader might send less, so the "
    "rule stands"
)


@mutant("commits older terms by count", "paper §5.4.2, figure 8", "raft-elections", 120)
def commits_old_terms(patch: Patch) -> None:
    """A leader commits entries of older terms by counting copies."""

    def maybe_commit(raft: RaftState) -> None:
        index = raft.quorum.committed_index(raft.progress)
        if index > raft.log.committed:
            raft.log.committed = index
            raft.committed_in_term = True
            raft.dirty = True

    patch.setattr(replication, "maybe_commit", maybe_commit)


@mutant("commits without a majority", "paper §5.3", "raft-5", 60)
def commits_without_majority(patch: Patch) -> None:
    """An entry is committed on one member fewer than a majority."""

    def majority_index(voters: tuple[int, ...], progress: Any) -> int:
        """Return an index that too few voters may have stored to form a majority."""
        matches = sorted(
            progress[voter].match_index if voter in progress else 0 for voter in voters
        )
        if not matches:
            return int(quorum.NO_LIMIT)
        position = len(matches) // 2
        if len(matches) > 2:
            position += 1
        return int(matches[position])

    patch.setattr(quorum, "majority_index", majority_index)


@mutant("wins with half of the votes", "paper §5.2", "raft-5", 60)
def wins_with_half(patch: Patch) -> None:
    """Half of the votes elect."""

    def majority_vote(voters: tuple[int, ...], votes: Any) -> VoteResult:
        granted = sum(votes.get(voter, False) for voter in voters)
        won = granted >= max(len(voters) // 2, 0)
        return VoteResult.WON if won else VoteResult.PENDING

    patch.setattr(quorum, "_majority_vote", majority_vote)


@mutant("truncates on an old append", "paper, figure 2: AppendEntries, step 3", "raft-5", 60)
def truncates_on_an_old_append(patch: Patch) -> None:
    """A delayed append truncates the entries after it, even if none conflicts."""
    patch.setattr(MemoryLog, "new_entries", lambda self, entries: entries)


@mutant("votes for any log", "paper §5.4.1", "raft-elections", 120)
def votes_for_any_log(patch: Patch) -> None:
    """A vote is given to a candidate whose log is behind."""
    patch.setattr(MemoryLog, "is_up_to_date", lambda self, index, term: True)


@mutant("votes twice in a term", "paper §5.2", "raft-elections", 120)
def votes_twice(patch: Patch) -> None:
    """A voter that knows no leader votes again in the same term."""
    on_vote = election.on_vote

    def on_vote_forgetful(raft: RaftState, message: Any) -> None:
        if not raft.leader and raft.vote != raft.id:
            raft.vote = 0
        on_vote(raft, message)

    patch.setitem(raft_module, "_HANDLERS", Vote, on_vote_forgetful)


@mutant("counts its own unsynced entries", "thesis 10.2.1", "raft-5", 60)
def counts_own_unsynced_entries(patch: Patch) -> None:
    """A leader counts its own copy before it is on disk."""
    flush = replication.flush

    def flush_and_count(raft: RaftState) -> None:
        flush(raft)
        if raft.id in raft.progress:
            raft.progress[raft.id].match_index = raft.log.last_index
            replication.maybe_commit(raft)

    patch.setattr(replication, "flush", flush_and_count)


@mutant("heartbeats commit too much", "paper, figure 2: AppendEntries, step 5", "raft-5", 60)
def heartbeats_commit_too_much(patch: Patch) -> None:
    """A heartbeat carries the full commit index, even to a follower that lacks the entries."""

    def commit_to(raft_log: MemoryLog, index: int) -> None:
        raft_log.committed = max(raft_log.committed, min(index, raft_log.last_index))

    def broadcast(raft: RaftState) -> None:
        raft.heartbeat_elapsed = 0
        for member in raft.other_voters():
            raft.messages.append(
                Heartbeat(raft.id, member, raft.term, raft.log.committed, raft.reads.round)
            )

    patch.setattr(following, "commit_to", commit_to)
    patch.setattr(replication, "broadcast_heartbeat", broadcast)


@mutant("appends without a match", "paper §5.3", "raft-5", 60)
def appends_without_a_match(patch: Patch) -> None:
    """An append is accepted whatever entry comes before it."""
    patch.setattr(
        MemoryLog, "matches", lambda self, index, term: self.offset <= index <= self.last_index
    )


@mutant("never retries an append", "paper §5.3", "raft-5", 60)
def never_retries(patch: Patch) -> None:
    """Heartbeat replies do not reveal a lost append, so a follower never catches up."""

    def on_heartbeat_reply(raft: RaftState, message: Any) -> None:
        reads.answered_round(raft, message.source, message.round)

    patch.setitem(raft_module, "_HANDLERS", HeartbeatReply, on_heartbeat_reply)


@mutant("stops campaigning before its removal commits", "thesis 4.2.2", "dropping", 60)
def removed_member_never_campaigns(patch: Patch) -> None:
    """A member stops campaigning before its removal is committed (thesis 4.2.2)."""
    patch.setattr(
        election, "may_campaign", lambda raft: raft.is_voter and raft.log.pending_snapshot is None
    )


@mutant("skips joint consensus", "paper §6, figure 10", "churn", 720)
def skips_joint_consensus(patch: Patch) -> None:
    """Several voters change without joint consensus: two majorities that do not overlap."""
    changed = membership.changed

    def skip_joint_config(config: ConfigState, change: ConfigChange) -> Any:
        return evolve(changed(config, change), voters_outgoing=(), auto_leave=False)

    patch.setattr(membership, "changed", skip_joint_config)


@mutant("counts learners", "thesis 4.2.1", "raft-membership", 120)
def counts_learners(patch: Patch) -> None:
    """A learner is counted as a voter."""

    def of(cls: type[Quorum], config: ConfigState) -> Quorum:
        return cls((*config.voters, *config.learners), config.voters_outgoing)

    patch.setattr(Quorum, "of", classmethod(of))


@mutant("uses a fixed election timeout", "paper §5.2", "same-timeouts", 60)
def uses_fixed_election_timeout(patch: Patch) -> None:
    """Election timeouts are not randomized, so split votes repeat forever."""

    def draw_timeout(raft: RaftState) -> None:
        raft.election_elapsed = 0
        raft.timeout_ticks = raft.config.election_ticks

    patch.setattr(RaftState, "draw_timeout", draw_timeout)


@mutant("takes appends of an older term", "paper §5.1", "raft-elections", 120)
def accepts_stale_term_appends(patch: Patch) -> None:
    """A follower accepts appends of an older term."""
    original = raft_module.settle_term

    def settle_term(raft: RaftState, message: Any) -> Any:
        return original(raft, message) or isinstance(message, Append)

    patch.setattr(raft_module, "settle_term", settle_term)


@mutant(
    "votes before the fsync",
    "paper, figure 2: updated on stable storage before responding",
    "raft-5",
    60,
)
def votes_before_fsync(patch: Patch) -> None:
    """A vote leaves before it is on disk."""
    on_vote = election.on_vote

    def on_vote_at_once(raft: RaftState, message: Any) -> None:
        on_vote(raft, message)
        raft.messages.append(raft.after_persist.pop())

    patch.setitem(raft_module, "_HANDLERS", Vote, on_vote_at_once)


@mutant("commits past the last new entry", "paper, figure 2: AppendEntries, step 5", "raft-5", 60)
def commits_past_last_new_entry(patch: Patch) -> None:
    """A follower adopts the leader's commit index, even beyond the append's last entry."""
    _commits_too_far(patch, capped=False)


@mutant(
    "commits its own tail",
    "paper, figure 2: AppendEntries, step 5",
    "raft-elections",
    100,
    harmless=_WHY_TAIL_COMMIT_IS_HARMLESS,
)
def commits_its_own_tail(patch: Patch) -> None:
    """A follower commits beyond the append's last entry, up to the end of its own log."""
    _commits_too_far(patch, capped=True)


def _commits_too_far(patch: Patch, *, capped: bool) -> None:
    """Make a follower that accepts an append adopt the leader's commit index.

    With ``capped``, the index is limited to the end of the follower's log.
    """
    on_append = following.on_append

    def on_append_too_far(raft: RaftState, message: Any) -> None:
        on_append(raft, message)
        reply: Any = raft.after_persist[-1]
        if message.commit > raft.log.committed and not reply.rejected:
            index = min(message.commit, raft.log.last_index) if capped else message.commit
            following.commit_to(raft.log, index)

    patch.setitem(raft_module, "_HANDLERS", Append, on_append_too_far)


@mutant(
    "changes voters before its first commit", "Ongaro, raft-dev, July 2015", "raft-crossing", 300
)
def changes_before_its_first_commit(patch: Patch) -> None:
    """A leader changes who votes before it has committed anything in its own term."""
    config_entry_data = membership.config_entry_data

    def skip_commit_check(raft: RaftState, data: bytes) -> Any:
        committed_in_term = raft.committed_in_term
        raft.committed_in_term = True
        try:
            return config_entry_data(raft, data)
        finally:
            raft.committed_in_term = committed_in_term

    patch.setattr(proposals, "config_entry_data", skip_commit_check)


@mutant("never aborts a leadership transfer", "thesis 3.10", "dead-heir", 60)
def never_aborts_transfer(patch: Patch) -> None:
    """A leader that waits for its successor waits for ever, and takes no proposals."""
    tick_leader = replication.tick_leader

    def tick_without_timeout(raft: RaftState) -> None:
        raft.election_elapsed = -1
        tick_leader(raft)

    patch.setattr(replication, "tick_leader", tick_without_timeout)


@mutant("forgets its vote with its leader", "paper §5.2", "raft-3", 60)
def forgets_its_vote_with_its_leader(patch: Patch) -> None:
    """A member that forgets its leader also forgets its vote of that term."""
    forget_leader = election.forget_leader

    def forget_leader_and_vote(raft: RaftState) -> Any:
        forgot = forget_leader(raft)
        if forgot:
            raft.vote = 0
        return forgot

    patch.setattr(election, "forget_leader", forget_leader_and_vote)


@mutant("obeys a stale TimeoutNow", "thesis 3.10; paper §5.1", "late-handover", 60)
def obeys_stale_timeout_now(patch: Patch) -> None:
    """A member obeys a TimeoutNow from a deposed leader."""
    original = raft_module.settle_term

    def settle_term(raft: RaftState, message: Any) -> Any:
        return original(raft, message) or isinstance(message, TimeoutNow)

    def on_timeout_now(raft: RaftState, message: Any) -> None:
        if raft.role is Role.FOLLOWER:
            election.campaign(raft, force=True)

    patch.setattr(raft_module, "settle_term", settle_term)
    patch.setitem(raft_module, "_HANDLERS", TimeoutNow, on_timeout_now)


@mutant("marks overwritten entries as durable", "thesis 10.2.1", "overwritten", 60)
def acknowledges_overwritten_entries(patch: Patch) -> None:
    """A completed write marks as durable the entries that have since replaced its own."""
    truncate = MemoryLog._truncate

    def truncate_ignoring_writes(self: MemoryLog, last_index: int) -> None:
        last_indexes = [write.last_index for write in self.in_flight]
        truncate(self, last_index)
        for write, index in zip(self.in_flight, last_indexes, strict=True):
            write.last_index = index

    patch.setattr(MemoryLog, "_truncate", truncate_ignoring_writes)
