"""Replicated lease state: leases and their attached keys, without deadlines.

Every member knows the leases, their TTLs and their keys. Only the leader decides when one has
expired (``member/leases/lessor.py``). It proposes a revoke like any other request, so that all
members delete the keys in the same revision.
"""

from collections.abc import Iterable

from kube_actors.store.messages import (
    InvalidRequest,
    KeyValue,
    LeaseCheckpoint,
    LeaseNotFound,
    LeaseState,
)
from kube_actors.store.state.frozen import FrozenLease

TTL_S_MAX = 9_000_000_000


class Lease:
    """A mutable lease record. ``keys`` are in the order they were attached.

    ``remaining_s`` is the TTL left at the last checkpoint, or 0 if there was none since renewal.
    """

    __slots__ = ("id", "keys", "remaining_s", "ttl_s")

    def __init__(self, lease: int, ttl_s: int) -> None:
        self.id = lease
        self.ttl_s = ttl_s
        self.remaining_s = 0
        self.keys: dict[bytes, None] = {}


class Leases:
    """All leases by id."""

    def __init__(self) -> None:
        self._leases: dict[int, Lease] = {}

    def __contains__(self, lease: int) -> bool:
        return lease in self._leases

    def get(self, lease: int) -> Lease:
        """Return a lease by ID. Raises LeaseNotFound."""
        try:
            return self._leases[lease]
        except KeyError:
            raise LeaseNotFound(lease) from None

    def keys_of(self, lease: int) -> Iterable[bytes]:
        """Return the keys attached to a lease; empty for an unknown lease."""
        record = self._leases.get(lease)
        return record.keys if record is not None else ()

    def all(self) -> Iterable[Lease]:
        """Return the leases in the order in which they were granted."""
        return self._leases.values()

    def grant(self, lease: int, ttl_s: int) -> Lease:
        """Create and return a lease. Raises InvalidRequest if the ID is in use."""
        if lease in self._leases:
            raise InvalidRequest("lease already exists")
        granted = self._leases[lease] = Lease(lease, ttl_s)
        return granted

    def remove(self, lease: int) -> Lease:
        """Forget a lease; the caller deletes its keys. Raises LeaseNotFound."""
        record = self.get(lease)
        del self._leases[lease]
        return record

    def checkpoint(self, request: LeaseCheckpoint) -> LeaseState:
        """Record remaining TTLs, skipping leases that are gone. Raises InvalidRequest."""
        if not request.leases or len(request.leases) != len(request.remaining_s):
            raise InvalidRequest("a lease checkpoint is malformed: its parts do not match")
        if min(request.remaining_s) < 0:
            raise InvalidRequest("a lease checkpoint is malformed: a remaining time is negative")
        for lease, remaining_s in zip(request.leases, request.remaining_s, strict=True):
            if lease in self._leases:
                self._leases[lease].remaining_s = remaining_s
        first = self._leases.get(request.leases[0])
        if first is None:
            return LeaseState(request.leases[0], -1)
        return LeaseState(first.id, first.remaining_s or first.ttl_s, first.ttl_s)

    def attach(self, lease: int, key: bytes) -> None:
        """Attach a key to a lease, which must exist. Lease 0 means no lease."""
        if lease:
            self._leases[lease].keys[key] = None

    def detach(self, previous: KeyValue) -> None:
        """Detach a replaced or deleted key from its lease."""
        if previous.lease:
            record = self._leases.get(previous.lease)
            if record is not None:
                record.keys.pop(previous.key, None)

    def freeze(self) -> tuple[FrozenLease, ...]:
        """Return an immutable copy of all leases for a snapshot, oldest first and without keys."""
        return tuple(
            FrozenLease(lease.id, lease.ttl_s, lease.remaining_s) for lease in self._leases.values()
        )

    @classmethod
    def restore(cls, frozen: Iterable[FrozenLease]) -> "Leases":
        """Rebuild the lease table from a snapshot. The caller must then attach keys to the
        leases.
        """
        self = cls()
        for lease in frozen:
            self.grant(lease.id, lease.ttl_s).remaining_s = lease.remaining_s
        return self
