"""The ``ResponseHeader`` of every response, which identifies the responding member."""

from typing import Any

from kube_actors.actor import Clock
from kube_actors.store import StoreClient
from kube_actors.store.messages import MemberStatus

CLUSTER_ID = 0x6B7562652D616374
"""The default cluster ID: "kube-act" in ASCII."""
FRESH_S = 0.5
"""Maximum age of the cached member status, in seconds."""


class Origin:
    """Fills in the header of etcd responses: cluster ID, member ID, revision and Raft term.

    It takes them from the member's status, which it caches briefly. The cluster ID includes the
    group's ID, so a group restored from a snapshot has a different cluster ID than the original,
    even if it is configured identically.
    """

    def __init__(self, store: StoreClient, clock: Clock, cluster_id: int = CLUSTER_ID) -> None:
        self._store = store
        self._clock = clock
        self._cluster_id = cluster_id
        self._status: MemberStatus | None = None
        self._status_requested_s = 0.0

    async def status(self) -> MemberStatus:
        """Fetch and cache the member's current status."""
        self._status = await self._store.status()
        self._status_requested_s = self._clock.monotonic()
        return self._status

    async def recent(self) -> MemberStatus:
        """Return the member's status, from the cache if it is at most ``FRESH_S`` old."""
        if self._status is None or self._clock.monotonic() - self._status_requested_s > FRESH_S:
            return await self.status()
        return self._status

    async def fill(self, answer: Any, revision: int | None = None) -> Any:
        """Fill in the header of the etcd response ``answer``, and return the response.

        ``revision`` defaults to the member's current revision.
        """
        status = self._status
        late = self._clock.monotonic() - self._status_requested_s > FRESH_S
        if status is None or revision is None or late:
            status = await self.status()
        self.stamp(answer.header, status, status.revision if revision is None else revision)
        return answer

    def stamp(self, header: Any, status: MemberStatus, revision: int) -> None:
        """Set the cluster ID, member ID, revision and Raft term in an etcd response header."""
        header.cluster_id = self._cluster_id ^ status.group
        header.member_id = status.member
        header.revision = revision
        header.raft_term = status.term

    @property
    def known(self) -> MemberStatus:
        """The member's status as last fetched. ``status()`` must have been awaited before."""
        assert self._status is not None
        return self._status
