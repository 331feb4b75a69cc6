"""The state of one Raft member (paper, figure 2), including its outgoing message queues.

The algorithm itself is in the ``rules`` package, as functions over this state.
"""

from random import Random
from typing import Final

from attrs import Factory, define

from kube_actors.raft.config import RaftConfig
from kube_actors.raft.lease import Lease
from kube_actors.raft.log import MemoryLog
from kube_actors.raft.messages import ConfigState, HardState, Message
from kube_actors.raft.progress import Progress
from kube_actors.raft.quorum import quorum_of
from kube_actors.raft.ready import FOLLOWER, LEADER, ReadState, Role, SoftState

NEVER: Final = -(1 << 63)


@define
class ReadRequest:
    """Linearizable reads from one member that wait for the leader to confirm its leadership.

    ``source`` is that member's ID, or 0 for the leader's own reads.
    """

    source: int
    incarnation: int
    contexts: tuple[bytes, ...]


@define
class ReadRound:
    """A batch of linearizable reads that wait for the leader to confirm its leadership.

    They may be served once a quorum has replied to a heartbeat with sequence number ``number`` or
    higher.
    """

    number: int
    index: int
    answered: set[int]
    requests: list[ReadRequest]


@define
class Reads:
    """The linearizable reads that are pending at one member.

    On the leader, ``waiting`` holds those that need a new heartbeat round and ``rounds`` those
    whose round is under way. On a follower, ``to_forward`` holds those to send to the leader.
    """

    round: int = 0
    waiting: list[ReadRequest] = Factory(list)
    rounds: list[ReadRound] = Factory(list)
    to_forward: list[bytes] = Factory(list)

    def clear(self) -> None:
        """Drop all pending reads on a role change; their callers must retry.

        The heartbeat sequence number (``round``) is not reset, so that a late reply is never taken
        for a reply to a newer heartbeat.
        """
        self.waiting.clear()
        self.rounds.clear()
        self.to_forward.clear()


class RaftState:
    """All mutable state of a Raft member.

    ``dirty`` means that the next ``Ready`` may have to generate messages. ``after_persist`` queues
    the messages that may be sent only once the pending writes are durable.
    """

    __slots__ = (
        "after_persist",
        "committed_in_term",
        "config",
        "config_settled",
        "config_state",
        "configs",
        "departing",
        "dirty",
        "durable_term",
        "durable_vote",
        "election_elapsed",
        "emitted_hard_state",
        "given_soft",
        "heard",
        "heartbeat_elapsed",
        "id",
        "incarnation",
        "leader",
        "lease",
        "log",
        "messages",
        "progress",
        "quorum",
        "random",
        "read_states",
        "reads",
        "role",
        "term",
        "ticks",
        "timeout_ticks",
        "transferee",
        "uncommitted_bytes",
        "vote",
        "votes",
    )

    def __init__(
        self, config: RaftConfig, random: Random, log: MemoryLog, hard: HardState, who: ConfigState
    ) -> None:
        self.config = config
        self.id: int = config.id
        self.random = random
        self.incarnation: int = random.getrandbits(63)
        self.log = log
        self.term: int = hard.term
        self.vote: int = hard.vote
        self.durable_term: int = hard.term
        self.durable_vote: int = hard.vote
        self.role: Role = FOLLOWER
        self.leader: int = 0
        self.config_state = who
        self.quorum = quorum_of(who, config.quorum)
        # The configuration in force at the snapshot and every newer one in the log, with the
        # index at which it took effect. ``config_settled``: the newest needs no further action.
        self.configs: list[tuple[int, ConfigState]] = [(log.offset, who)]
        self.config_settled: bool = True
        # Removed members that may not know it yet, with the tick at which their timeout began.
        self.departing: dict[int, int] = {}
        self.progress: dict[int, Progress] = {}
        self.votes: dict[int, bool] = {}
        self.heard: dict[int, int] = {}
        self.reads = Reads()
        self.lease = Lease(0 if hard.term else -config.election_ticks)
        self.ticks: int = 0
        self.election_elapsed: int = 0
        self.heartbeat_elapsed: int = 0
        self.timeout_ticks: int = 0
        self.transferee: int = 0
        self.uncommitted_bytes: int = 0
        self.committed_in_term: bool = False
        self.dirty: bool = False
        self.messages: list[Message] = []
        self.after_persist: list[Message] = []
        self.read_states: list[ReadState] = []
        self.emitted_hard_state = hard
        self.given_soft = SoftState(0, FOLLOWER)

    @property
    def is_leader(self) -> bool:
        """True if this member is the leader of its term."""
        return self.role is LEADER

    @property
    def is_voter(self) -> bool:
        """True if this member is an incoming or outgoing voter in its configuration (§6)."""
        return self.id in self.quorum.members

    def draw_timeout(self) -> None:
        """Reset the election timer with a new random timeout (§5.2)."""
        self.election_elapsed = 0
        ticks = self.config.election_ticks
        self.timeout_ticks = self.random.randrange(
            ticks, self.config.election_ticks_max or 2 * ticks
        )

    def members(self) -> tuple[int, ...]:
        """Return all members of the newest configuration, including learners."""
        config = self.config_state
        return (*self.quorum.members, *config.learners, *config.learners_next)

    def other_voters(self) -> list[int]:
        """List all incoming and outgoing voters except this member, in order."""
        return [member for member in self.quorum.members if member != self.id]

    def answering(self) -> list[int]:
        """List voters heard from within the last election timeout, this one included."""
        last_heard_ticks = self.heard
        own_id = self.id
        since_tick = self.ticks - self.config.election_ticks
        return [
            member
            for member in self.quorum.members
            if member == own_id or last_heard_ticks.get(member, NEVER) >= since_tick
        ]

    def heard_lately(self, member: int) -> bool:
        """Check whether a message came from ``member`` within the last election timeout.

        Adding a member, or becoming the leader, counts as hearing from it.
        """
        return self.heard.get(member, NEVER) >= self.ticks - self.config.election_ticks
