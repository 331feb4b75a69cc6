"""Quiescence: a healthy group stops its heartbeats and election timers.

TiKV's hibernating regions and CockroachDB's quiescent ranges do this, and leave failure detection
to a cheaper, shared detector. Here the detector is the actor system's ``LinkMonitor``, which
reports a fault between the actors of one process at the moment it begins. So only a group within
one process, or a lone member, can be quiescent. Requests need not wake the group. When a fault
wakes it, failover proceeds as if the last heartbeat had just arrived.

Safety does not depend on any of this: to Raft, a quiescent member is one whose clock stands still.
Liveness needs the members to agree, so each one that wakes tells all others.
"""

from collections.abc import Callable

from kube_actors.actor import Address, message
from kube_actors.store.group import AddressBook, PeerHandshakes, Peers, Replica
from kube_actors.store.state import all_members

SETTLE_TIMEOUTS = 2
"""Election timeouts that a member stays awake after it started or woke."""


@message("store.quiesce")
class Quiesce:
    """An idle leader's request that its followers stop their Raft timers.

    A follower agrees only if it is idle too, at the same term and commit index. It then sends the
    message back. If the leader has restarted its own timers meanwhile, it replies ``Unquiesce``.
    """

    term: int
    commit: int


@message("store.unquiesce")
class Unquiesce:
    """Tells a peer to restart its heartbeat and election timers, as the sender's are running."""


class Quiescence:
    """Stops a member's heartbeat and election timers while its group is idle, and restarts them.

    The member does so in agreement with its peers. ``is_idle`` returns whether the member's
    components can do without their periodic work.
    """

    def __init__(
        self,
        replica: Replica,
        peers: Peers,
        addresses: AddressBook,
        handshakes: PeerHandshakes,
        is_idle: Callable[[], bool],
    ) -> None:
        self._replica = replica
        self._peers = peers
        self._addresses = addresses
        self._handshakes = handshakes
        self._is_idle = is_idle
        self._links = replica.actor.runtime.links
        self._peer_addresses: list[Address] = []
        self._woke_tick = 0
        self.active = False
        """True while the timers are stopped."""
        self.on_wake: Callable[[], None] = lambda: None

    def review(self) -> None:
        """Restart stopped timers if work is pending; on an idle leader, ask all to stop theirs."""
        raft, config = self._replica.raft, self._replica.config
        if self.active:
            if not (self._is_idle() and self._is_replicated()):
                self.wake()
        elif (
            raft.is_leader
            and self._peers.ticks - self._woke_tick >= SETTLE_TIMEOUTS * config.election_ticks
        ):
            if self._try_quiesce():
                self._broadcast(Quiesce(raft.term, raft.commit_index))
            else:
                self._woke_tick = self._peers.ticks - config.election_ticks

    def accept(self, source: Address, request: Quiesce | Unquiesce) -> None:
        """Stop or restart the idle group's timers as a peer asks, or tell it to stay awake."""
        raft = self._replica.raft
        tell = self._replica.actor.tell
        if isinstance(request, Unquiesce):
            self.wake()
        elif raft.is_leader:
            if not self.active:
                tell(source, Unquiesce())
        elif (
            raft.leader
            and source == self._addresses.address(raft.leader)
            and (request.term, request.commit) == (raft.term, raft.commit_index)
            and (self.active or self._try_quiesce())
        ):
            tell(source, request)
        else:
            tell(source, Unquiesce())

    def wake(self) -> None:
        """Restart the timers of this member and its peers; no-op if they are running."""
        if self.active:
            self.active = False
            self._links.forget(self.wake)
            self.on_wake()
            self._woke_tick = self._peers.ticks
            self._broadcast(Unquiesce())

    def _try_quiesce(self) -> bool:
        """Stop the timers if this member is idle and its links are reliable; return if it did."""
        replica = self._replica
        if not (replica.config.quiesce and self._is_idle()):
            return False
        peer_ids = [
            member for member in all_members(replica.raft.config_state) if member != replica.number
        ]
        self._peer_addresses = [self._addresses.address(peer_id) for peer_id in peer_ids]
        self.active = (
            all(map(self._handshakes.accepts_peer, self._peer_addresses))
            and all(map(self._peers.is_reachable, peer_ids))
            and self._is_replicated()
            and self._links.watch([replica.actor.address, *self._peer_addresses], self.wake)
        )
        return self.active

    def _is_replicated(self) -> bool:
        """Check that the whole log is applied and, on the leader, stored by every member."""
        raft = self._replica.raft
        if self._replica.applied.index != raft.last_index:
            return False
        if not raft.is_leader:
            return True
        status = raft.status()
        # The leader also tracks removed members until they know of their removal.
        return (
            not status.transferee
            and {peer.id for peer in status.peers} == set(all_members(status.config))
            and all(peer.match_index == status.last_index for peer in status.peers)
        )

    def _broadcast(self, notice: Quiesce | Unquiesce) -> None:
        for address in self._peer_addresses:
            self._replica.actor.tell(address, notice)
