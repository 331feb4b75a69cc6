"""Batches local and forwarded requests into Raft proposals, or forwards them to the leader.

On the leader, requests that arrive while the disk is busy are combined into one entry (group
commit). Requests that were sent but not committed are resent to the current leader; their sequence
numbers ensure that each applies only once.
"""

from kube_actors.raft import ProposalDropped, ReadDropped
from kube_actors.store.group import AddressBook, Peers, Replica
from kube_actors.store.member.apply_loop import Applier
from kube_actors.store.member.forwarding import Forward, Forwarded
from kube_actors.store.member.proposals import Proposals
from kube_actors.store.member.reads import Reads
from kube_actors.store.member.retention import Retention
from kube_actors.store.member.writer import Writer
from kube_actors.store.messages import Batch, Command, Compact, encode_batch


class Proposer:
    """Submits queued writes and ReadIndex requests to Raft. A follower forwards its writes."""

    def __init__(
        self,
        replica: Replica,
        peers: Peers,
        addresses: AddressBook,
        proposals: Proposals,
        reads: Reads,
        applier: Applier,
        writer: Writer,
    ) -> None:
        self._replica = replica
        self._peers = peers
        self._addresses = addresses
        self._proposals = proposals
        self._reads = reads
        self._applier = applier
        self._writer = writer
        self._forwarded = Forwarded(replica.config.pending_max * 4, self._has_applied)
        self._retention = Retention(replica.config)

    def _has_applied(self, member: int, incarnation: int, sequence: int) -> bool:
        sessions = self._replica.applied.state.sessions
        return sessions.has_applied(member, incarnation, sequence)

    def accept(self, forward: Forward) -> None:
        """Queue commands forwarded by a follower. Ignored unless this member is the leader."""
        if self._replica.raft.is_leader:
            self._forwarded.accept(forward.commands)

    def forget_forwarded(self) -> None:
        """Drop the forwarded commands after a leader change; their senders will resend them."""
        self._forwarded.clear()

    def submit(self) -> None:
        """Submit queued requests to Raft or to the leader. Does nothing without a leader."""
        if not (self._proposals.queued or self._forwarded.commands or self._reads.needs_read_index):
            return
        leader = self._replica.raft.leader
        if not leader:
            return
        if self._reads.needs_read_index:
            self._request_read_index()
        if leader != self._replica.number:
            self._forward_to_leader(leader)
            return
        # Requests that arrive while the disk is busy wait, and are proposed as one batch.
        while (self._proposals.queued or self._forwarded.commands) and self._writer.is_free:
            if not self._propose():
                return

    def _request_read_index(self) -> None:
        context = self._reads.begin(self._peers.ticks)
        try:
            self._replica.raft.read_index(context)
        except ReadDropped:
            self._reads.abandon(context)

    def _forward_to_leader(self, leader: int) -> None:
        replica = self._replica
        config = self._replica.config
        while self._proposals.queued:
            commands = self._proposals.next_batch(
                config.batch_requests_max, config.batch_bytes_max, self._peers.ticks
            )
            replica.actor.tell(self._addresses.address(leader), Forward(commands))

    def _propose(self) -> bool:
        """Propose one entry. Return False if nothing is queued or Raft drops the proposal."""
        raft = self._replica.raft
        commands = self._next_batch()
        if not commands:
            return False
        batch = Batch(tuple(commands))
        try:
            index = raft.propose(encode_batch(batch))
        except ProposalDropped:
            self._forwarded.commands[:0] = commands
            return False
        self._applier.proposed(index, raft.term, batch)
        self._writer.proposed = len(commands)
        return True

    def _next_batch(self) -> list[Command]:
        """Dequeue the commands of one entry: forwarded ones first, then this member's own.

        The two share the limit on requests, but the byte limit applies to each separately.
        """
        config = self._replica.config
        commands = self._forwarded.next_batch(config.batch_requests_max, config.batch_bytes_max)
        capacity = config.batch_requests_max - len(commands)
        if capacity:
            commands += self._proposals.next_batch(
                capacity, config.batch_bytes_max, self._peers.ticks
            )
        return commands

    def tick(self) -> None:
        """As leader, expire leases and auto-compact; as follower, resend overdue proposals."""
        replica = self._replica
        now = self._peers.ticks
        compact_revision = self._retention.due(replica.applied.state.keyspace, now)
        if replica.raft.is_leader:
            self._run_leader_duties(compact_revision)
        else:
            self._proposals.resend(now - replica.config.election_ticks)

    def _run_leader_duties(self, compact_revision: int) -> None:
        """Run the leader's duties: expire leases and auto-compact history."""
        replica = self._replica
        now = self._peers.ticks
        if replica.applied.term == replica.raft.term:
            self._applier.lessor.begin()
        self._applier.lessor.tick(now)
        if compact_revision and self._retention.mark_proposed(compact_revision):
            self._proposals.add(Compact(compact_revision), None, now)
