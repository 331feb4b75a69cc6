"""Waits during a test run until the operator is idle, or the expected state is reached."""

from collections.abc import Callable, Collection

import anyio

from kube_actors.faults import WRITES, Traced
from kube_actors.host import coarse_jumps
from kube_actors.operators.plan import READS, OperatorTest
from kube_actors.operators.record.events import Change, Key, Moment, Remark
from kube_actors.operators.record.incidents import Incident, IncidentType
from kube_actors.operators.record.record import (
    OperatorRecord,
    Timing,
    is_successful_write,
    is_write,
    key_of,
    reactions,
)
from kube_actors.operators.run.observer import Observer, lock_duration_s
from kube_actors.operators.run.real_pods import RealPods
from kube_actors.operators.run.supervisor import Supervisor
from kube_actors.operators.run.user import User

_FIRST_POLL_S = 65.0
"""Before a poll period is known, the next poll is awaited at least this long."""
_LEADER_LEASE_MAX_S = 300.0
"""The longest Lease that counts as leader election. Longer ones lock, say, a node under repair."""
_POLLS_MAX = 10

START_S = 120.0
"""The time that a cluster or an operator may take to start."""
_PODS_MAX_S = 600.0
"""The longest wait for real pods in one go, since an operator may replace them for ever."""
_RECHECK_S = 10.0
"""The longest pause between checks of a wait's condition while no object changes.

It applies when idle time is skipped, where each check costs a clock jump.
"""


class PendingWork:
    """Infers from a run's requests whether a silent operator awaits a lease, a retry or a poll.

    Args:
        timing: How long the run waits for the operator.
        pace: Cluster seconds per second of the operator. All times here are cluster time.
        matters: Returns whether an operator that polls must see a given change of an object.
        lease_duration: Returns the seconds for which a Lease is valid.
    """

    def __init__(
        self,
        timing: Timing,
        pace: float,
        matters: Callable[[Change], bool],
        lease_duration: Callable[[Key], float],
    ) -> None:
        self._timing = timing
        self._pace = pace
        self._matters = matters
        self._lease_duration = lease_duration
        self._changes: list[tuple[float, Change]] = []
        self._not_polled: set[str] = set()
        self._step_s = 0.0
        self.lease_s = 0.0
        self._restart(0.0)

    def _restart(self, at_s: float) -> None:
        self._read_s: dict[str, float] = {}
        self._watched: set[str] = set()
        self._failed_s: dict[str, float] = {}
        self._injected: set[str] = set()
        self._leading = False
        self._lease_ends_s = 0.0
        self._step_s = at_s

    def add(self, moment: Moment) -> None:
        """Update what the operator is presumed to wait for, from the next event of the run."""
        at_s, _, event = moment
        if isinstance(event, Change):
            self._changes.append((at_s, event))
        elif isinstance(event, Remark):
            if event.who == "operator":
                self._restart(at_s)
            elif event.who == "user":
                self._step_s = at_s
        elif event.resource == "leases" or self._lease_duration(key_of(event)):
            self._add_lease_request(at_s, event)
        elif event.fault in ("status", "lose-answer"):
            self._injected.add(event.resource)
        elif event.code:
            self._failed_s.pop(event.resource, None)
            if event.resource in self._injected:
                self._injected.remove(event.resource)
                self._failed_s[event.resource] = at_s
            if event.verb == "watch":
                self._watched.add(event.resource)
            elif event.verb in READS:
                self._read_s[event.resource] = at_s
            if self._lease_ends_s and is_successful_write(event):
                self._leading = True

    def _add_lease_request(self, at_s: float, line: Traced) -> None:
        """Infer from a lease request whether the operator leads, or how long it may have to wait.

        Node heartbeats, and leases too long for a leader election, are ignored.
        """
        if not (line.code and line.name) or line.namespace == "kube-node-lease":
            return
        duration_s = self._lease_duration(key_of(line))
        if duration_s > _LEADER_LEASE_MAX_S:
            return
        self.lease_s = max(self.lease_s, duration_s)
        if line.verb in WRITES and line.code < 300:
            self._leading = True
        elif not self._lease_ends_s and line.code in (200, 409):
            # A candidate counts from when it first saw the lease, and then retries at intervals.
            self._lease_ends_s = at_s + 2 * duration_s * self._pace

    def awaits_lease(self, now_s: float) -> bool:
        """Check whether the operator found its leader lease taken, and may still acquire it."""
        return not self._leading and now_s < self._lease_ends_s

    def awaits_retry(self, now_s: float) -> bool:
        """Check whether the operator may still retry a request that got an injected error."""
        limit_s = max(self._timing.linger_s, 2 * self._timing.backoff_s) * self._pace
        return any(now_s < at_s + limit_s for at_s in self._failed_s.values())

    def awaits_poll(self, now_s: float, resources: Collection[str]) -> bool:
        """Check whether the operator has yet to see a change by polling one of ``resources``."""
        timing = self._timing
        for resource in (self._read_s.keys() & resources) - self._watched - self._not_polled:
            if timing.learned:
                period_s = timing.polls_s.get(resource, 0) * self._pace
                poll_timeout_s = 1.5 * period_s
                step_timeout_s = _POLLS_MAX * period_s
            elif self._watched.intersection(resources):
                continue  # It reads this one on demand, or else the run lingers for its poll.
            else:
                poll_timeout_s = max(timing.settle_s, _FIRST_POLL_S) * self._pace
                step_timeout_s = 2 * poll_timeout_s
            read_s = self._read_s[resource]
            if now_s > read_s + poll_timeout_s and not timing.learned:
                self._not_polled.add(resource)
            deadline_s = min(read_s + poll_timeout_s, self._step_s + step_timeout_s)
            if now_s < deadline_s and self._changed_since(read_s):
                return True
        return False

    def _changed_since(self, since_s: float) -> bool:
        for at_s, change in reversed(self._changes):
            if at_s < since_s:
                break
            if self._matters(change):
                return True
        return False


