"""The conditions under which a leader may change the voters without losing its majority. Pure."""

from collections.abc import Callable, Collection

from kube_actors.raft import Status
from kube_actors.store.messages import LearnerNotReady, MembershipRefused


def check_majority(voters: Collection[int], is_reachable: Callable[[int], bool]) -> None:
    """Raise MembershipRefused unless a majority of the future ``voters`` responds."""
    if not voters:
        raise MembershipRefused("the last voter cannot be removed")
    reachable_count = sum(1 for voter in voters if is_reachable(voter))
    if reachable_count <= len(voters) // 2:
        raise MembershipRefused(
            f"only {reachable_count} of the {len(voters)} voters after this change are reachable: "
            "the group would lose its majority"
        )


def check_caught_up(leader: Status, learner: int, lag_max: int) -> None:
    """Raise LearnerNotReady unless a learner is replicating, and lags by at most ``lag_max``."""
    peer = next(peer for peer in leader.peers if peer.id == learner)
    if leader.last_index - peer.match_index > lag_max or peer.state != "replicate":
        reason = f"it has {peer.match_index} of {leader.last_index} log entries"
        raise LearnerNotReady(learner, reason)
