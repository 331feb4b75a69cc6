"""Checks strict serializability, using the revision that each response names.

A response must match the keys at its revision, computed by an independent interpreter of etcd's
rules. It must also be no older than any response completed before its request. Together these give
a linearization without a search.
"""

from collections.abc import Iterator
from operator import eq, gt, lt, ne

from attrs import frozen

from kube_actors._base.invariants import Violations
from kube_actors.selftest.harness.history import describe_events
from kube_actors.selftest.store.history import History
from kube_actors.store import (
    Compare,
    CompareResult,
    CompareTarget,
    DeleteDone,
    DeleteRange,
    EventType,
    KeyValue,
    Put,
    PutDone,
    Range,
    Ranged,
    Txn,
    TxnDone,
)

_OPERATORS = {
    CompareResult.EQUAL: eq,
    CompareResult.GREATER: gt,
    CompareResult.LESS: lt,
    CompareResult.NOT_EQUAL: ne,
}


@frozen
class _CompletedCall:
    client: str
    request: Txn | Range
    response: TxnDone | Ranged
    revision: int


class ResponseChecker:
    """Checks ``answers-right`` and ``answers-fresh``.

    ``floor`` is the newest revision that any client has seen. A client notes it before a request
    and passes it back with the response.
    """

    def __init__(self, history: History, violations: Violations) -> None:
        self.floor = 1
        self.count = 0
        self._history = history
        self._violations = violations
        self._waiting: list[_CompletedCall] = []

    def note(self, client: str, request: Txn | Range, answer: TxnDone | Ranged, floor: int) -> None:
        """Queue a response until the history reaches it; ``floor`` is from before the request."""
        self.count += 1
        may_be_stale = isinstance(request, Range) and request.serializable
        wrote = isinstance(answer, TxnDone) and wrote_something(answer)
        min_revision = floor + 1 if wrote else floor
        if not may_be_stale and answer.revision < min_revision:
            text = f"{client} was answered at revision {answer.revision}, when {floor} was known"
            self._violations.report("answers-fresh", text, object=client)
        if not may_be_stale:
            self.floor = max(self.floor, answer.revision)
        self._waiting.append(_CompletedCall(client, request, answer, answer.revision))

    def settle(self, *, final: bool = False) -> None:
        """Check the responses whose revisions are in the store's history; with ``final``, all."""
        waiting = self._waiting
        self._waiting = []
        for call in waiting:
            if call.revision > self._history.revision:
                if final:
                    text = f"revision {call.revision}, and the store is at {self._history.revision}"
                    self._violations.report(
                        "write-kept",
                        f"{call.client} got {text}",
                        object=call.client,
                    )
                self._waiting.append(call)
            elif isinstance(call.request, Txn):
                assert isinstance(call.response, TxnDone)
                self._check_txn(call, call.request, call.response)
            else:
                assert isinstance(call.response, Ranged)
                self._check_range(call.client, call.request, call.response, call.revision)

    def _check_range(self, client: str, request: Range, response: Ranged, revision: int) -> None:
        read_revision = request.revision or revision
        expected = self._history.within(request.key, request.range_end, read_revision)
        if response.kvs != expected or response.count != len(expected):
            text = f"{client} read {_format_kvs(response.kvs)} at revision {read_revision}"
            text += f": it had {_format_kvs(expected)}"
            self._violations.report("answers-right", text, object=client)

    def _check_txn(self, call: _CompletedCall, request: Txn, response: TxnDone) -> None:
        """Check a transaction's chosen branch, reads and writes against the history.

        One that wrote created its revision, so it is evaluated at the revision before.
        """
        wrote = wrote_something(response)
        base_revision = call.revision - 1 if wrote else call.revision
        should_succeed = all(
            self._evaluate_compare(compare, base_revision) for compare in request.compare
        )
        if should_succeed is not response.succeeded:
            text = f"{call.client} wrongly got {response.succeeded} at revision {call.revision}"
            self._violations.report("answers-right", text, object=call.client)
            return
        operations = request.success if response.succeeded else request.failure
        written: dict[bytes, bytes | None] = {}
        for operation, result in zip(operations, response.responses, strict=True):
            if isinstance(operation, Range):
                assert isinstance(result, Ranged)
                self._check_range(call.client, operation, result, base_revision)
            elif isinstance(operation, Put):
                written[operation.key] = bytes(operation.value)
                if operation.prev_kv:
                    assert isinstance(result, PutDone)
                    self._check_prev_kvs(
                        call, (result.prev_kv,), (operation.key, b""), base_revision
                    )
            elif isinstance(operation, DeleteRange):
                assert isinstance(result, DeleteDone)
                key_range = (operation.key, operation.range_end)
                written.update(
                    dict.fromkeys(kv.key for kv in self._history.within(*key_range, base_revision))
                )
                self._check_prev_kvs(call, result.prev_kvs, key_range, base_revision)
        if wrote:
            self._check_written(call, written)

    def _check_prev_kvs(
        self,
        call: _CompletedCall,
        returned: tuple[KeyValue | None, ...],
        key_range: tuple[bytes, bytes],
        revision: int,
    ) -> None:
        """Require that the previous values a write returned are those stored at ``revision``."""
        stored = self._history.within(*key_range, revision)
        prev_kvs = tuple(kv for kv in returned if kv is not None)
        if prev_kvs != stored:
            text = f"{call.client} replaced {_format_kvs(prev_kvs)} at revision {call.revision}"
            self._violations.report(
                "answers-right", f"{text}: it was {_format_kvs(stored)}", object=call.client
            )

    def _check_written(self, call: _CompletedCall, written: dict[bytes, bytes | None]) -> None:
        """Require that the call's revision changed exactly ``written``; None means a deletion."""
        events = self._history.events.get(call.revision, ())
        stored = {
            event.kv.key: bytes(event.kv.value) if event.type is EventType.PUT else None
            for event in events
        }
        if stored != written:
            keys = b", ".join(written).decode()
            text = f"{call.client} got {keys} at revision {call.revision}"
            text += f", which changed {describe_events(events)}"
            self._violations.report("write-kept", text, object=call.client)

    def _evaluate_compare(self, compare: Compare, revision: int) -> bool:
        """Evaluate a comparison. An absent key has zeros for numbers, and no value."""
        kv = self._history.at(compare.key, revision)
        operator = _OPERATORS[compare.result]
        if compare.target is CompareTarget.VALUE:
            return kv is not None and bool(operator(bytes(kv.value), compare.value))
        fields = {
            CompareTarget.MOD: kv.mod_revision if kv else 0,
            CompareTarget.CREATE: kv.create_revision if kv else 0,
            CompareTarget.VERSION: kv.version if kv else 0,
            CompareTarget.LEASE: kv.lease if kv else 0,
        }
        return bool(operator(fields[compare.target], compare.number))


def wrote_something(done: TxnDone) -> bool:
    """Return True if a transaction created a revision."""
    return any(
        isinstance(response, PutDone) or (isinstance(response, DeleteDone) and response.deleted > 0)
        for response in done.responses
    )


def _format_kvs(kvs: tuple[KeyValue, ...]) -> str:
    def lines() -> Iterator[str]:
        for kv in kvs:
            yield f"{kv.key.decode()}={bytes(kv.value)[:12].decode()}@{kv.mod_revision}"

    return "[" + ", ".join(lines()) + "]"
