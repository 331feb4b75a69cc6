"""Reads the runs of a user's test: what went wrong, and whose request a fault has hit. Pure."""

import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from kube_actors.apiserver.faults import INJECTED
from kube_actors.campaign import Exempted, Exemption
from kube_actors.operators.record.incidents import HOT_LOOP_WINDOW_S
from kube_actors.operators.record.record import NOISE
from kube_actors.operators.suite.kinds import EVENT, OWNED, WRITES
from kube_actors.operators.suite.record import (
    ERROR_LASTS_S,
    PATIENCE_S,
    STALE_WATCH,
    WATCH_LAG_S,
    Call,
    Hold,
    Point,
    Run,
)

FLAKY: Final = "flaky-test"
HOT_LOOP_WRITES: Final = 100
_AT_ONCE_S: Final = 1.0
_SAME_RECONCILE_S: Final = 0.2
READS: Final = ("get", "list")
_COUNTED: Final = re.compile(
    r"(?<![a-z])(events?|calls|call[_ ]count|called|invocations|attempts|metrics?"
    r"|reconcil(es|iations)|logs?|caplog"
    r"|(request|reconcile)[_ ]count|(len ?\(|num[_ ])[\w. ]*requests)(?![a-z])"
)

OWN_REQUEST: Final = Exemption(
    "own-request",
    "The fault hit a request or a watch of the test itself: the test waits while that request is "
    "delayed, fails at once with the injected error, or fails within a second of a watch's fault.",
)
IMPATIENT: Final = Exemption(
    "impatient", "The operator recovers if it gets more time than the test gives it."
)
COUNTS: Final = Exemption(
    "counts",
    "The failed assertion is about Events, logs or the number of calls, and the operator made its "
    "write.",
)
NOT_BLOCKED: Final = Exemption(
    "not-blocked",
    "The test could not be kept waiting during a lifecycle fault: it fails from the delay alone, "
    "or the delayed request is not its own.",
)
PASSES_ALONE: Final = Exemption(
    "passes-alone",
    "The test did not pass in one process with other tests, without faults, and then passed alone.",
)
NOT_CONFIRMED: Final = Exemption(
    "not-confirmed", "The test failed once, and then passed twice with the same fault."
)
STILL_FINDINGS: Final = {
    OWN_REQUEST: (
        "an injected error that the test quotes from a status or the operator's log; an object too "
        "many, from a stale cache"
    ),
    IMPATIENT: f"a failure that outlasts {PATIENCE_S:.0f} s, or 75 s of real time",
    COUNTS: "an object too many or too few; a number or a phase that no fault-free run wrote",
    NOT_BLOCKED: "a test that passes with the delay, and fails with the fault behind that delay",
    PASSES_ALONE: "a test that also fails alone, which counts as not tested",
    NOT_CONFIRMED: "a failure that recurs twice; one that recurs once counts as not tested",
}
"""Each exemption of ``--suite``, with the most similar observations that it does not excuse."""


def exempted(exemption: Exemption, test: str, point: Point | None) -> Exempted:
    """Return the use of an exemption for a run of a test."""
    return Exempted(exemption, f"`{' '.join(point.kind[:2])}` in {test}" if point else test)


class Symptom(NamedTuple):
    """What is wrong in a run. Two runs that go wrong in the same way have equal symptoms.

    ``subject`` is the place of the assertion, the repeated write, or the resource that is stuck.
    """

    invariant: str
    subject: str


def symptoms_of(run: Run, baselines: Sequence[Run], without: Collection[str]) -> list[Symptom]:
    """Return the symptoms of a run that no fault-free run in ``baselines`` has."""
    usual = {symptom for baseline in baselines for symptom in _symptoms(baseline)}
    new = (each for each in _symptoms(run) if each not in usual and each.invariant not in without)
    return list(dict.fromkeys(new))


def _symptoms(run: Run) -> Iterator[Symptom]:
    if failure := run.outcome.failure:
        yield Symptom("suite", failure.location)
    if call := hot_loop(run):
        yield Symptom("quiescence", f"{call.kind.verb} {call.kind.resource}")
    if not failure:  # A failed test may have left out a step that a finalizer waits for.
        yield from (Symptom("finalizers", stuck.resource) for stuck in run.terminating)


