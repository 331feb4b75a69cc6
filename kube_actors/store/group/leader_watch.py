"""Fast leader failure detection: notices a dead leader process without an election timeout.

A follower keeps a call open to its leader, which never replies. The network fails the call when the
leader's process is killed or its actor exits. The follower then forgets the leader and soon
campaigns. A partition is not detected here; Raft's election timeout handles that. If only this
member lost its connection, the others still hear the leader and reject its pre-vote, so nothing
changes. With lease reads (``ReadOnly.LEASE``) Raft never forgets the leader.
"""

from collections.abc import Callable

import anyio

from kube_actors.actor import ActorCrashed, ActorError, DeadlineExceeded, message
from kube_actors.store.group.address_book import AddressBook
from kube_actors.store.group.replica import Replica

LONG_POLL_S = 3600.0
"""Timeout of one long-poll call, after which the next is made."""

CAMPAIGN_DELAY_MAX = 0.25
"""Maximum delay before campaigning, in election timeouts. It is random to avoid split votes."""


@message("store.vigil")
class WatchLeader:
    """A long-poll call from a follower to its leader, which never replies.

    The call fails when the leader exits, and so tells the follower. ``member`` is the follower's
    ID.
    """

    member: int


class LeaderWatch:
    """Detects the death of the leader without waiting for an election timeout, then campaigns.

    It keeps a call open to the leader, which fails when the leader exits. The callback ``pump``
    makes the member process Raft's output, such as the vote requests.
    """

    def __init__(self, replica: Replica, addresses: AddressBook, pump: Callable[[], None]) -> None:
        self._replica = replica
        self._addresses = addresses
        self._pump = pump
        self._scope: anyio.CancelScope | None = None

    def follow(self) -> None:
        """Watch the current leader and stop watching the previous one."""
        scope, self._scope = self._scope, None
        if scope is not None:
            scope.cancel()
        leader = self._replica.raft.leader
        if leader not in (0, self._replica.number):
            self._scope = anyio.CancelScope()
            self._replica.spawn(self._watch_leader, leader, self._scope)

    async def _watch_leader(self, leader: int, scope: anyio.CancelScope) -> None:
        """Keep a call open to the leader, and campaign if it fails because the leader has exited.

        A timed-out call is renewed. Any other error ends the watch without a campaign, as does
        ``follow`` when it cancels ``scope``.
        """
        actor = self._replica.actor
        request = WatchLeader(self._replica.number)
        with scope:
            while True:
                try:
                    address = self._addresses.address(leader)
                    await actor.call(address, request, timeout_s=LONG_POLL_S)
                except DeadlineExceeded:
                    continue
                except ActorCrashed:
                    break
                except ActorError:
                    return
        if self._scope is scope:
            self._scope = None
            await self._campaign_after_failure(leader)

    async def _campaign_after_failure(self, leader: int) -> None:
        """Forget a dead leader and campaign after a short random delay."""
        raft, config = self._replica.raft, self._replica.config
        if raft.leader != leader or not raft.forget_leader():
            return
        term = raft.term
        self._pump()
        fraction = self._replica.actor.random.random() * CAMPAIGN_DELAY_MAX
        await anyio.sleep(fraction * config.election_ticks * config.tick_s)
        if (raft.leader, raft.term) == (0, term):
            raft.campaign()
            self._pump()
