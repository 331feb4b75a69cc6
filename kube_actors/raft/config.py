"""Configuration of one Raft member: timeouts, size limits and options.

Ticks are the caller's unit of time. Sizes are in bytes of entry data plus a small fixed cost per
entry.
"""

from enum import Enum
from typing import Any

from attrs import Attribute, field, frozen

from kube_actors.raft.quorum_system import MAJORITY, QuorumSystem


def _check_positive(_: object, attribute: "Attribute[Any]", value: int) -> None:
    if value < 1:
        raise ValueError(f"{attribute.name} must be at least 1, not {value}")


class ReadOnly(Enum):
    """How linearizable reads are served.

    SAFE: a read waits for a round of heartbeats, which many reads share (thesis 6.4). LEASE: no
    round is needed while the leader's lease is valid (thesis 6.4.1); otherwise like SAFE.
    """

    SAFE = "safe"
    LEASE = "lease"


@frozen(kw_only=True)
class RaftConfig:
    """Settings of one Raft member.

    Args:
        id: This member's ID, at least 1.
        election_ticks: A follower campaigns after a random timeout of between this many ticks and
            twice as many without hearing from a leader.
        election_ticks_max: Exclusive upper bound of that timeout; 0 means twice ``election_ticks``.
        heartbeat_ticks: Interval between the leader's heartbeats; less than ``election_ticks``.
        pre_vote: Run a pre-vote before each election (thesis 9.6).
        check_quorum: A leader steps down if it has not heard from a quorum for an election timeout,
            and a voter that recently heard from a leader ignores candidates.
        forward_proposals: A follower forwards proposals to the leader instead of rejecting them.
        step_down_on_removal: A leader steps down once its removal or demotion is committed.
        broadcast_commits: The leader sends each new commit index immediately, in a separate message
            if necessary. If False, the index goes with the next append or heartbeat, unless
            ``Raft.send_commit_index`` is called.
        acknowledge_commits: A follower replies to every append. If False, it does not reply to one
            that has no entries and advances its commit index. Should the leader need that reply, it
            asks again after the next heartbeat.
        message_bytes_max: Size limit of the entries in one append; at least one entry is sent.
        inflight_messages_max: Limit on unacknowledged appends per follower.
        inflight_bytes_max: Limit on unacknowledged bytes per follower.
        uncommitted_bytes_max: The leader drops proposals that would exceed this many uncommitted
            bytes. A proposal is always accepted when nothing is uncommitted.
        committed_bytes_max: Size limit of the committed entries in one ``Ready``.
        snapshot_resend_ticks: How long to wait for a snapshot to be acknowledged; 0 means ten
            election timeouts.
        promote_lag_max: A learner that lags by more entries than this cannot be promoted.
        read_only: How linearizable reads are served. Must be the same on all members.
        lease_drift: Bound, in ticks, on the drift between two members' clocks within one election
            timeout. Process pauses count as drift: after a pause, call ``tick`` for the elapsed
            time before any other method.
        quorum: The quorum system. Must be the same on all members, and across restarts.

    Raises:
        ValueError: A setting is invalid; the message names it.
    """

    id: int = field(validator=_check_positive)
    election_ticks: int = field(default=10, validator=_check_positive)
    election_ticks_max: int = 0
    heartbeat_ticks: int = field(default=1, validator=_check_positive)
    pre_vote: bool = True
    check_quorum: bool = True
    forward_proposals: bool = True
    step_down_on_removal: bool = True
    broadcast_commits: bool = True
    acknowledge_commits: bool = True
    message_bytes_max: int = field(default=1 << 20, validator=_check_positive)
    inflight_messages_max: int = field(default=256, validator=_check_positive)
    inflight_bytes_max: int = field(default=64 << 20, validator=_check_positive)
    uncommitted_bytes_max: int = field(default=256 << 20, validator=_check_positive)
    committed_bytes_max: int = field(default=16 << 20, validator=_check_positive)
    snapshot_resend_ticks: int = 0
    promote_lag_max: int = field(default=1000, validator=_check_positive)
    read_only: ReadOnly = ReadOnly.SAFE
    lease_drift: int = 1
    quorum: QuorumSystem = MAJORITY

    def __attrs_post_init__(self) -> None:
        if self.heartbeat_ticks >= self.election_ticks:
            raise ValueError(
                f"heartbeat_ticks ({self.heartbeat_ticks}) must be less than "
                f"election_ticks ({self.election_ticks})"
            )
        if self.election_ticks_max and self.election_ticks_max <= self.election_ticks:
            raise ValueError(
                f"election_ticks_max ({self.election_ticks_max}) must be greater than "
                f"election_ticks ({self.election_ticks})"
            )
        if self.snapshot_resend_ticks < 0:
            raise ValueError(f"snapshot_resend_ticks is negative: {self.snapshot_resend_ticks}")

        if self.lease_drift < 0:
            raise ValueError(f"lease_drift is negative: {self.lease_drift}")
        if self.read_only is ReadOnly.LEASE:
            drift_max = self.election_ticks - 2 - self.heartbeat_ticks
            if self.lease_drift > drift_max:
                raise ValueError(
                    f"lease_drift ({self.lease_drift}) is so large that the lease would expire "
                    f"between heartbeats: it must be at most {drift_max} with these election_ticks "
                    "and heartbeat_ticks"
                )

    @property
    def snapshot_wait_ticks(self) -> int:
        """Ticks to wait for a snapshot's acknowledgement before probing and resending it."""
        return self.snapshot_resend_ticks or 10 * self.election_ticks