def flaky_test(delayed: Run) -> Symptom | None:
    """Return the symptom of a run in which one call came late, if its test has failed."""
    failure = delayed.outcome.failure
    return Symptom(FLAKY, failure.location) if failure and delayed.hit else None


def missing_permission(permission: str) -> Symptom:
    """Return the symptom of a request of the operator that its role denies."""
    return Symptom("permissions", permission)


def hot_loop(run: Run) -> Call | None:
    """Return a write in the middle of a hot loop, in which one request comes again and again.

    Tests often give their operator a period of some milliseconds. So writes without effect, which
    cannot trigger one another, must come faster than such a timer.
    """
    repeats: dict[object, list[Call]] = {}
    for call in filter(is_work, run.calls):
        is_during_fault = run.hit and 0 <= call.at_s - run.hit.at_s < ERROR_LASTS_S
        if call.kind.verb in WRITES and not is_during_fault:
            calls = repeats.setdefault((call.kind[:2], call.name, call.kind.is_change), [])
            calls.append(call)
            window = calls[-HOT_LOOP_WRITES:]
            limit_s = HOT_LOOP_WINDOW_S if call.kind.is_change else _AT_ONCE_S
            if len(window) == HOT_LOOP_WRITES and call.at_s - window[0].at_s < limit_s:
                return window[HOT_LOOP_WRITES // 2]
    return None


def failed_s(run: Run) -> float:
    """Return the time by which the test had failed, or else the end of the run."""
    return run.outcome.failure.at_s if run.outcome.failure else run.outcome.duration_s


def quotes_fault(run: Run) -> bool:
    """Check whether the test itself has received the injected error, and failed at once.

    A test may also quote the error from the operator's log, or from a status.
    """
    failure, hit = run.outcome.failure, run.hit
    if not (failure and hit) or run.has_stored_error or hit.client in run.separate_clients:
        return False
    is_at_once = failure.at_s < hit.at_s + ERROR_LASTS_S + _AT_ONCE_S
    return is_at_once and bool(failure.location) and INJECTED in failure.message


def blocking_hold(run: Run, call: Call) -> Hold:
    """Return a delay of a run's call that outlasts the test, unless the test waits for the call."""
    rest_s = 2 * (run.outcome.duration_s - call.at_s) + 30
    # The run may not have shown the test's longest timeout.
    # A cut run tells less, so a test that failed at once, and is the likely sender, gets longer.
    is_likely = run.outcome.failure and failed_s(run) < call.at_s + _AT_ONCE_S
    real_max_s = 40.0 if is_likely else 10.0
    return Hold(call.kind, rest_s + PATIENCE_S, call.nth, real_max_s=real_max_s, min_s=rest_s)


def has_waited(probe: Run, *, can_hang: bool) -> bool:
    """Check whether the test blocked on a delayed request, which shows that the test sent it.

    A test does not wait for its operator's request: it times out, or ends without that request.
    If it ``can_hang``, its timeout is unknown, and only its polls show that it goes on.
    """
    failure = probe.outcome.failure
    # The delay can itself make the test's request fail, as with a conflict.
    fails_afterwards = failure and failure.location and failure.at_s >= probe.release_s
    has_ended = (failure and not fails_afterwards) or probe.outcome.duration_s < probe.release_s
    if not probe.held or (has_ended and not probe.is_cut):
        return False
    began_s = probe.held.at_s + _AT_ONCE_S
    polls = (call for call in probe.calls if call.kind.verb in READS and is_work(call))
    return not (
        (can_hang or probe.is_cut) and any(began_s < call.at_s < probe.release_s for call in polls)
    )


def fails_with_watch(run: Run) -> bool:
    """Check whether the test failed while a watch was disturbed, or just afterwards."""
    if not (run.hit and run.plan.point and run.hit.kind.verb == EVENT and run.outcome.failure):
        return False
    lag_s = WATCH_LAG_S if run.plan.point.fault == STALE_WATCH else 0.0
    return failed_s(run) < run.hit.at_s + lag_s + _AT_ONCE_S


def surplus(run: Run, baselines: Sequence[Run]) -> list[str]:
    """List the objects that a run created or deleted beyond those of any fault-free run.

    A request that no fault-free run made is not counted: those runs may have ended too early.
    """
    usual_counts = Counter[str]()
    for baseline in baselines:
        usual_counts |= _creations_and_deletions(baseline)
    return [
        f"`{request}` succeeded {count} times, not {usual_counts[request]}"
        for request, count in _creations_and_deletions(run).items()
        if count > usual_counts[request] > 0
    ]


def unusual_values(run: Run, baselines: Sequence[Run]) -> list[str]:
    """List the fields to which a run last wrote a value that no fault-free run wrote."""
    usual_values = list(map(_written_values, baselines))
    found = []
    for field, values in _written_values(run).items():
        usual = [set(each.get(field, ())) for each in usual_values]
        is_constant = usual and usual[0] and all(each == usual[0] for each in usual)
        if is_constant and values[-1] not in usual[0]:
            found.append(f"{field} became {values[-1]}, not {' or '.join(sorted(usual[0]))}")
    return found


def is_work(call: Call) -> bool:
    """Check whether an API call is for a resource other than Events, Leases and similar noise."""
    return call.kind.resource not in NOISE


def _changes_before_failure(run: Run) -> Iterator[Call]:
    """Yield the writes that took effect, without those of a failed test's clean-up."""
    until_s = failed_s(run)
    return (call for call in filter(is_work, run.calls) if call.is_applied and call.at_s <= until_s)


def _creations_and_deletions(run: Run) -> Counter[str]:
    return Counter(
        f"{call.kind.verb} {call.kind.resource}"
        for call in _changes_before_failure(run)
        if call.kind.verb in ("create", "delete")
    )


def _written_values(run: Run) -> dict[str, list[str]]:
    values: dict[str, list[str]] = {}
    for call in _changes_before_failure(run):
        for path, value in call.values:
            values.setdefault(f"{call.kind.resource.partition('/')[0]} .{path}", []).append(value)
    return values


def retry_of(run: Run) -> Call | None:
    """Return the call that did what the request with the fault was meant to do, if any did."""
    hit = run.hit
    if not hit or hit.kind.verb == EVENT:
        return None
    calls = (call for call in run.calls if call.kind == hit.kind and call.nth >= hit.nth)
    # A failed creation with `generateName` has only a namespace.
    of_object = (call for call in calls if hit.name in (call.name, call.name.rpartition("/")[0]))
    return next((call for call in of_object if 0 < call.code < 300), None)


def lacks_creation(run: Run, baseline: Run) -> bool:
    """Check whether the operator left out an object that follows the fault's request at once."""
    if not (hit := run.hit):
        return False
    usual = next(
        (call for call in baseline.calls if call.kind == hit.kind and call.nth == hit.nth), None
    )
    if not usual:
        return False
    own_clients = baseline.separate_clients & {usual.client}
    made = {call.kind for call in run.calls if call.is_applied}
    return any(
        call.kind not in made and (call.client in own_clients or OWNED in call.kind.fields)
        for call in _changes_before_failure(baseline)
        if call.kind.verb == "create" and 0 < call.at_s - usual.at_s < _SAME_RECONCILE_S
    )


def only_counts(run: Run) -> bool:
    """Check whether the write with the fault was made, and the test failed on a mere count."""
    failure, hit = run.outcome.failure, run.hit
    if not (failure and hit) or (hit.kind.verb != EVENT and not retry_of(run)):
        return False
    reads = [
        call
        for call in run.calls
        if call.kind.verb in READS and hit.at_s < call.at_s <= failure.at_s
    ]
    code = re.sub(r"""(["'`]).*?\1""", "", failure.source)  # An object may have any name.
    words = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", code).lower()
    return bool(_COUNTED.search(words) or (reads and reads[-1].kind.resource == "events"))
