"""Leadership transfer (thesis 3.10).

The leader stops accepting proposals, brings the target's log up to date and sends it TimeoutNow. It
gives up after an election timeout.
"""

from kube_actors.raft.errors import TransferRejected
from kube_actors.raft.messages import TransferLeader
from kube_actors.raft.rules.replication import hand_over
from kube_actors.raft.state import RaftState


def transfer(state: RaftState, target: int) -> None:
    """Begin to hand leadership to ``target``. Raises TransferRejected."""
    if target not in state.quorum.members:
        raise TransferRejected(target, "it is not a voter")
    if target == state.id:
        raise TransferRejected(target, "it is already the leader")
    state.transferee = target
    state.lease.broken = True
    state.election_elapsed = 0
    state.progress[target].must_send = True
    state.dirty = True
    hand_over(state)


def on_transfer_leader(state: RaftState, message: TransferLeader) -> None:
    """Start the leadership transfer that a follower requested (thesis 3.10).

    The request is dropped silently if this member is not the leader or the target is invalid.
    """
    if state.is_leader:
        try:
            transfer(state, message.transferee)
        except TransferRejected:
            return
