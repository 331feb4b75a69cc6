"""Mutants of reads, leases and sessions."""

from collections.abc import Callable
from typing import Any

from kube_actors.raft import (
    AlreadyAnswered,
    ClientRequest,
    ReadIndexReply,
    ReadState,
    Sessions,
)
from kube_actors.selftest.mutant import Patch, inside
from kube_actors.selftest.raft.mutants.scenarios import mutant

election = inside("kube_actors.raft.rules.election")
lease = inside("kube_actors.raft.lease")
raft_module = inside("kube_actors.raft.raft")
reads = inside("kube_actors.raft.rules.reads")
replication = inside("kube_actors.raft.rules.replication")
roles = inside("kube_actors.raft.rules.roles")
state = inside("kube_actors.raft.state")


@mutant("reads without asking a quorum", "thesis 6.4, step 3", "raft-5", 60)
def reads_without_quorum(patch: Patch) -> None:
    """A leader serves reads without confirming its leadership with a quorum."""

    def begin_round(raft: Any) -> None:
        for request in raft.reads.waiting:
            if request.source == 0:
                raft.read_states += [
                    ReadState(raft.log.committed, context) for context in request.contexts
                ]
        raft.reads.waiting = []

    patch.setattr(reads, "begin_round", begin_round)
    patch.setattr(replication, "begin_round", begin_round)


@mutant("reads before its first commit", "thesis 6.4, step 1", "raft-reads", 120)
def reads_before_its_first_commit(patch: Patch) -> None:
    """A new leader answers reads before it knows what was committed before it."""
    become_leader = roles.become_leader

    def become_leader_at_once(raft: Any) -> None:
        become_leader(raft)
        raft.committed_in_term = True

    patch.setattr(election, "become_leader", become_leader_at_once)


@mutant("reads by lease after a transfer", "thesis 6.4.1", "handed-over", 100)
def reads_by_lease_after_a_transfer(patch: Patch) -> None:
    """A leader that has sent TimeoutNow still serves lease reads."""
    holders = lease.Lease.holders

    def holders_anyway(self: Any, tick: int, config: Any) -> Any:
        self.broken = False
        return holders(self, tick, config)

    patch.setattr(lease.Lease, "holders", holders_anyway)


@mutant("confirms a read with a stale heartbeat", "thesis 6.4, step 3", "late-answers", 60)
def confirms_read_with_stale_heartbeat(patch: Patch) -> None:
    """The reply to an older heartbeat confirms a read that arrived after it was sent."""
    answered_round = reads.answered_round

    def acknowledge_latest_round(raft: Any, member: int, round_number: int) -> None:
        answered_round(raft, member, raft.reads.round)

    patch.setattr(replication, "answered_round", acknowledge_latest_round)


@mutant("accepts a stale ReadIndex reply", "thesis 6.4", "reboots", 60)
def accepts_stale_read_index_reply(patch: Patch) -> None:
    """A member accepts a ReadIndex reply that was meant for its previous incarnation."""

    def on_read_index_reply(raft: Any, message: Any) -> None:
        raft.read_states.extend([ReadState(message.index, context) for context in message.contexts])

    patch.setitem(raft_module, "_HANDLERS", ReadIndexReply, on_read_index_reply)


@mutant("starts a lease at an unanswered heartbeat", "thesis 6.4.1", "late-answers", 60)
def leases_from_the_newest_round(patch: Patch) -> None:
    """A lease is counted from the newest heartbeat sent, not from the one that was answered."""

    def answered(self: Any, member: int, round_number: int) -> None:
        if self.sent:
            self.held[member] = self.sent[-1][1]

    patch.setattr(lease.Lease, "answered", answered)


@mutant("ignores clock drift in leases", "thesis 6.4.1", "silenced", 150)
def ignores_clock_drift(patch: Patch) -> None:
    """The length of a lease has no margin for clock drift."""
    patch.setattr(lease, "lease_ticks", lambda config: config.election_ticks - 2)


@mutant("votes during a lease", "thesis 6.4.1, 4.2.3", "forgotten", 60)
def votes_during_lease(patch: Patch) -> None:
    """A voter that forgets its leader votes at once, even under lease reads."""

    def forget_leader(raft: Any) -> bool:
        if raft.role is not state.FOLLOWER or not raft.leader:
            return False
        raft.leader = 0
        raft.lease.promise_tick = state.NEVER
        return True

    patch.setattr(election, "forget_leader", forget_leader)


@mutant("performs a duplicate again", "thesis 6.3", "raft-5", 60)
def reapplies_duplicate_request(patch: Patch) -> None:
    """A session does not cache its replies, so a duplicate request is applied again."""
    apply = Sessions.apply

    def apply_and_forget(
        self: Sessions,
        index: int,
        request: ClientRequest,
        perform: Callable[[bytes], bytes],
        *,
        time: int = 0,
    ) -> bytes:
        """Apply a request, then discard its session's cached replies."""
        reply = apply(self, index, request, perform, time=time)
        self._sessions[request.session].replies.clear()
        return reply

    patch.setattr(Sessions, "apply", apply_and_forget)


@mutant("reapplies an acknowledged request", "thesis 6.3", "repeating", 60)
def reapplies_acknowledged_request(patch: Patch) -> None:
    """A repeated request whose response the client has released is executed again."""
    apply = Sessions.apply

    def apply_anyway(
        self: Sessions,
        index: int,
        request: ClientRequest,
        perform: Callable[[bytes], bytes],
        *,
        time: int = 0,
    ) -> bytes:
        """Apply a request, executing it again where the session would reject it as answered."""
        try:
            return apply(self, index, request, perform, time=time)
        except AlreadyAnswered:
            return perform(request.command)

    patch.setattr(Sessions, "apply", apply_anyway)


@mutant("loses replies in snapshots", "thesis 6.3", "raft-5", 60)
def loses_replies_in_snapshots(patch: Patch) -> None:
    """A snapshot holds the sessions, but not their cached replies."""
    restore = Sessions.restore

    def restore_without_replies(self: Sessions, data: bytes) -> None:
        restore(self, data)
        for session in self._sessions.values():
            session.replies.clear()

    patch.setattr(Sessions, "restore", restore_without_replies)


@mutant("votes during a lease after a restart", "thesis 6.4.1", "restarted", 60)
def votes_during_lease_after_restart(patch: Patch) -> None:
    """A restarted voter votes at once, although the leader's lease may still be valid."""
    lease_class = lease.Lease

    def lease_without_promise(promise_tick: int) -> Any:
        return lease_class(state.NEVER)

    patch.setattr(state, "Lease", lease_without_promise)


@mutant("reads by lease after an aborted transfer", "thesis 6.4.1", "late-word", 200)
def reads_by_lease_after_aborted_transfer(patch: Patch) -> None:
    """A leader that aborted a transfer serves lease reads while its TimeoutNow is in flight."""
    tick_leader = replication.tick_leader

    def tick_and_repair(raft: Any) -> None:
        previous_transferee = raft.transferee
        tick_leader(raft)
        if previous_transferee and not raft.transferee and raft.is_leader:
            raft.lease.broken = False

    patch.setattr(replication, "tick_leader", tick_and_repair)


@mutant("loses the order of sessions", "thesis 6.3", "raft-5", 120)
def loses_the_order_of_sessions(patch: Patch) -> None:
    """A snapshot holds sessions, and not which of them was used least recently."""
    restore = Sessions.restore

    def restore_sorted_by_id(self: Sessions, data: bytes) -> None:
        restore(self, data)
        self._sessions = dict(sorted(self._sessions.items()))

    patch.setattr(Sessions, "restore", restore_sorted_by_id)
