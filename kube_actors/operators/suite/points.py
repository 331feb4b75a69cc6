"""Finds the injection points of a test in a fault-free run, and rates each of them. Pure."""

from collections.abc import Iterator, Sequence
from enum import IntEnum
from typing import Final, NamedTuple
from zlib import crc32

import orjson

from kube_actors.operators.record.record import NOISE
from kube_actors.operators.suite.judge import is_work
from kube_actors.operators.suite.kinds import EVENT, NO_EFFECT, OWNED, Kind, changes, field_names
from kube_actors.operators.suite.patience import triggers
from kube_actors.operators.suite.record import (
    BEGINS_WITHIN_S,
    BLOCKED_S,
    CONFLICT,
    CRASHES,
    ERROR,
    LEFTOVERS,
    LIFECYCLE_FAULTS,
    LOST_DEPENDENT,
    LOST_RESPONSE,
    SLOW_COLLECTOR,
    SLOW_TERMINATION,
    THROTTLED,
    WATCH_FAULTS,
    Call,
    Dependents,
    Hold,
    Point,
    Run,
    SuiteRunPlan,
)

_CALLS_PER_KIND_MAX: Final = 6


class Promise(IntEnum):
    """How likely a fault at a call is to show a bug. It orders the search, and excludes nothing."""

    HIGH = 0
    """A write of a status, a finalizer or an owned object, or any write of a known operator.

    Also the event of a new object with a generated name, which a stale cache makes twice.
    """
    WRITE = 1
    WATCH_EVENT = 2
    READ = 3
    LOW = 4
    """The call is probably the test's own, or a part of the start of a client library."""


class Candidate(NamedTuple):
    """A point, and what the search needs for its order.

    ``is_repaired`` says that a later write to the same object may repair the damage of the fault.
    ``variant`` tells apart the points of one fault and kind that make different states.
    """

    point: Point
    promise: Promise
    is_repaired: bool
    variant: str = ""


def find_candidates(run: Run) -> list[Candidate]:
    """Return the points of a fault-free run. A kind's most promising calls come first."""
    watches = [call for call in run.calls if call.kind.verb == "watch"]
    operators = run.separate_clients & {call.client for call in watches}
    operators |= {call.client for call in run.calls if call.is_from_pod}
    started_s = watches[0].at_s if watches else 0.0
    last_changes = {(call.kind.resource, call.name): call for call in run.calls if call.is_applied}
    generated = {(call.kind.resource, call.name) for call in run.calls if call.generates_name}
    generated &= {(call.kind.resource, call.name) for call in run.calls if _is_typical(call.kind)}
    calls_by_kind: dict[Kind, list[Call]] = {}
    for call in filter(_can_have_fault, run.calls):
        calls_by_kind.setdefault(call.kind, []).append(call)

    def is_repaired(call: Call) -> bool:
        last = last_changes.get((call.kind.resource, call.name), call)
        return call.is_applied and last is not call and last.kind.verb != "delete"

    def promise(call: Call) -> Promise:
        if call.kind.verb == EVENT:
            is_generated = (call.kind.resource, call.name) in generated
            is_added = call.kind.fields == ("ADDED",)
            return Promise.HIGH if is_added and is_generated else Promise.WATCH_EVENT
        is_of_other = bool(operators) and call.client not in operators
        if is_of_other or call.kind.verb == "watch" or (not operators and call.at_s < started_s):
            return Promise.LOW
        if not call.kind.is_change:
            return Promise.READ
        return Promise.HIGH if operators or _is_typical(call.kind) else Promise.WRITE

    at_requests = [
        Candidate(Point(fault, kind, call.nth), promise(call), is_repaired(call))
        for kind, calls in calls_by_kind.items()
        for call in _representatives(sorted(calls, key=lambda call: (is_repaired(call), -call.nth)))
        for fault in _faults(call, run)
    ]
    return [*at_requests, *_lifecycle_candidates(run)]


