"""The lessor: on the leader, tracks lease TTLs and proposes revocations and checkpoints.

Three rules keep a lease from expiring early. A leader's lease proposals (revocations, checkpoints,
renewals) are dropped when it loses leadership, never forwarded to the next leader. A keep-alive is
acknowledged only while no revocation of that lease is in flight, and goes through the log if the
lease has a checkpoint, committed or in flight. A new leader starts timing only after it has applied
all its predecessors' entries; each lease then gets its checkpointed remainder, or its full TTL.

So after the last leader change, a lease without keep-alives is gone within the smaller of its TTL
and its remainder at the last checkpoint (every ``checkpoint_s``), plus one tick and one write.
"""

from collections.abc import Callable

from kube_actors.actor import ActorError, Delivery
from kube_actors.store.member.leases.deadlines import Expiry
from kube_actors.store.member.proposals import Pending, Proposals
from kube_actors.store.messages import (
    Command,
    LeaseCheckpoint,
    LeaseGrant,
    LeaseKeepAlive,
    LeaseRevoke,
    LeaseState,
    LeaseTimeToLive,
    without_user,
)
from kube_actors.store.state import Leases

REVOKES_MAX = 500
"""Maximum number of revocations in flight, so that a mass expiry leaves capacity for clients."""

CHECKPOINT_LEASES = 1000
"""How many leases one checkpoint describes."""


