"""Checkers of sets, broadcast and counters, whose reads may be stale until the final ones."""

from collections.abc import Iterator, Sequence

from attrs import evolve

from kube_actors.checkers.consistency.calls import (
    Anomaly,
    Call,
    brief,
    by_key,
    completed,
    hashable,
    integer,
    malformed,
)
from kube_actors.checkers.linearizability import HistoryError


def with_final_reads(history: Sequence[Call]) -> list[Call]:
    """Mark the last read of each key as final, unless the history marks some itself.

    Raises:
        HistoryError: A key has no read after its last acknowledged write.
    """
    last_reads = set()
    for calls in by_key(history, "read", "add", "increment", "broadcast"):
        succeeded = [call for call in calls if call.outcome == "ok"]
        # An add that was invoked after the last marked read would go unchecked.
        relevant = [call for call in succeeded if call.final or call.function != "read"]
        if not succeeded or (relevant and relevant[-1].function == "read"):
            continue
        if succeeded[-1].function != "read" or any(call.final for call in calls):
            problem = "no final read completed after this operation, so convergence is unknown"
            raise HistoryError((relevant or succeeded)[-1].where, problem)
        last_reads.add(succeeded[-1])
    return [evolve(call, final=True) if call in last_reads else call for call in history]


def check_set(history: Sequence[Call], add: str = "add") -> Anomaly | None:
    """Check that reads hold only added elements, and final reads all that were acknowledged."""
    groups = by_key(history, add, "read")
    return next((anomaly for calls in groups for anomaly in _set_anomalies(calls, add)), None)


def check_broadcast(history: Sequence[Call]) -> Anomaly | None:
    """Check reliable broadcast: every node delivers the same messages, each of them once."""
    return check_set(history, "broadcast")


def _set_anomalies(calls: list[Call], add: str) -> Iterator[Anomaly]:
    """Yield the anomalies of one set; ``add`` is the name of the operation that adds to it.

    No read may have a duplicate or an element that was never added. Final reads must also agree,
    and hold every element acknowledged before they began.
    """
    adds = [call for call in calls if call.function == add and call.outcome != "fail"][::-1]
    possibly_added = set()
    final_reads = []
    for read in sorted(completed(calls, "read"), key=lambda call: call.returned):
        while adds and adds[-1].invoked < read.returned:
            possibly_added.add(hashable(adds.pop().value))
        if not isinstance(read.result, tuple | frozenset | None):
            raise malformed(read, read.result, "a list or a set")
        returned_values = hashable(read.result or ())
        elements = frozenset(returned_values)
        if extra := elements - possibly_added:
            text = f"{read} has {brief(extra)}, whose {add} failed or had not been requested"
            yield Anomaly("validity", text, (read,))
        if len(elements) < len(returned_values):
            repeated = next(
                element for element in returned_values if returned_values.count(element) > 1
            )
            yield Anomaly("uniqueness", f"{read} has {brief(repeated)} more than once", (read,))
        if read.final:
            final_reads.append((read, elements))
    for read, elements in final_reads:
        acknowledged = [call for call in completed(calls, add) if call.returned < read.invoked]
        if lost := [call for call in acknowledged if hashable(call.value) not in elements]:
            count = f"{len(lost):,} of {len(acknowledged):,} acknowledged values"
            text = f"{read} lacks {count}; the first is {lost[0]}"
            yield Anomaly("convergence", text, (lost[0], read))
        first_read, first_elements = final_reads[0]
        if differing := elements ^ first_elements:
            text = f"{first_read} and {read} differ in {brief(differing)}"
            yield Anomaly("convergence", text, (first_read, read))


def check_counter(history: Sequence[Call]) -> Anomaly | None:
    """Check that final reads agree on the sum of all acknowledged and some unanswered adds."""
    for calls in by_key(history, "add", "increment", "read"):
        if anomaly := _out_of_bounds(calls, may_be_stale=True):
            return anomaly
        final_reads = [read for read in completed(calls, "read") if read.final]
        for read in final_reads:
            if problem := _wrong_sum(calls, read):
                return Anomaly("convergence", problem, (read,))
            first = final_reads[0]
            if _count(read) != _count(first):
                text = f"{first} returned {_count(first)}, but {read} returned {_count(read)}"
                return Anomaly("convergence", text, (first, read))
    return None


def check_counter_bounds(history: Sequence[Call]) -> Anomaly | None:
    """Check that each read counts the adds acknowledged before it, and none that came after."""
    for calls in by_key(history, "add", "increment", "read"):
        if anomaly := _out_of_bounds(calls, may_be_stale=False):
            return anomaly
    return None


def _count(read: Call) -> int:
    return 0 if read.result is None else integer(read, read.result)


def _out_of_bounds(calls: list[Call], *, may_be_stale: bool) -> Anomaly | None:
    """Find a read outside the range of values that the adds up to its return allow."""
    calls_by_position: dict[float, Call] = {
        call.invoked: call for call in calls if call.outcome != "fail"
    }
    calls_by_position |= {call.returned: call for call in calls if call.outcome == "ok"}
    invoked_sums = {"decrements": 0, "increments": 0}
    acknowledged_sums = {"decrements": 0, "increments": 0}
    visible_sums: dict[Call, dict[str, int]] = {}  # The adds that each read must observe.
    for position, call in sorted(calls_by_position.items()):
        if call.function != "read":
            sums = invoked_sums if position == call.invoked else acknowledged_sums
            direction = "increments" if integer(call, call.value) > 0 else "decrements"
            sums[direction] += call.value
        elif position == call.invoked:
            if may_be_stale:
                visible_sums[call] = {"decrements": 0, "increments": 0}
            else:
                visible_sums[call] = dict(acknowledged_sums)
        else:
            low = invoked_sums["decrements"] + visible_sums[call]["increments"]
            high = invoked_sums["increments"] + visible_sums[call]["decrements"]
            if not low <= _count(call) <= high:
                text = f"{call} returned {_count(call)}, but the adds allow only {low} to {high}"
                return Anomaly("validity", text, (call,))
    return None


def _wrong_sum(calls: list[Call], read: Call) -> str | None:
    """Describe a final read that no subset of the indeterminate adds explains."""
    adds = [call for call in calls if call.function != "read" and call.outcome != "fail"]
    total = sum(call.value for call in adds if call.returned < read.invoked)
    unanswered = [call.value for call in adds if call.returned > read.invoked]
    sums = {total}
    for delta in unanswered:
        if _count(read) in sums:
            break
        sums |= {partial + delta for partial in sums}
    if _count(read) in sums:
        return None
    text = f"{read} returned {_count(read)}, but the acknowledged adds sum to {total}"
    if unanswered:
        text += f", and no choice among the {len(unanswered)} unanswered ones makes up for that"
    return text
