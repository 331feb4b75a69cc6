"""The ``Store`` protocol: the storage backend interface, for our Raft group or a real etcd.

Requests and responses are defined in ``messages``. Every method raises only ``ActorError``s:
Compacted, FutureRevision, NoQuorum, OutcomeUnknown, InvalidRequest and LeaseNotFound, or a
transport error (Unreachable, DeadlineExceeded) if no member responds.
"""

from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager
from typing import Protocol

from kube_actors.store.messages import (
    LeaseGrant,
    LeaseKeepAlive,
    LeaseRevoke,
    LeaseState,
    LeaseTimeToLive,
    MemberStatus,
    Range,
    Ranged,
    Txn,
    TxnDone,
    Watch,
    Watched,
)


class Store(Protocol):
    """One linearizable key-value store with revisions, watches and leases."""

    async def range(self, request: Range) -> Ranged:
        """Read keys; linearizable unless ``request.serializable``."""

    async def txn(self, request: Txn) -> TxnDone:
        """Apply a transaction at most once. Raises OutcomeUnknown if the result is not known."""

    def watch(self, request: Watch) -> AbstractAsyncContextManager[AsyncIterator[Watched]]:
        """Open a stream of whole revisions. An empty first item confirms the watch is established.

        The stream ends with an error if the server goes away or the reader is too slow: open
        another from the last ``Watched.revision`` + 1. After Compacted, list again.
        """

    async def current_revision(self) -> int:
        """Return a revision at least as new as any acknowledged before this call."""

    async def compact(self, revision: int) -> int:
        """Discard history older than ``revision`` and return that revision."""

    async def lease(
        self, request: LeaseGrant | LeaseRevoke | LeaseKeepAlive | LeaseTimeToLive
    ) -> LeaseState:
        """Grant, revoke, renew or inspect a lease."""

    async def status(self) -> MemberStatus:
        """Return one member's view of the group. Works without a quorum."""
