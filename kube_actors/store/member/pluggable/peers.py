"""A member's view of its group when the protocol is not known: who leads, and can it commit.

Without a majority a member rejects requests at once, unless the protocol still serves the member's
probes. So a quorum that is too small is not hidden.
"""

from kube_actors.consensus import Status
from kube_actors.raft import ConfigState
from kube_actors.store.config import MemberConfig
from kube_actors.store.group import Peers
from kube_actors.store.member.pluggable.wire import Presence


class ProtocolPeers(Peers):
    """The peers of a member, whose protocol may need fewer of them than a majority.

    Attributes:
        length: The greatest length of the log that this member has heard of.
    """

    def __init__(self, config: MemberConfig) -> None:
        super().__init__(config.member, ConfigState(config.founders), config.election_ticks)
        self.length = 0
        self._terms_led: dict[int, int] = {}
        self._has_leaders = False
        self._serving_until_tick = -1

    @property
    def has_majority(self) -> bool:
        """True if a majority of the members is reachable."""
        return super().has_quorum

    @property
    def has_quorum(self) -> bool:
        """True with a majority, or while the protocol serves this member without one."""
        return self.ticks <= self._serving_until_tick or self.has_majority

    def record_success(self, length: int) -> None:
        """Record that the protocol has completed a request of this member."""
        self._serving_until_tick = self.ticks + self._lost_ticks
        self.length = max(self.length, length)

    def record_presence(self, presence: Presence) -> None:
        """Record what a peer says of itself."""
        self.record_contact(presence.source)
        self.length = max(self.length, presence.length)
        self._terms_led.pop(presence.source, None)
        if presence.leads:
            self._terms_led[presence.source] = presence.term

    def leader(self, status: Status) -> int:
        """Return the leader, given the status of this member's node; 0 if there is none.

        If the protocol has no leaders, the first reachable member stands in, to expire leases.
        """
        self._has_leaders |= bool(self._terms_led) or status.role in ("leader", "follower")
        if status.role == "leader":
            return self._member
        if status.leader is not None:
            return status.leader
        if not self._has_leaders:
            return next(filter(self.is_reachable, range(1, self.voters + 1)))
        leaders = filter(self.is_reachable, self._terms_led)
        return max(leaders, key=self._terms_led.__getitem__, default=0)
