"""Leader election with a Lease: acquire, renew and release. Standby candidates only poll it.

The leader works in a cancel scope that expires ``renew_deadline_s`` after the start of its last
successful renewal. The others wait ``lease_duration_s`` after they saw that renewal. So the leader
stops before anyone else starts, regardless of clock skew, as long as the clocks run at about the
same rate. A clean exit releases the Lease, so that the next leader starts at once.
"""

import logging
from collections.abc import Awaitable, Callable
from typing import Any

import anyio
from attrs import evolve, field

from kube_actors._base.frozen import frozen
from kube_actors.actor import ActorError, Clock, log_event
from kube_actors.api import Object, StatusError
from kube_actors.client.client import Client
from kube_actors.client.election.lazy_leases import LazyLeases, Renewal
from kube_actors.client.election.lease_record import LeaseRecord, Observation, claimed, released

JITTER_FACTOR = 1.2
_RELEASE_MAX_S = 1.0
_log = logging.getLogger(__name__)


@frozen
class ElectionTimes:
    """Leader election timings in seconds, with Kubernetes' defaults.

    ``renew_deadline_s`` must be shorter than ``lease_duration_s``, so that a leader stops before
    another candidate may take over.
    """

    lease_duration_s: float = 15.0
    renew_deadline_s: float = 10.0
    retry_period_s: float = field(default=2.0)

    @retry_period_s.validator
    def _sensible(self, _attribute: Any, value: float) -> None:
        if value <= 0:
            raise ValueError("retry_period_s must be positive")
        if self.lease_duration_s <= self.renew_deadline_s:
            raise ValueError("lease_duration_s must be greater than renew_deadline_s")
        if self.renew_deadline_s <= JITTER_FACTOR * value:
            raise ValueError("renew_deadline_s must be greater than 1.2 × retry_period_s")


