"""How long to wait for an operator, as learned from its requests. Pure.

Silence does not prove that an operator is done: it may be between two polls, waiting for a leader's
lease to expire, or backing off after an error.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from itertools import pairwise
from math import inf

from attrs import evolve

from kube_actors.faults import EVENTS, WRITES, Traced
from kube_actors.operators.comparison import Mask
from kube_actors.operators.definition import OperatorTest
from kube_actors.operators.record import (
    NOISE,
    Change,
    Key,
    Moment,
    Record,
    Remark,
    Timing,
    is_successful_write,
    is_write,
    key_of,
)

_FIRST_POLL_S = 65.0
"""Before a poll period is known, the next poll is awaited at least this long."""
_LEADER_LEASE_MAX_S = 300.0
"""A longer lease locks something else, such as a node under maintenance."""
_POLLS_MAX = 10
_READS = ("get", "list")


def initial_timing(test: OperatorTest) -> Timing:
    """Return the timing of the first run, which lingers after each step to see late writes."""
    return Timing(test.settle_s, linger_s=max(test.operator.linger_s, test.settle_s / 3))


def extended(test: OperatorTest, timing: Timing) -> Timing:
    """Return the timing of a run that confirms a violation."""
    return evolve(timing, settle_s=timing.settle_s * (4 if test.operator.real_time else 5))


def learn_timing(test: OperatorTest, record: Record, mask: Mask) -> Timing:
    """Derive the timing of all further runs from the first fault-free one."""
    pace = test.operator.pace
    moments = [moment for moment in record.moments if 0 <= moment.step <= len(test.steps)]
    polls = {resource: period_s / pace for resource, period_s in _poll_periods(moments)}
    steps_s = [0.0] * (len(test.steps) + 1)
    began_s = {moment.step: moment.at_s for moment in reversed(moments)}
    for at_s, step, _ in reactions(moments, mask):
        took_s = at_s - began_s[step]
        # The quiet period covers quick reactions, and the wait for the next poll covers a poller's.
        if step and took_s / pace > test.quiet_s / 2 + max(polls.values(), default=0):
            steps_s[step] = took_s / pace
    if getattr(test.operator, "skips_idle", False):
        steps_s = list(map(max, steps_s, _dialling_s(record, len(test.steps))))
    backoff_s = max(_backoffs(moments), default=0) / pace
    needed_s = 2 * (max(steps_s) + max(polls.values(), default=0) + record.lease_s + backoff_s)
    return Timing(
        max(test.settle_s, needed_s),
        linger_s=initial_timing(test).linger_s,
        learned=True,
        steps_s=tuple(steps_s),
        polls_s=polls,
        lease_s=record.lease_s,
        backoff_s=backoff_s,
    )


def with_recorded_steps(test: OperatorTest, timing: Timing, record: Record) -> Timing:
    """Make each step last as long as in a run. A timer may start in one step and end in another."""
    began_s = {moment.step: moment.at_s for moment in reversed(record.moments)}
    starts_s = [began_s.get(step, record.lasted_s) for step in range(1, len(test.steps) + 2)]
    steps_s = ((end_s - start_s) / test.operator.pace for start_s, end_s in pairwise(starts_s))
    return evolve(timing, steps_s=(0.0, *steps_s))


def _dialling_s(record: Record, steps: int) -> Iterator[float]:
    """Yield for each step the seconds from its start to its last failed connection.

    An operator's worker handles no event while it is trying to connect.
    """
    began_s = {moment.step: moment.at_s for moment in reversed(record.moments)}
    yield 0.0
    for step in range(1, steps + 1):
        start_s, end_s = began_s.get(step, inf), began_s.get(step + 1, inf)
        delays = (at_s - start_s for at_s, _ in record.refusals if start_s <= at_s < end_s)
        yield max(delays, default=0.0)


def last_change_s(test: OperatorTest, record: Record, mask: Mask) -> float:
    """Return how long after the last step the operator made its last change."""
    moments = [moment for moment in record.moments if moment.step == len(test.steps)]
    late_s = (moment.at_s - moments[0].at_s for moment in reactions(moments, mask))
    return max(late_s, default=0) / test.operator.pace


def describe_timing(timing: Timing) -> str:
    """Describe the waits and their reasons in one line."""
    learned = {
        "poll period": max(timing.polls_s.values(), default=0),
        "lease": timing.lease_s,
        "back-off": timing.backoff_s,
        "slowest step": max(timing.steps_s, default=0),
    }
    reasons = ", ".join(f"{name} {value:.0f} s" for name, value in learned.items() if value >= 1)
    text = f"waited up to {timing.settle_s:.0f} s to converge"
    return f"{text}; learned {reasons}" if reasons else text


def _poll_periods(moments: list[Moment]) -> Iterator[tuple[str, float]]:
    """Yield the unwatched resources that are read repeatedly with no watch event as the cause."""
    watched = set()
    last_s: dict[str, float] = {}
    gaps: dict[str, list[float]] = defaultdict(list)
    for at_s, _, event in moments:
        if isinstance(event, Remark) and event.who == "operator":
            last_s.clear()
        elif not isinstance(event, Traced) or event.resource in ("", *NOISE):
            continue
        elif event.event in EVENTS:
            last_s.clear()
        elif event.verb == "watch":
            watched.add(event.resource)
        elif event.verb in _READS and event.code:
            gaps[event.resource].append(at_s - last_s.get(event.resource, at_s))
            last_s[event.resource] = at_s
    for resource, gaps_s in gaps.items():
        if resource not in watched and sum(gap > max(gaps_s) / 2 for gap in gaps_s) >= 2:
            yield resource, max(gaps_s)


def reactions(moments: list[Moment], mask: Mask) -> Iterator[Moment]:
    """Yield the changes that the operator made to fields that are compared."""
    writes = [
        moment.what
        for moment in moments
        if isinstance(moment.what, Traced) and is_write(moment.what)
    ]
    versions = {line.version for line in writes}
    deleted = {key_of(line) for line in writes if line.verb == "delete"}
    for moment in moments:
        change = moment.what
        if not isinstance(change, Change):
            continue
        if (change.revision in versions or change.key in deleted) and mask.matters(change):
            yield moment


def _backoffs(moments: list[Moment]) -> Iterator[float]:
    """Yield for each request the time since it last failed, or 0 if it is not a retry."""
    failed_s: dict[tuple[int, str], float] = {}
    for at_s, step, event in moments:
        if isinstance(event, Traced) and event.code and event.resource not in NOISE:
            yield at_s - failed_s.pop((step, event.about), at_s)
            if event.code >= (429 if event.verb == "create" else 409):
                failed_s[step, event.about] = at_s


class PendingWork:
    """Infers from a run's requests whether a silent operator awaits a lease, a retry or a poll.

    Args:
        timing: The run's timing.
        pace: The cluster's seconds for each of the operator's. All times here are the cluster's.
        mask: Says which changes a poller has to see.
        lease_duration: Returns the seconds for which a Lease is valid.
    """

    def __init__(
        self, timing: Timing, pace: float, mask: Mask, lease_duration: Callable[[Key], float]
    ) -> None:
        self._timing = timing
        self._pace = pace
        self._mask = mask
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
        """Update the inferred state with the next entry of the run's record."""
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
            elif event.verb in _READS:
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
        """Check whether the operator found its lease taken, and may still acquire it."""
        return not self._leading and now_s < self._lease_ends_s

    def awaits_retry(self, now_s: float) -> bool:
        """Check whether an injected error may still be followed by a retry."""
        limit_s = max(self._timing.linger_s, 2 * self._timing.backoff_s) * self._pace
        return any(now_s < at_s + limit_s for at_s in self._failed_s.values())

    def awaits_poll(self, now_s: float, resources: Collection[str]) -> bool:
        """Check whether the operator polls one of ``resources``, and has not seen every change."""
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
            if self._mask.matters(change):
                return True
        return False
