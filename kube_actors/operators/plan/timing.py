"""How long to wait for an operator, as learned from its requests. Pure.

Silence does not prove that an operator is done: it may be between two polls, waiting for a leader's
lease to expire, or backing off after an error.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator
from itertools import pairwise
from math import inf

from attrs import evolve

from kube_actors.faults import EVENTS, Traced
from kube_actors.operators.plan.definition import OperatorTest
from kube_actors.operators.record.events import Change, Moment, Remark
from kube_actors.operators.record.record import NOISE, OperatorRecord, Timing, reactions

READS = ("get", "list")


def initial_timing(test: OperatorTest) -> Timing:
    """Return the timeouts of the first run, which waits long after each step to see late writes."""
    return Timing(test.settle_s, linger_s=max(test.operator.linger_s, test.settle_s / 3))


def extended(test: OperatorTest, timing: Timing) -> Timing:
    """Return longer timeouts, for a rerun that confirms a violation."""
    return evolve(timing, settle_s=timing.settle_s * (4 if test.operator.real_time else 5))


def learn_timing(
    test: OperatorTest, record: OperatorRecord, matters: Callable[[Change], bool]
) -> Timing:
    """Derive the timing of all further runs from the first fault-free run."""
    pace = test.operator.pace
    moments = [moment for moment in record.moments if 0 <= moment.step <= len(test.steps)]
    polls = {resource: period_s / pace for resource, period_s in _poll_periods(moments)}
    steps_s = [0.0] * (len(test.steps) + 1)
    began_s = {moment.step: moment.at_s for moment in reversed(moments)}
    for at_s, step, _ in reactions(moments, matters):
        took_s = at_s - began_s[step]
        # The quiet period covers quick reactions, and the wait for the next poll covers a poller's.
        if step and took_s / pace > test.quiet_s / 2 + max(polls.values(), default=0):
            steps_s[step] = took_s / pace
    if getattr(test.operator, "skips_idle", False):
        steps_s = list(map(max, steps_s, _dialling_s(record, len(test.steps)), strict=False))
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


def with_recorded_steps(test: OperatorTest, timing: Timing, record: OperatorRecord) -> Timing:
    """Return a timing in which each step lasts as long as it did in a recorded run.

    The operator may have a timer that spans two steps.
    """
    began_s = {moment.step: moment.at_s for moment in reversed(record.moments)}
    starts_s = [began_s.get(step, record.lasted_s) for step in range(1, len(test.steps) + 2)]
    steps_s = ((end_s - start_s) / test.operator.pace for start_s, end_s in pairwise(starts_s))
    start_s = record.timing.steps_s[:1] if record.timing else ()
    return evolve(timing, steps_s=(*(start_s or [0.0]), *steps_s))


def late_watch_s(test: OperatorTest, record: OperatorRecord) -> float:
    """Return how long the operator took to watch all that it listed at its start.

    The result is 0 if it did so before the user's first step.
    """
    moments = [moment for moment in record.moments if 0 <= moment.step <= len(test.steps)]
    listed, watched, late_s = set(), set(), 0.0
    for at_s, step, line in moments:
        if not isinstance(line, Traced) or line.resource in watched:
            continue
        if line.verb == "list" and not step:
            listed.add(line.resource)
        elif line.verb == "watch":
            watched.add(line.resource)
            if step and line.resource in listed:
                late_s = at_s - moments[0].at_s
    return late_s / test.operator.pace


def _dialling_s(record: OperatorRecord, steps: int) -> Iterator[float]:
    """Yield for each test step the seconds from its start to the operator's last failed connection.

    An operator's worker handles no event while it is trying to connect.
    """
    began_s = {moment.step: moment.at_s for moment in reversed(record.moments)}
    yield 0.0
    for step in range(1, steps + 1):
        start_s, end_s = began_s.get(step, inf), began_s.get(step + 1, inf)
        delays = (at_s - start_s for at_s, _ in record.refusals if start_s <= at_s < end_s)
        yield max(delays, default=0.0)


def last_change_s(
    test: OperatorTest, record: OperatorRecord, matters: Callable[[Change], bool]
) -> float:
    """Return how long after the last step the operator made its last change."""
    moments = [moment for moment in record.moments if moment.step == len(test.steps)]
    late_s = (moment.at_s - moments[0].at_s for moment in reactions(moments, matters))
    return max(late_s, default=0) / test.operator.pace


def _poll_periods(moments: list[Moment]) -> Iterator[tuple[str, float]]:
    """Yield each resource that the operator polls, with the period in seconds.

    A resource is polled if it is not watched, and is read repeatedly with no watch event as the
    cause.
    """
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
        elif event.verb in READS and event.code:
            gaps[event.resource].append(at_s - last_s.get(event.resource, at_s))
            last_s[event.resource] = at_s
    for resource, gaps_s in gaps.items():
        if resource not in watched and sum(gap > max(gaps_s) / 2 for gap in gaps_s) >= 2:
            yield resource, max(gaps_s)


def _backoffs(moments: list[Moment]) -> Iterator[float]:
    """Yield for each of the operator's requests the time since it last failed; 0 if no retry."""
    failed_s: dict[tuple[int, str], float] = {}
    for at_s, step, event in moments:
        if isinstance(event, Traced) and event.code and event.resource not in NOISE:
            yield at_s - failed_s.pop((step, event.about), at_s)
            if event.code >= (429 if event.verb == "create" else 409):
                failed_s[step, event.about] = at_s
