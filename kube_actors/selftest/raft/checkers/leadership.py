"""Checks check-quorum and forced elections against the delivered messages.

A leader that has not heard from a quorum within an election timeout must step down (thesis 6.2).
Only a member that received TimeoutNow from the previous term's leader may force an election (thesis
3.10).
"""

from collections.abc import Mapping

from attrs import define

from kube_actors.raft import ConfigState, QuorumSystem, RaftState, ReadOnly, TimeoutNow, Vote
from kube_actors.selftest.coverage import Coverage
from kube_actors.selftest.raft.checkers.properties import agree, violated


@define
class LeaderState:
    """A leader's state at its last checked tick.

    ``since_tick`` is when it was elected or its configuration changed; all members count as active
    at that tick.
    """

    term: int
    config: ConfigState
    since_tick: int
    transferee: int = 0
    round: int = 0


class Leadership:
    """Checks every leader once per tick."""

    def __init__(self, coverage: Coverage, system: QuorumSystem) -> None:
        self.coverage = coverage
        self._system = system
        self._leaders: dict[int, LeaderState] = {}
        self._transfers: set[tuple[int, int]] = set()

    def ticked(self, state: RaftState, last_heard: Mapping[int, int]) -> None:
        """Check a leader after a tick; ``last_heard`` has each member's last message tick."""
        leader = self._leaders.get(state.id)
        voters = state.config_state
        if leader is None or leader.term != state.term:
            leader = self._leaders[state.id] = LeaderState(
                state.term, voters, state.ticks, 0, state.reads.round
            )
        elif leader.config != voters:
            leader.config = voters
            leader.since_tick = state.ticks
        self._count_coverage(state, leader)
        ticks = state.config.election_ticks
        if not state.config.check_quorum or state.ticks <= leader.since_tick + ticks + 1:
            return
        since_tick = state.ticks - ticks - 1
        recent = {member for member, tick in last_heard.items() if tick >= since_tick}
        if not agree(voters, {state.id, *recent}, self._system):
            raise violated(
                "a leader has a quorum",
                f"{state.id} leads {state.term} at its tick {state.ticks} in {voters}, and heard "
                f"within {ticks + 1} ticks only {sorted(recent)}",
            )

    def _count_coverage(self, state: RaftState, leader: LeaderState) -> None:
        """Count transfers, read rounds and lease use since the last tick, and update ``leader``."""
        coverage = self.coverage
        config = state.config
        reads = state.reads
        if state.transferee != leader.transferee:
            coverage["transfer begun" if state.transferee else "transfer given up"] += 1
            leader.transferee = state.transferee
        if config.read_only is ReadOnly.SAFE:
            coverage["read round"] += reads.round - leader.round
            if leader.config.voters_outgoing:
                coverage["read round while joint"] += reads.round - leader.round
        elif state.lease.holders(state.ticks, config):
            coverage["tick under a lease"] += 1
        leader.round = reads.round

    def transfer_requested(self, message: TimeoutNow) -> None:
        """Record the target of a leader's TimeoutNow."""
        self._transfers.add((message.term, message.target))

    def check_forced(self, message: Vote) -> None:
        """Require that a forced election follows a TimeoutNow of the previous term."""
        self.coverage["forced campaign"] += 1
        if (message.term - 1, message.source) not in self._transfers:
            raise violated(
                "force is asked for",
                f"member {message.source} forces an election for term {message.term}, but got no "
                f"TimeoutNow in term {message.term - 1}",
            )