class Waiter:
    """Waits, between the steps of one run, until the operator has finished reacting."""

    def __init__(
        self,
        test: OperatorTest,
        timing: Timing,
        matters: Callable[[Change], bool],
        record: OperatorRecord,
        observer: Observer,
        supervisor: Supervisor,
        user: User,
        real_pods: RealPods | None = None,
    ) -> None:
        self._real_pods = real_pods
        self._pods_waited_s = 0.0
        self._test = test
        self._timing = timing
        self._record = record
        self._observer = observer
        self._supervisor = supervisor
        self._user = user
        self._pace = test.operator.pace
        self._skips_idle = getattr(test.operator, "skips_idle", False)
        self._matters = matters
        self._pending = PendingWork(timing, self._pace, matters, self._lease_duration)
        self._moments_seen = 0
        self.awaits_polls = True
        self.stride_s = 0.0
        """The shortest clock jump while a silent operator awaits a lease, retry or deadline."""

    async def sleep(self, seconds: float) -> None:
        """Sleep for ``seconds`` on the operator's clock, which may be slower than the cluster's."""
        if seconds > 0:
            await anyio.sleep(seconds * self._pace)

    async def until(self, may_stop: Callable[[], bool]) -> None:
        """Wait until the operator is quiet and ``may_stop`` returns True.

        An operator that backs off is quiet too, so ``may_stop`` is asked again for up to
        ``settle_s``.
        """
        own_deadline_s = anyio.current_time() + self._timing.settle_s * self._pace
        began_waited_s, began_pulled_s = self._pods_waited_s, self._observer.pulled_s
        while True:
            await self.quiescence()
            pulled_s = self._observer.pulled_s - began_pulled_s
            waited_s = min(self._pods_waited_s - began_waited_s, _PODS_MAX_S + pulled_s)
            deadline_s = own_deadline_s + waited_s
            if anyio.current_time() >= deadline_s or may_stop():
                return
            if self._skips_idle:
                changes = self._observer.changes
                recheck_s = min(anyio.current_time() + _RECHECK_S, deadline_s)
                while self._observer.changes == changes and anyio.current_time() < recheck_s:
                    await self._doze()

    async def retries(self) -> None:
        """Wait until the operator retries the requests that faults failed; a retry may do harm."""
        while self._update_pending().awaits_retry(self._observer.elapsed_s):
            await (self._doze() if self._skips_idle else self.sleep(self._test.quiet_s))

    async def linger(self) -> None:
        """Wait until the operator has changed nothing for ``linger_s``, or ``settle_s`` passes."""
        observer = self._observer
        linger_s = self._timing.linger_s * self._pace
        deadline_s = observer.elapsed_s + max(self._timing.settle_s * self._pace, linger_s)
        until_s = observer.elapsed_s + linger_s
        while (remaining_s := min(until_s, deadline_s) - observer.elapsed_s) > 1e-3:
            await anyio.sleep(remaining_s)
            changes = reactions(self._record.moments, self._matters)
            until_s = max((moment.at_s for moment in changes), default=0) + linger_s
        await self.quiescence()

    async def quiescence(self, at_least_s: float = 0.0) -> None:
        """Wait until the operator is quiet, and no lease, poll or real pod is still pending."""
        observer = self._observer
        supervisor = self._supervisor
        pace = self._pace
        quiet_s = self._test.quiet_s * pace
        settle_s = self._timing.settle_s * pace
        await self.sleep(at_least_s)
        changed = self._user.changed if self.awaits_polls else ()
        # Waiting for one of those postpones both deadlines. Being busy postpones only the
        # deadline for settling, and not beyond the final one.
        observer.last_activity_s = anyio.current_time()
        settle_deadline_s = observer.last_activity_s + settle_s
        final_deadline_s = settle_deadline_s + START_S * pace
        check_interval_s = quiet_s / 4
        awaits_lease = False
        pods_deadline_s = observer.last_activity_s + _PODS_MAX_S - observer.pulled_s
        while (now_s := anyio.current_time()) < observer.last_activity_s + quiet_s:
            dozes = awaits_lease and self._skips_idle
            await (self._doze() if dozes else anyio.sleep(check_interval_s))
            slept_s = anyio.current_time() - now_s
            awaits_lease = self._update_pending().awaits_lease(observer.elapsed_s)
            awaits_pods = now_s < pods_deadline_s + observer.pulled_s and self._pods_are_changing()
            self._pods_waited_s += slept_s * awaits_pods
            awaits_poll = self._pending.awaits_poll
            if awaits_lease or awaits_pods or awaits_poll(observer.elapsed_s, changed):
                observer.last_activity_s = anyio.current_time()
                final_deadline_s += slept_s
                settle_deadline_s += slept_s
            # On an overloaded machine, it may be the cluster that has had no CPU time.
            elif dozes or supervisor.is_busy or slept_s > 2 * check_interval_s:
                observer.last_activity_s = anyio.current_time()
                settle_deadline_s += slept_s
            if now_s > final_deadline_s and not supervisor.has_reached_api:
                observer.observe(Incident(IncidentType.API_UNUSED))
                break
            if now_s > min(settle_deadline_s, final_deadline_s):
                last_write = [line.about for line in self._record.lines if is_write(line)][-1:]
                if not self._may_keep_retrying():
                    observer.on_not_quiescent(
                        Incident(IncidentType.NO_QUIESCENCE, "".join(last_write))
                    )
                break

    def _pods_are_changing(self) -> bool:
        return self._real_pods is not None and self._real_pods.are_changing()

    async def _doze(self) -> None:
        """Wait for the next recorded event, for up to twice ``quiet_s``, skipping idle time."""
        observer, quiet_s = self._observer, self._test.quiet_s
        is_silent = anyio.current_time() >= observer.last_work_s + quiet_s
        self._record.has_coarse_jumps |= is_silent and self.stride_s > 0
        with (
            coarse_jumps(self.stride_s if is_silent else 0),
            anyio.move_on_after(2 * quiet_s if is_silent else quiet_s),
        ):
            await observer.next_moment().wait()

    def _may_keep_retrying(self) -> bool:
        step = self._observer.step
        return 0 < step <= len(self._test.steps) and self._test.steps[step - 1].unsatisfiable

    def _update_pending(self) -> PendingWork:
        for moment in self._record.moments[self._moments_seen :]:
            self._pending.add(moment)
        self._moments_seen = len(self._record.moments)
        self._record.lease_s = self._pending.lease_s
        return self._pending

    def _lease_duration(self, key: Key) -> float:
        return lock_duration_s(self._observer.objects.get(key, {}))