def _lifecycle_candidates(run: Run) -> Iterator[Candidate]:
    """Yield the first and the last point of each lifecycle fault at each kind of request."""
    found: dict[tuple[str, Kind], list[Candidate]] = {}
    for call in (each for each in run.calls if each.is_applied and is_work(each)):
        for fault in LIFECYCLE_FAULTS:
            if lifecycle_plan(point := Point(fault, call.kind, call.nth), call, run):
                variant = _state_of(call.dependents) if call.dependents else ""
                candidate = Candidate(point, Promise.HIGH, is_repaired=False, variant=variant)
                found.setdefault(point[:2], []).append(candidate)
    for candidates in found.values():
        yield from dict.fromkeys((candidates[0], candidates[-1]))


def _state_of(dependents: Dependents) -> str:
    """Return a digest of the kinds of some objects, and of the fields in their statuses."""
    objects = (orjson.loads(text) for _, text in dependents.objects)
    changed = (
        (obj["kind"], changes(obj, {}, is_patch=True, subresource="status")) for obj in objects
    )
    states = sorted({(kind, field_names(fields)) for kind, fields in changed})
    return f"{crc32(ascii(states).encode()):08x}"


def lifecycle_plan(point: Point, call: Call, run: Run) -> SuiteRunPlan | None:
    """Plan a lifecycle fault at a call of a fault-free run; None if it cannot happen there.

    The response to a write of the test is delayed until the fault is over and the operator has had
    time to react. So the test never sees the fault itself, and judges only its result.
    """
    is_possible = {
        LEFTOVERS: call.dependents is not None,
        LOST_DEPENDENT: OWNED in call.kind.fields and call.code == 201,
        SLOW_TERMINATION: call.deletes_dependent,
        SLOW_COLLECTOR: call.deletes_owner,
    }
    is_at_tests_write = point.fault in (LEFTOVERS, SLOW_COLLECTOR)
    if not is_possible[point.fault] or (call.is_from_tool and not is_at_tests_write):
        return None
    cause = call if is_at_tests_write else next(triggers(run.calls, call), None)
    if cause is None or cause.is_from_pod or call.at_s - cause.at_s >= BEGINS_WITHIN_S:
        return None
    hold = Hold(cause.kind, BLOCKED_S, cause.nth, is_of_response=True)
    return SuiteRunPlan(
        point, hold, leftovers=call.dependents if point.fault == LEFTOVERS else None
    )


def _can_have_fault(call: Call) -> bool:
    is_noise = call.kind.resource.partition("/")[0] in NOISE
    is_write_in_vain = call.kind.fields == NO_EFFECT or (call.kind.is_change and call.code >= 300)
    return not (is_noise or is_write_in_vain or call.is_from_tool)


def _is_typical(kind: Kind) -> bool:
    typical = ("status", "metadata.finalizers", OWNED)
    return any(name.startswith(typical) for name in kind.fields)


def _representatives(calls: Sequence[Call]) -> list[Call]:
    """Choose among the calls of one kind, which are sorted by their promise."""
    first = min(calls, key=lambda call: call.nth)
    if calls[0].kind.is_change:
        chosen = [*calls[: _CALLS_PER_KIND_MAX - 1], first]
    elif calls[0].kind.verb == EVENT:  # A watch that lags from its first event lags for the most.
        chosen = [first, *calls[: _CALLS_PER_KIND_MAX - 1]]
    else:  # A test that polls makes any number of reads.
        chosen = [first, *sorted(calls, key=lambda call: call.nth)[1:3], calls[0]]
    return list({call.nth: call for call in chosen}.values())


def _faults(call: Call, run: Run) -> Iterator[str]:
    if call.kind.verb == EVENT:
        yield from WATCH_FAULTS
        return
    yield ERROR
    if call.kind.is_change:
        if call.has_version:
            yield CONFLICT
        yield LOST_RESPONSE
        if call.client in run.separate_clients:
            yield from CRASHES
        if call.nth == 1:
            yield THROTTLED
