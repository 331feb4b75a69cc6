"""Mutants of joint consensus: they ignore the outgoing voters, or use the wrong configuration."""

from typing import Any

from kube_actors.raft import EntryType, Quorum, RaftState
from kube_actors.selftest.mutant import Patch, inside
from kube_actors.selftest.raft.mutants.scenarios import mutant

following = inside("kube_actors.raft.rules.following")
membership = inside("kube_actors.raft.rules.membership")
reads = inside("kube_actors.raft.rules.reads")


@mutant("check-quorum ignores outgoing voters", "paper §6; thesis 6.2", "raft-joint", 60)
def check_quorum_ignores_outgoing_voters(patch: Patch) -> None:
    """Check-quorum counts the outgoing voters as active, even if they do not respond."""
    answering = RaftState.answering

    def active_or_outgoing(self: RaftState) -> list[int]:
        outgoing_only = {*self.quorum.outgoing} - {*self.quorum.voters}
        return sorted({*answering(self), *outgoing_only})

    patch.setattr(RaftState, "answering", active_or_outgoing)


@mutant("ReadIndex ignores outgoing voters", "paper §6; thesis 6.4", "raft-joint", 120)
def read_index_ignores_outgoing_voters(patch: Patch) -> None:
    """A read is confirmed by the incoming voters alone."""

    def finish_rounds(raft: Any) -> None:
        rounds, incoming = raft.reads.rounds, Quorum(raft.quorum.voters)
        while rounds and incoming.is_met(rounds[0].answered):
            confirmed_round = rounds.pop(0)
            reads._release_reads(raft, confirmed_round.requests, confirmed_round.index)
        if raft.reads.waiting:
            raft.dirty = True

    patch.setattr(reads, "_finish_rounds", finish_rounds)


@mutant("leases ignore outgoing voters", "paper §6; thesis 6.4.1", "raft-joint", 200)
def lease_ignores_outgoing_voters(patch: Patch) -> None:
    """A lease is granted by the incoming voters alone."""

    def leads_by_lease(raft: Any) -> bool:
        holders = raft.lease.holders(raft.ticks, raft.config)
        return bool(holders) and Quorum(raft.quorum.voters).is_met([raft.id, *holders])

    patch.setattr(reads, "leads_by_lease", leads_by_lease)


@mutant("elections ignore outgoing voters", "paper §6", "raft-joint", 60)
def election_ignores_outgoing_voters(patch: Patch) -> None:
    """The incoming voters alone elect a leader."""
    vote_result = Quorum.vote_result

    def vote_result_incoming(self: Quorum, votes: Any) -> Any:
        return vote_result(Quorum(self.voters), votes)

    patch.setattr(Quorum, "vote_result", vote_result_incoming)


@mutant("commits ignore outgoing voters", "paper §6", "raft-joint", 60)
def commit_ignores_outgoing_voters(patch: Patch) -> None:
    """The incoming voters alone commit an entry."""
    committed_index = Quorum.committed_index

    def committed_incoming(self: Quorum, progress: Any) -> int:
        return committed_index(Quorum(self.voters), progress)

    patch.setattr(Quorum, "committed_index", committed_incoming)


@mutant("snapshots a later configuration", "paper §7", "raft-membership", 60)
def snapshots_latest_config(patch: Patch) -> None:
    """A snapshot names the newest configuration in the log, though its index lies before it."""
    patch.setattr(membership, "config_as_of", lambda raft, index: raft.configs[-1][1])


@mutant(
    "keeps a truncated configuration",
    "paper §6: the latest configuration in its log",
    "raft-membership",
    300,
)
def keeps_truncated_config(patch: Patch) -> None:
    """A configuration whose entry was replaced by others stays in force."""
    follow_entries = membership.follow_entries

    def follow_only_newer(raft: Any, entries: Any) -> None:
        if any(entry.type is not EntryType.NORMAL for entry in entries):
            follow_entries(raft, entries)

    patch.setattr(following, "follow_entries", follow_only_newer)
