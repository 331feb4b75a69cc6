"""Lease deadlines on the leader's clock, in a lazily updated heap.

A renewed lease keeps its old heap entry and is pushed again when that entry surfaces, so a
keep-alive costs one dictionary update. A revoked lease also leaves a stale entry. The heap is
rebuilt when most entries are stale; otherwise short-lived leases with long TTLs would fill memory.
"""

from heapq import heapify, heappop, heappush
from math import ceil

REVOKE_RETRY_S = 5.0
"""How long a proposed revoke may take before it is proposed once more."""

STALE_ENTRIES_MAX = 1000
"""Number of stale heap entries that is tolerated without a rebuild."""


class Expiry:
    """Deadlines of all leases, on the loop's clock; empty unless this member leads."""

    def __init__(self) -> None:
        self._deadlines: dict[int, float] = {}
        self._heap: list[tuple[float, int]] = []

    def clear(self) -> None:
        """Forget all deadlines: this member no longer leads."""
        self._deadlines.clear()
        self._heap.clear()

    def renew(self, lease: int, ttl_s: float, now_s: float) -> None:
        """Set a lease's deadline to ``ttl_s`` from now."""
        old_deadline_s = self._deadlines.get(lease)
        if old_deadline_s is None or now_s + ttl_s < old_deadline_s:
            heappush(self._heap, (now_s + ttl_s, lease))
        self._deadlines[lease] = now_s + ttl_s

    def __len__(self) -> int:
        return len(self._heap)

    def forget(self, lease: int) -> None:
        """Drop the deadline of a lease that is gone; no-op if there is none."""
        self._deadlines.pop(lease, None)
        if len(self._heap) > STALE_ENTRIES_MAX + 2 * len(self._deadlines):
            self._heap = [(deadline, lease_id) for lease_id, deadline in self._deadlines.items()]
            heapify(self._heap)

    def remaining_s(self, lease: int, now_s: float) -> int:
        """Return the remaining TTL in seconds, rounded up; 0 if the lease has expired."""
        deadline = self._deadlines.get(lease)
        return 0 if deadline is None else max(0, ceil(deadline - now_s))

    def any_due(self, by_s: float) -> bool:
        """Check whether a lease may expire by a time. A stale heap entry counts too."""
        return bool(self._heap) and self._heap[0][0] <= by_s

    def over(self, now_s: float, count_max: int) -> list[int]:
        """Return up to ``count_max`` expired leases, in deadline order.

        A lease that still exists ``REVOKE_RETRY_S`` seconds later is returned again.
        """
        expired: list[int] = []
        while self._heap and self._heap[0][0] <= now_s and len(expired) < count_max:
            _, lease = heappop(self._heap)
            deadline = self._deadlines.get(lease)
            if deadline is None:
                continue
            if deadline <= now_s:
                expired.append(lease)
                deadline = self._deadlines[lease] = now_s + REVOKE_RETRY_S
            heappush(self._heap, (deadline, lease))
        return expired