class Lessor:
    """Expires leases while this member is the leader. ``leases`` returns the current leases."""

    def __init__(
        self,
        leases: Callable[[], Leases],
        proposals: Proposals,
        now_s: Callable[[], float],
        checkpoint_s: float,
    ) -> None:
        self._leases = leases
        self._proposals = proposals
        self._now_s = now_s
        self._checkpoint_s = checkpoint_s
        self._checkpoint_at_s = 0.0
        self._expiry = Expiry()
        self._started = False
        self._revokes: dict[int, Pending] = {}
        self._checkpoints: dict[int, Pending] = {}
        self._renewals: dict[int, list[Pending]] = {}
        self._blocked_keep_alives: dict[int, list[Delivery]] = {}
        """Keep-alives for leases whose revocation is in flight."""

    def stop(self) -> list[Delivery]:
        """Stop tracking leases and return the keep-alives that the next leader must serve."""
        keep_alives = [
            delivery for waiting in self._blocked_keep_alives.values() for delivery in waiting
        ]
        renewals = [pending for renewals in self._renewals.values() for pending in renewals]
        for pending in (*self._revokes.values(), *self._checkpoints.values(), *renewals):
            was_pending = self._proposals.withdraw(pending)
            if was_pending and pending.delivery is not None:
                keep_alives.append(pending.delivery)
        self._revokes.clear()
        self._checkpoints.clear()
        self._renewals.clear()
        self._blocked_keep_alives.clear()
        self._expiry.clear()
        self._started = False
        return keep_alives

    def begin(self) -> None:
        """Start timing leases, if not yet started. All earlier entries must have been applied."""
        if self._started:
            return
        self._started = True
        now_s = self._now_s()
        self._checkpoint_at_s = now_s + self._checkpoint_s
        for lease in self._leases().all():
            self._expiry.renew(lease.id, lease.remaining_s or lease.ttl_s, now_s)

    # -- applied commands

    def applied(self, command: Command, result: object) -> None:
        """Update the deadlines after a lease command was applied."""
        if not self._started:
            return
        request = without_user(command.request)
        if isinstance(request, LeaseGrant):
            if isinstance(result, LeaseState):
                self._expiry.renew(request.id, result.ttl_s, self._now_s())
        elif isinstance(request, LeaseRevoke):
            self._on_revoke_applied(request.id, result)
        elif isinstance(request, LeaseCheckpoint) and isinstance(result, LeaseState):
            for lease, remaining_s in zip(request.leases, request.remaining_s, strict=True):
                if remaining_s:
                    self._checkpoints.pop(lease, None)
                else:
                    self._on_renewal_applied(lease, command.sequence)

    def _on_revoke_applied(self, lease: int, result: object) -> None:
        """Answer the keep-alives that waited for a revocation, and stop timing a revoked lease.

        They get a TTL of -1 if the lease is gone, or the revocation's error if it still exists.
        """
        pending = self._revokes.pop(lease, None)
        if pending is not None:
            self._proposals.withdraw(pending)
        waiting = self._blocked_keep_alives.pop(lease, ())
        if lease in self._leases():
            for delivery in waiting:
                assert isinstance(result, ActorError)
                delivery.fail(result)
            return
        self._expiry.forget(lease)
        for delivery in waiting:
            delivery.reply(LeaseState(lease, -1))

    def _on_renewal_applied(self, lease: int, sequence: int) -> None:
        """Restart a lease's TTL after its renewal went through the log as proposal ``sequence``.

        Other renewals in flight stay in ``_renewals``, where they hold off the lease's expiry.
        """
        self._renew(lease)
        still_pending = [
            pending
            for pending in self._renewals.pop(lease, ())
            if pending.sequence != sequence and self._proposals.is_pending(pending)
        ]
        if still_pending:
            self._renewals[lease] = still_pending

    def _renew(self, lease: int) -> None:
        if lease in self._leases():
            self._expiry.renew(lease, self._leases().get(lease).ttl_s, self._now_s())

    # -- client requests

    def keep_alive(self, delivery: Delivery, request: LeaseKeepAlive, tick: int) -> None:
        """Handle a keep-alive request: renew the lease and respond.

        The response is immediate, with two exceptions. If the lease's remaining TTL was
        checkpointed, the renewal goes through the log. If a revocation is in flight, the request
        waits for its outcome.

        The caller has verified that this member is the leader and has applied all earlier entries.
        """
        lease = request.id
        self.begin()
        if lease not in self._leases():
            delivery.reply(LeaseState(lease, -1))
        elif lease in self._revokes:
            self._blocked_keep_alives.setdefault(lease, []).append(delivery)
        elif self._leases().get(lease).remaining_s or lease in self._checkpoints:
            reset_checkpoint = LeaseCheckpoint((lease,), (0,))
            pending = self._proposals.add(reset_checkpoint, delivery, tick)
            self._renewals.setdefault(lease, []).append(pending)
        else:
            self._renew(lease)
            ttl_s = self._leases().get(lease).ttl_s
            delivery.reply(LeaseState(lease, ttl_s, ttl_s))

    def remaining_s(self, request: LeaseTimeToLive) -> int:
        """Return a lease's remaining TTL in seconds, rounded up, or 0. Starts timing if needed."""
        self.begin()
        return self._expiry.remaining_s(request.id, self._now_s())

    # -- time

    def tick(self, tick: int) -> None:
        """Propose revocations of expired leases, and periodic checkpoints of the others."""
        if not self._started:
            return
        now_s = self._now_s()
        capacity = REVOKES_MAX - len(self._revokes)
        expired = self._expiry.over(now_s, capacity) if capacity > 0 else []
        for lease in expired:
            if not self._being_renewed(lease):
                self._revokes[lease] = self._proposals.add(LeaseRevoke(lease), None, tick)
        if now_s >= self._checkpoint_at_s:
            self._checkpoint_at_s = now_s + self._checkpoint_s
            self._checkpoint(now_s, tick)

    def is_due(self, within_s: float) -> bool:
        """Check whether ``tick`` may have anything to propose within so many seconds."""
        if not len(self._expiry):
            return False
        horizon_s = self._now_s() + within_s
        return self._checkpoint_at_s <= horizon_s or self._expiry.any_due(horizon_s)

    def _being_renewed(self, lease: int) -> bool:
        return any(self._proposals.is_pending(pending) for pending in self._renewals.get(lease, ()))

    def _checkpoint(self, now_s: float, tick: int) -> None:
        """Propose checkpoints of long leases' remaining TTLs, for the next leader."""
        checkpoints: list[tuple[int, int]] = []
        for lease in self._leases().all():
            remaining_s = self._expiry.remaining_s(lease.id, now_s)
            recorded_s = lease.remaining_s or lease.ttl_s
            if lease.ttl_s > self._checkpoint_s and 0 < remaining_s < recorded_s:
                checkpoints.append((lease.id, remaining_s))
        for start in range(0, len(checkpoints), CHECKPOINT_LEASES):
            batch = checkpoints[start : start + CHECKPOINT_LEASES]
            request = LeaseCheckpoint(
                tuple(lease for lease, _ in batch), tuple(remaining_s for _, remaining_s in batch)
            )
            pending = self._proposals.add(request, None, tick)
            self._checkpoints.update((lease, pending) for lease, _ in batch)
