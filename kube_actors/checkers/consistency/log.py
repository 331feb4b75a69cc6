"""The checker of append-only logs in Kafka's style, one for each key.

``send`` takes a unique message and returns its offset. ``poll`` takes an offset and returns some
(offset, message) pairs from there on. Offsets may have gaps, and a poll may be stale unless it is
final. ``commit`` stores a consumer's offset, and ``committed`` returns it.
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterator, Sequence
from itertools import chain, pairwise
from typing import Any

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

_Records = dict[Call, list[tuple[int, Any]]]


def check_log(history: Sequence[Call]) -> Anomaly | None:
    """Check that clients agree on each offset's message, and that polls skip none."""
    for calls in by_key(history, "send", "poll", "commit", "committed"):
        records_by_call = {call: _records(call) for call in calls if call.outcome == "ok"}
        anomalies = chain(
            _conflicts(calls, records_by_call),
            _out_of_order_offsets(records_by_call),
            _skipped_offsets(records_by_call),
            _uncommitted(calls),
        )
        if anomaly := next(anomalies, None):
            return anomaly
    return None


def _records(call: Call) -> list[tuple[int, Any]]:
    """Return the (offset, message) pairs that a send or a poll reveals; none for other calls."""
    if call.function == "send":
        return [(integer(call, call.result), hashable(call.value))]
    pairs = call.result if call.function == "poll" and call.result is not None else ()
    if not isinstance(pairs, tuple) or not all(
        isinstance(pair, tuple) and len(pair) == 2 for pair in pairs
    ):
        raise malformed(call, pairs, "a list of [offset message]")
    return [(integer(call, offset), hashable(message)) for offset, message in pairs]


def _conflicts(calls: list[Call], records_by_call: _Records) -> Iterator[Anomaly]:
    """Yield an anomaly for an unsent message, or where offsets and messages are not one-to-one."""
    sends: dict[Hashable, Call] = {}
    for call in calls:
        if call.function != "send" or call.outcome == "fail":
            continue
        first = sends.setdefault(hashable(call.value), call)
        if first is not call:
            raise HistoryError(call.where, f"this repeats {first}; messages must be unique")
    messages: dict[int, tuple[Any, Call]] = {}
    offsets: dict[Any, tuple[int, Call]] = {}
    for call, records in records_by_call.items():
        for offset, message in records:
            if message not in sends or sends[message].invoked > call.returned:
                text = f"{call} has {brief(message)}, whose send failed or had not been requested"
                yield Anomaly("validity", text, (call,))
            expected, other = messages.setdefault(offset, (message, call))
            if expected != message:
                text = f"offset {offset} is {brief(expected)} for {other}, but {brief(message)}"
                yield Anomaly("agreement", f"{text} for {call}", (other, call))
            expected, other = offsets.setdefault(message, (offset, call))
            if expected != offset:
                text = (
                    f"{brief(message)} has offset {expected} for {other}, and {offset} for {call}"
                )
                yield Anomaly("uniqueness", text, (other, call))


def _out_of_order_offsets(records_by_call: _Records) -> Iterator[Anomaly]:
    """Yield an anomaly where offsets go backwards, between a client's sends or within a poll."""
    last_sends: dict[Hashable, Call] = {}
    for call, records in records_by_call.items():
        if call.function == "send":
            last_send = last_sends.get(call.client, call)
            last_sends[call.client] = call
            if last_send.result > call.result:
                text = f"a client got offset {last_send.result} for {last_send}"
                yield Anomaly(
                    "order", f"{text}, and then {call.result} for {call}", (last_send, call)
                )
        elif call.function == "poll":
            offsets = [offset for offset, _ in records]
            if any(
                earlier >= later
                for earlier, later in pairwise([integer(call, call.value) - 1, *offsets])
            ):
                yield Anomaly("order", f"{call} returned the offsets {brief(offsets)}", (call,))


def _skipped_offsets(records_by_call: _Records) -> Iterator[Anomaly]:
    """Yield an anomaly for a poll that skips an offset which another call has returned.

    A poll may stop early, but a final one must not be empty while known offsets remain.
    """
    witnesses = {
        offset: call for call in reversed(records_by_call) for offset, _ in records_by_call[call]
    }
    known_offsets = sorted(witnesses)
    for poll in completed(records_by_call, "poll"):
        start = bisect_left(known_offsets, poll.value)
        for index, (offset, _) in enumerate(records_by_call[poll], start):
            expected = known_offsets[index]
            if offset != expected:
                text = f"{poll} skips offset {expected}, which {witnesses[expected]} returned"
                yield Anomaly("completeness", text, (witnesses[expected], poll))
        if poll.final and not records_by_call[poll] and start < len(known_offsets):
            missing = known_offsets[start]
            text = f"{poll} lacks offset {missing}, which {witnesses[missing]} returned"
            yield Anomaly("convergence", text, (witnesses[missing], poll))


def _uncommitted(calls: list[Call]) -> Iterator[Anomaly]:
    """Yield an anomaly where ``committed`` returns an offset beyond every commit so far."""
    commits = [call for call in calls if call.function == "commit" and call.outcome != "fail"][::-1]
    highest = -1
    for call in sorted(completed(calls, "committed"), key=lambda call: call.returned):
        while commits and commits[-1].invoked < call.returned:
            commit = commits.pop()
            highest = max(highest, integer(commit, commit.value))
        # A server may name the last offset that was consumed, or the next one.
        if call.result is not None and integer(call, call.result) > highest + 1:
            text = f"{call} returned {call.result}, which no client committed"
            yield Anomaly("validity", text, (call,))
