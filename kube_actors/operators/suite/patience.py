"""Gives an operator more time than its test does, by delaying a request of the test. Pure.

The clock is shared by the test and the operator, so a test's timeout cannot be stretched. But while
the test waits for a response, it does not end, and the operator's back-off runs out.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from kube_actors.operators.suite.judge import READS, Symptom, failed_s, is_work, retry_of
from kube_actors.operators.suite.kinds import EVENT, OWNED
from kube_actors.operators.suite.record import PATIENCE_S, Call, Hold, Run, clients_of

_RELIST_S: Final = 5.0
"""A client library lists again within this time after its watch has broken."""


def find_holds(run: Run, symptom: Symptom, *, may_reorder: bool) -> list[Hold]:
    """Return delays that may block the test, so that the operator gets more time.

    No request says who sent it, so the likeliest requests of the test come first. With
    ``may_reorder``, the test may also be blocked before the fault, at the write that set the
    operator to work.
    """
    operators = clients_of(run.hit, run.calls) & run.separate_clients if run.hit else set()
    calls = [
        call
        for call in filter(is_work, run.calls)
        if not (call.is_from_pod or call.client in operators or call.kind.verb == EVENT)
    ]
    holds = list[Hold]()
    if symptom.invariant == "finalizers":
        stuck = {(each.resource, each.name) for each in run.terminating}
        deletions = (call for call in calls if call.kind.verb == "delete")
        holds += [_of_response(c) for c in deletions if (c.kind.resource, c.name) in stuck][:1]
    if hit := run.hit:
        after = [call for call in calls if call.at_s > hit.at_s]
        reads = [call for call in after if call.kind.verb in READS and call.at_s <= failed_s(run)]
        holds += _of_polls(reads, hit)
        if may_reorder:
            holds += map(_of_response, list(triggers(calls, hit))[:2])
        clean_up = (c for c in after if c.at_s > failed_s(run) or c.kind.verb == "delete")
        holds += [Hold(call.kind, PATIENCE_S) for call in clean_up][:1]
    return list(dict.fromkeys(holds))


def _of_polls(reads: Sequence[Call], hit: Call) -> Iterator[Hold]:
    """Yield delays of the read with which the test probably waited for the operator."""
    if not reads:
        return
    ((most_frequent, _),) = Counter(call.kind for call in reads).most_common(1)
    for kind in dict.fromkeys((reads[-1].kind, most_frequent)):
        last_s = max(call.at_s for call in reads if call.kind == kind)
        yield Hold(kind, PATIENCE_S, after_fault_s=(last_s - hit.at_s) / 2)
    yield Hold(reads[-1].kind, PATIENCE_S)


def triggers(calls: Sequence[Call], hit: Call) -> Iterator[Call]:
    """Yield the writes before a fault that probably come from the test, the latest first."""
    owned = {(call.kind.resource, call.name) for call in calls if OWNED in call.kind.fields}
    for call in reversed(calls):
        resource, _, subresource = call.kind.resource.partition("/")
        # An operator writes the objects that it owns, and the status of those that it does not own.
        is_tests = ((resource, call.name) in owned) == (subresource == "status")
        has_finalizers = any("finalizers" in name for name in call.kind.fields)
        if call.is_applied and call.at_s < hit.at_s and is_tests and not has_finalizers:
            yield call


def _of_response(call: Call) -> Hold:
    return Hold(call.kind, PATIENCE_S, call.nth, is_of_response=True)


def time_given_s(run: Run) -> float:
    """Return for how long the operator was free to recover while the test was blocked; else 0."""
    if not run.held or bool(run.plan.point) != bool(run.hit) or run.has_operator_stopped:
        return 0.0
    since_s = max(run.held.at_s, run.hit.at_s if run.hit else 0.0)
    if run.is_cut:
        return run.outcome.duration_s - since_s
    if run.outcome.duration_s < run.release_s or run.held.at_s < failed_s(run) < run.release_s:
        return 0.0
    return PATIENCE_S if run.release_s - since_s > PATIENCE_S * 0.9 else 0.0


def resumed_late(patient: Run, failed: Run) -> bool:
    """Check whether the operator went on with its work after the test would have given up."""
    if not (patient.hit and patient.held and failed.hit):
        return False
    given_up_s = max(patient.hit.at_s + failed_s(failed) - failed.hit.at_s, patient.held.at_s)
    writes = (call for call in filter(is_work, patient.calls) if call.is_applied)
    late = [call for call in writes if given_up_s < call.at_s < patient.release_s]
    if patient.hit.kind.verb == EVENT:
        return bool(late) and late[0].at_s < given_up_s + _RELIST_S
    retry = retry_of(patient)
    # A timer's unrelated writes prove nothing, unless the request itself has been executed.
    return retry is not None and retry.at_s < patient.release_s and bool(late)
