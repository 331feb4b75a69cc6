"""Majority and joint quorums, for counting votes and computing the commit index.

A ``Quorum`` is a majority of the voters and, in joint consensus, also a majority of the outgoing
voters (paper §6). If either set of voters is empty, only the other one counts. A
``WeightedQuorum`` counts by any other ``QuorumSystem``.
"""

from collections.abc import Collection, Iterable, Mapping
from enum import Enum
from typing import Final, Protocol

from attrs import field, frozen

from kube_actors.raft.messages import ConfigState
from kube_actors.raft.quorum_system import QuorumSystem

NO_LIMIT: Final = (1 << 63) - 1


class HasMatch(Protocol):
    """Any record of a member's match index, the last log index that it has stored durably."""

    match_index: int


class VoteResult(Enum):
    """Result of an election: PENDING until the outstanding votes can no longer change it."""

    PENDING = "pending"
    WON = "won"
    LOST = "lost"


def _sorted_tuple(members: Iterable[int]) -> tuple[int, ...]:
    return tuple(sorted(members))


@frozen
class Quorum:
    """The voters of which a majority is needed to win an election or commit an entry.

    In joint consensus, a majority of the old voters (``outgoing``) is needed as well. IDs are
    sorted.
    """

    voters: tuple[int, ...] = field(converter=_sorted_tuple)
    outgoing: tuple[int, ...] = field(default=(), converter=_sorted_tuple)
    members: tuple[int, ...] = field(init=False)

    def __attrs_post_init__(self) -> None:
        members = tuple(sorted({*self.voters, *self.outgoing}))
        object.__setattr__(self, "members", members)

    @classmethod
    def of(cls, config: ConfigState) -> "Quorum":
        """Build a configuration's quorum from its old and new voters. Learners do not count."""
        return cls(config.voters, config.voters_outgoing)

    def committed_index(self, progress: Mapping[int, HasMatch]) -> int:
        """Return the highest index that a quorum has stored; a voter without progress has 0."""
        index = majority_index(self.voters, progress)
        if self.outgoing:
            index = min(index, majority_index(self.outgoing, progress))
        return index

    def vote_result(self, votes: Mapping[int, bool]) -> VoteResult:
        """Tally the votes of an election; voters missing from ``votes`` have yet to reply."""
        results = (_majority_vote(self.voters, votes), _majority_vote(self.outgoing, votes))
        if VoteResult.LOST in results:
            return VoteResult.LOST
        if VoteResult.PENDING in results:
            return VoteResult.PENDING
        return VoteResult.WON

    def is_met(self, agreeing: Collection[int]) -> bool:
        """Check whether the members in ``agreeing`` form a quorum."""
        return _has_majority(self.voters, agreeing) and _has_majority(self.outgoing, agreeing)


@frozen
class WeightedQuorum(Quorum):
    """Counts votes and acknowledgements by flexible or weighted quorums instead of a majority.

    Such a group is never in joint consensus.
    """

    system: QuorumSystem = field(kw_only=True)

    def committed_index(self, progress: Mapping[int, HasMatch]) -> int:
        """Return the highest index that a commit quorum has stored."""
        _, missing_weight = self.system.thresholds(self.voters)
        matches = [
            (progress[voter].match_index, voter) for voter in self.voters if voter in progress
        ]
        for index, voter in sorted(matches, reverse=True):
            missing_weight -= self.system.weight(voter)
            if missing_weight <= 0:
                return index
        return 0

    def vote_result(self, votes: Mapping[int, bool]) -> VoteResult:
        """Tally the votes of an election against the election quorum."""
        election_weight, _ = self.system.thresholds(self.voters)
        granted = (voter for voter in self.voters if votes.get(voter, False))
        if self._total_weight(granted) >= election_weight:
            return VoteResult.WON
        granted_or_pending = (voter for voter in self.voters if votes.get(voter, True))
        if self._total_weight(granted_or_pending) < election_weight:
            return VoteResult.LOST
        return VoteResult.PENDING

    def is_met(self, agreeing: Collection[int]) -> bool:
        """Check whether the members in ``agreeing`` form a commit quorum.

        If they do, no other leader can be elected without the vote of one of them.
        """
        _, commit_weight = self.system.thresholds(self.voters)
        agreeing_voters = (voter for voter in self.voters if voter in agreeing)
        return self._total_weight(agreeing_voters) >= commit_weight

    def _total_weight(self, voters: Iterable[int]) -> int:
        return sum(map(self.system.weight, voters))


def quorum_of(config: ConfigState, system: QuorumSystem) -> Quorum:
    """Return a configuration's quorum. Raises ValueError if the system does not fit its voters."""
    if system.is_majority or not config.voters:
        return Quorum.of(config)
    if config.voters_outgoing:
        raise ValueError(f"quorum {system} does not support joint consensus")
    system.validate(config.voters)
    return WeightedQuorum(config.voters, system=system)


def majority_index(voters: tuple[int, ...], progress: Mapping[int, HasMatch]) -> int:
    """Return the highest index stored by more than half of the voters."""
    if not voters:
        return NO_LIMIT
    matches = [progress[voter].match_index if voter in progress else 0 for voter in voters]
    matches.sort()
    return matches[(len(matches) - 1) // 2]


def _has_majority(voters: tuple[int, ...], agreeing: Collection[int]) -> bool:
    """Return True if more than half of ``voters`` are in ``agreeing``, or there are no voters."""
    if not voters:
        return True
    absences_to_lose = (len(voters) + 1) // 2
    for voter in voters:
        if voter not in agreeing:
            absences_to_lose -= 1
            if not absences_to_lose:
                return False
    return True


def _majority_vote(voters: tuple[int, ...], votes: Mapping[int, bool]) -> VoteResult:
    """Tally one set of voters: WON with a majority, LOST once that is impossible, else PENDING.

    An empty set wins, so that the outgoing voters matter only in joint consensus.
    """
    if not voters:
        return VoteResult.WON
    granted = sum([votes.get(voter, False) for voter in voters])
    rejected = sum([not votes.get(voter, True) for voter in voters])
    majority = len(voters) // 2 + 1
    if granted >= majority:
        return VoteResult.WON
    if len(voters) - rejected < majority:
        return VoteResult.LOST
    return VoteResult.PENDING
