"""Checks that leases expire neither early nor much too late.

A lease lives for its TTL from each acknowledged request. After the holder's last request it lives
one more TTL, or longer only if the leader changes.
"""

from collections.abc import Callable

from attrs import define

from kube_actors._base.invariants import Violations
from kube_actors.store import Event, EventType

LEASES = b"l/"
SLACK_S = 4.0
"""Time for an election, a write and a tick, once all members are up."""


@define
class Held:
    """One lease. It must exist until ``sure_s``; its holder's last request was at ``last_s``.

    ``free`` means that its holder may have revoked it, so that it may end at any time.
    """

    holder: str
    ttl_s: int
    sure_s: float
    last_s: float
    free: bool = False
    abandoned: bool = False


class LeaseChecker:
    """Checks ``lease-kept`` and ``lease-ends`` by following the key attached to each lease."""

    def __init__(self, violations: Violations, now_s: Callable[[], float]) -> None:
        self._violations = violations
        self._now_s = now_s
        self.held: dict[bytes, Held] = {}
        self.healed_s = float("inf")
        """The time at which the faults ended."""

    def __call__(self, event: Event) -> None:
        """Process a change when the first member reports it."""
        key = event.kv.key
        if event.type is not EventType.DELETE or not key.startswith(LEASES):
            return
        lease = self.held.pop(key, None)
        now_s = self._now_s()
        if lease is not None and not lease.free and now_s < lease.sure_s:
            text = (
                f"{key.decode()} of {lease.holder} ended {lease.sure_s - now_s:.3f} s early at"
                f" revision {event.kv.mod_revision}; its lease is of {lease.ttl_s} s"
            )
            self._violations.report("lease-kept", text, object=lease.holder)

    @property
    def pending(self) -> bool:
        """Return True if a lease that is no longer renewed still exists, and is allowed to."""
        return any(lease.abandoned for lease in self.held.values())

    def settle(self) -> None:
        """Report leases that should have expired; this applies only after the faults have ended."""
        now_s = self._now_s()
        for key, lease in self.held.items():
            since_s = max(lease.last_s, self.healed_s)
            if lease.abandoned and now_s > since_s + lease.ttl_s + SLACK_S:
                text = f"{key.decode()} of {lease.holder} is there {now_s - since_s:.1f} s after"
                text += f" the last that was asked; its lease is of {lease.ttl_s} s"
                self._violations.report("lease-ends", text, object=lease.holder)
