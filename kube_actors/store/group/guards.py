"""The rule that decides whether a change of the members is safe. Pure.

The leader applies it to every change, whoever requests it. A change is safe if a majority of the
resulting voters answers and has caught up. A rebuild also discards a log, so the other voters must
be a majority of the group as it is.
"""

from collections.abc import Callable, Collection

from kube_actors._base.frozen import frozen
from kube_actors.raft import Status
from kube_actors.store.messages import (
    LearnerNotReady,
    MembershipRefused,
    PromoteMember,
    RemoveMember,
    RetireMember,
)

VoterChange = RemoveMember | RetireMember | PromoteMember


@frozen
class LeaderView:
    """The leader's knowledge of its group, as member IDs.

    Attributes:
        voters: The members that vote.
        answering: The members that were heard within an election timeout.
        caught_up: The members that have synced the log up to the request for the change.
        rebuilding: The learners that take the place of a voter.
    """

    voters: Collection[int]
    answering: Collection[int]
    caught_up: Collection[int]
    rebuilding: Collection[int] = ()

    def is_ready(self, member: int) -> bool:
        """Check whether a majority can rely on this member."""
        return member in self.answering and member in self.caught_up


def check_change(view: LeaderView, change: VoterChange) -> None:
    """Raise MembershipRefused, with the members that are in the way, unless a change is safe."""
    voters = [voter for voter in view.voters if voter != change.id]
    if isinstance(change, PromoteMember):
        voters.append(change.id)
    elif change.id not in view.voters:
        return
    causes = "".join(
        f"; member {voter} {'has not caught up' if voter in view.answering else 'does not answer'}"
        for voter in voters
        if not view.is_ready(voter)
    )
    if isinstance(change, RetireMember):
        # A member that is down adds nothing to the group, so it need not wait for its turn.
        pending = view.rebuilding if change.id in view.answering else ()
        causes += "".join(f"; member {member} is still being rebuilt" for member in pending)
        size, ready = len(view.voters) + len(pending), sum(map(view.is_ready, voters))
        if not is_majority(ready, size):
            raise MembershipRefused(
                f"{ready} of the other {size - 1} stores answer and {size // 2 + 1} are needed to "
                f"rebuild member {change.id}{causes or '; add a member first'}"
            )
    check_majority(voters, view.is_ready, causes)


def is_majority(count: int, voters: int) -> bool:
    """Check whether ``count`` of ``voters`` are more than half."""
    return count > voters // 2


def check_majority(
    voters: Collection[int], is_reachable: Callable[[int], bool], causes: str = ""
) -> None:
    """Raise MembershipRefused, ending in ``causes``, unless most future ``voters`` respond."""
    if not voters:
        raise MembershipRefused("the last voter cannot be removed")
    reachable_count = sum(1 for voter in voters if is_reachable(voter))
    if not is_majority(reachable_count, len(voters)):
        raise MembershipRefused(
            f"only {reachable_count} of the {len(voters)} voters after this change are reachable: "
            f"the group would lose its majority{causes}"
        )


def check_caught_up(leader: Status, learner: int, lag_max: int) -> None:
    """Raise LearnerNotReady unless a learner is replicating, and lags by at most ``lag_max``."""
    peer = next(peer for peer in leader.peers if peer.id == learner)
    if leader.last_index - peer.match_index > lag_max or peer.state != "replicate":
        reason = f"it has {peer.match_index} of {leader.last_index} log entries"
        raise LearnerNotReady(learner, reason)