class LeaderElector:
    """A candidate in a leader election.

    Args:
        client: The API client.
        lease_namespace: The namespace of the Lease.
        lease_name: The name of the Lease.
        identity: This candidate's name, which must be unique.
        clock: The local clock.
        times: The timings; Kubernetes' defaults if omitted.
        lazy: For the cluster's own components: the renewals that all candidates leave unwritten.
    """

    def __init__(
        self,
        client: Client,
        lease_namespace: str,
        lease_name: str,
        identity: str,
        clock: Clock,
        *,
        times: ElectionTimes | None = None,
        lazy: LazyLeases | None = None,
    ) -> None:
        self.identity = identity
        self._times = times or ElectionTimes()
        self._client = client.with_timeouts(attempt_s=self._times.renew_deadline_s / 4)
        self._namespace = lease_namespace
        self._name = lease_name
        self._clock = clock
        self._failures = client.transport.failures
        self._task = f"elect a leader with the Lease {lease_namespace}/{lease_name}"
        self._lazy = lazy
        self._lease: Object | None = None
        self._observed = Observation()
        self._leading = False

    @property
    def leading(self) -> bool:
        """True while this candidate is the leader; it turns False before the Lease is released."""
        return self._leading

    @property
    def leader(self) -> str:
        """The identity of the last observed leader; empty if there was none."""
        return self._observed.record.holder

    async def run(self, lead: Callable[[], Awaitable[None]]) -> None:
        """Acquire leadership and run ``lead``; return when it returns.

        If leadership is lost, ``lead`` is cancelled, and called again after the next acquisition.
        """
        try:
            while True:
                started_s = await self._acquire()
                if await self._term(lead, started_s):
                    return
        finally:
            if self._failures:
                self._failures.clear(self._task)

    async def _acquire(self) -> float:
        while True:
            started_s = anyio.current_time()
            if await self._try():
                return started_s
            spread = 1 + JITTER_FACTOR * self._client.actor.random.random()
            await anyio.sleep(self._times.retry_period_s * spread)

    async def _term(self, lead: Callable[[], Awaitable[None]], started_s: float) -> bool:
        """Lead for one term; True if ``lead`` came to its own end."""
        finished = False
        self._leading = True
        self._log_event("leader-elected")
        try:
            deadline_s = started_s + self._times.renew_deadline_s
            with anyio.CancelScope(deadline=deadline_s) as term:
                async with anyio.create_task_group() as tasks:
                    tasks.start_soon(self._renew, term)
                    await lead()
                    finished = True
                    tasks.cancel_scope.cancel()
        finally:
            self._leading = False
            self._log_event("leadership-ended")
            with anyio.move_on_after(_RELEASE_MAX_S, shield=True):
                await self._release()
        return finished

    def _log_event(self, event: str) -> None:
        log_event(_log, logging.INFO, str(self._client.actor.address), event, lease=self._name)

    async def _renew(self, term: anyio.CancelScope) -> None:
        """Renew until the term ends; a term that somebody else has taken ends at once."""
        while True:
            await anyio.sleep(self._times.retry_period_s)
            started_s = anyio.current_time()
            if await self._try():
                term.deadline = started_s + self._times.renew_deadline_s
            elif self._observed.held_by_other(self.identity, self._clock.steady()):
                term.cancel()
                return

    async def _try(self) -> bool:
        """Acquire or renew the Lease; return False if another holds it or the request failed."""
        if self._lazy and self._lease and self._needs_no_request(self._lazy, self._lease):
            return self._leading
        try:
            is_held = await self._acquire_or_renew()
        except (StatusError, ActorError) as error:
            # A 409 only means that another candidate was faster.
            if self._failures and not (isinstance(error, StatusError) and error.code == 409):
                self._failures.failed(self._task, str(error), self._clock.monotonic())
            return False
        if self._failures:
            self._failures.clear(self._task)
        return is_held

    async def _acquire_or_renew(self) -> bool:
        if self._leading and self._lease is not None:
            # The Lease is almost certainly unchanged: skip the read.
            try:
                return await self._write(self._lease)
            except StatusError as error:
                if error.code != 409:
                    raise
        return await self._look_and_take()

    def _needs_no_request(self, lazy: LazyLeases, lease: Object) -> bool:
        """Renew the Lease, or see that its holder has, in memory."""
        if self._leading:
            version = lease["metadata"]["resourceVersion"]
            return lazy.renew((self._namespace, self._name), version, self._clock)
        renewal = self._unwritten(lease)
        if not (renewal and renewal.is_latest and lazy.is_active_for_masters()):
            return False
        self._observe(lease)
        return self._observed.held_by_other(self.identity, self._clock.steady())

    def _unwritten(self, lease: Object) -> Renewal | None:
        renewal = self._lazy.renewals.get((self._namespace, self._name)) if self._lazy else None
        is_newer = renewal and renewal.version == lease["metadata"]["resourceVersion"]
        return renewal if is_newer else None

    async def _look_and_take(self) -> bool:
        # A standby may read from the cache: a stale record blocks it as long as a fresh one,
        # and an update based on it is rejected.
        at_hand = "" if self._leading else "0"
        try:
            lease = await self._client.get(
                "leases", self._name, self._namespace, resource_version=at_hand
            )
        except StatusError as error:
            if error.code != 404:
                raise
            return await self._create()
        self._observe(lease)
        if self._observed.held_by_other(self.identity, self._clock.steady()):
            return False
        return await self._write(lease)

    def _observe(self, lease: Object) -> None:
        self._lease = lease
        record = LeaseRecord.of(lease)
        if renewal := self._unwritten(lease):
            record = evolve(record, renewed=renewal.timestamp)
        self._observed = self._observed.seen(record, self._clock.steady())

    async def _create(self) -> bool:
        record = self._claim(LeaseRecord())
        lease = {
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {"namespace": self._namespace, "name": self._name},
        }
        self._observe(await self._client.create(record.written_into(lease)))
        return True

    async def _write(self, lease: Object) -> bool:
        record = self._claim(LeaseRecord.of(lease))
        self._observe(await self._client.update(record.written_into(lease)))
        return True

    def _claim(self, before: LeaseRecord) -> LeaseRecord:
        times = self._times
        stamp = self._clock.micro_timestamp()
        return claimed(before, self.identity, times.lease_duration_s, stamp)

    async def _release(self) -> None:
        """Release the Lease if we hold it. On failure it is left to expire."""
        try:
            lease = await self._client.get("leases", self._name, self._namespace)
            record = LeaseRecord.of(lease)
            if record.holder == self.identity:
                stamp = self._clock.micro_timestamp()
                self._observe(
                    await self._client.update(released(record, stamp).written_into(lease))
                )
        except StatusError, ActorError:
            return
