"""Leader lease for reads (thesis 6.4.1), which assumes that clock drift is bounded.

A voter that hears from a leader promises not to vote for anyone else for one election timeout. So
once a quorum has acknowledged a heartbeat, no other leader can be elected until that timeout,
counted from when the heartbeat was *sent*, has passed on the fastest of their clocks. The lease is
shortened by one tick on each side for granularity, and by ``lease_drift`` ticks for drift.

There is no lease, and reads fall back to heartbeat rounds, before the leader has committed in its
term, without check_quorum, and without recent replies from a quorum. A leadership transfer ends the
lease for the rest of the term: its TimeoutNow overrides the voters' promise and may arrive late.
"""

from collections import deque

from attrs import Factory, define

from kube_actors.raft.config import RaftConfig, ReadOnly


@define
class Lease:
    """One member's state for lease-based reads, both as a leader and as a voter.

    Attributes:
        promise_tick: When this voter last heard from a leader, and so promised not to vote for
            another. It survives term changes. A restart renews it, because the member may have
            promised just before.
        sent: The number and the sending tick of each heartbeat round that is recent enough to
            count.
        held: For each member, the sending tick of the newest round that it acknowledged.
        broken: True if the leader has given up its lease for the rest of this term.
    """

    promise_tick: int
    sent: deque[tuple[int, int]] = Factory(deque)
    held: dict[int, int] = Factory(dict)
    broken: bool = False

    def clear(self) -> None:
        """Reset the leader's lease state on a role change; keep the promise made as a voter."""
        self.sent.clear()
        self.held.clear()
        self.broken = False

    def round_began(self, number: int, tick: int, config: RaftConfig) -> None:
        """Record the tick at which the leader sent heartbeat broadcast ``number``.

        The lease is measured from that tick once a quorum has replied.
        """
        while self.sent and tick - self.sent[0][1] > lease_ticks(config):
            self.sent.popleft()
        self.sent.append((number, tick))

    def answered(self, member: int, number: int) -> None:
        """Record that ``member`` replied to heartbeat ``number``, which extends the lease."""
        for round_number, sent_tick in self.sent:
            if round_number == number:
                self.held[member] = max(sent_tick, self.held.get(member, sent_tick))

    def holders(self, tick: int, config: RaftConfig) -> list[int]:
        """List the members whose promise not to vote for another leader is still valid."""
        if self.broken or config.read_only is not ReadOnly.LEASE or not config.check_quorum:
            return []
        duration_ticks = lease_ticks(config)
        return [
            member for member, sent_tick in self.held.items() if tick - sent_tick <= duration_ticks
        ]

    def promises(self, tick: int, config: RaftConfig) -> bool:
        """Check whether this member must still refrain from voting and campaigning.

        With lease reads, it must do so for one election timeout after it last heard from a leader.
        """
        return (
            config.read_only is ReadOnly.LEASE and tick - self.promise_tick < config.election_ticks
        )


def lease_ticks(config: RaftConfig) -> int:
    """Return the lease duration in ticks, counted from when the heartbeat was sent."""
    return config.election_ticks - 2 - config.lease_drift
