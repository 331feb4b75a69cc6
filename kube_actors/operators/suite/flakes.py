"""Finds the one watch event or write whose short delay makes a test fail every time. Pure.

Many tests first run together while all events or all writes of one resource lag. For a test that
fails then, ``explain`` tries the calls around its failure one by one.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from kube_actors.operators.suite import judge
from kube_actors.operators.suite.confirmation import Bug, Steps
from kube_actors.operators.suite.kinds import EVENT, Kind
from kube_actors.operators.suite.record import DELAYS_S, Lag, Point, Run, SuiteRunPlan

ATTEMPTS: Final = 4
"""How often a test that may be flaky runs without a delay, until it passes."""
_SUSPECTS_MAX: Final = 8
_RUNS: Final = 4
"""A delay explains a test only if the test fails at one assertion in all of this many runs."""


def lags_of(kinds: Iterable[Kind]) -> list[Lag]:
    """Return a delay for each resource that these calls write or watch, the shortest first."""
    delayed = (kind for kind in kinds if kind.verb == EVENT or kind.is_change)
    targets = sorted({(kind.verb == EVENT, kind.resource) for kind in delayed}, reverse=True)
    return [Lag(*target, seconds) for seconds in DELAYS_S.values() for target in targets]


def explain(lag: Lag, baseline: Run) -> Steps[Bug | None]:
    """Find the one write or watch event whose delay fails a test. ``baseline`` is a passing run."""
    lagged = yield SuiteRunPlan(lag=lag)
    if not lagged.outcome.failure:
        return None
    for point in list(_suspects(lag, lagged, baseline))[:_SUSPECTS_MAX]:
        if bug := (yield from confirm((yield SuiteRunPlan(point)), baseline)):
            return bug
    return None


def confirm(delayed: Run, baseline: Run) -> Steps[Bug | None]:
    """Return a finding if a run with one delay has failed, and always fails in the same place."""
    if not (symptom := judge.flaky_test(delayed)):
        return None
    for _ in range(_RUNS - 1):
        if judge.flaky_test((yield delayed.plan)) != symptom:
            return None
    return Bug(symptom, delayed, (_RUNS, _RUNS), tuple(judge.surplus(delayed, [baseline])))


def _suspects(lag: Lag, lagged: Run, baseline: Run) -> Iterator[Point]:
    """Yield the delayed calls, by their distance from the moment at which the test failed.

    An event is recorded when it is sent, so the one that the test has missed is the next one.
    """
    before = [call for call in lagged.calls if call.at_s <= judge.failed_s(lagged)]
    made = {(call.kind, call.nth) for call in before if lag.delays(call.kind)}
    delayed = [call for call in baseline.calls if lag.delays(call.kind)]
    last = max((i for i, call in enumerate(delayed) if (call.kind, call.nth) in made), default=-1)
    at = last + lag.of_events
    for _, call in sorted(enumerate(delayed), key=lambda pair: (abs(pair[0] - at), pair[0])):
        yield Point(lag.fault, call.kind, call.nth)
