"""Applies a transaction to the keyspace as etcd does: compare, validate, then write.

All comparisons, including nested ones, are evaluated against the state before the first write. Then
everything that could fail on the chosen path is checked (leases, revisions, ``ignore_value`` and
``ignore_lease``), so a transaction that has started writing always completes. Its reads see its
earlier writes. Operations on very many keys run in steps, with no other writes in between.
"""

import operator
from collections.abc import Callable
from typing import Any

from kube_actors.actor import ActorError
from kube_actors.store.messages import (
    Compacted,
    Compare,
    CompareResult,
    CompareTarget,
    DeleteDone,
    DeleteRange,
    FutureRevision,
    InvalidRequest,
    KeyValue,
    LeaseNotFound,
    Put,
    PutDone,
    Range,
    Ranged,
    Txn,
    TxnDone,
)
from kube_actors.store.state.incremental import Steps
from kube_actors.store.state.keyspace import Keyspace
from kube_actors.store.state.leases import Leases
from kube_actors.store.state.ranges import reading

Response = Ranged | PutDone | DeleteDone | TxnDone

_PUT_DONE = PutDone()
_OPERATORS: dict[CompareResult, Callable[[Any, Any], bool]] = {
    CompareResult.EQUAL: operator.eq,
    CompareResult.GREATER: operator.gt,
    CompareResult.LESS: operator.lt,
    CompareResult.NOT_EQUAL: operator.ne,
}
_TARGETS: dict[CompareTarget, Callable[[KeyValue], int]] = {
    CompareTarget.VERSION: lambda kv: kv.version,
    CompareTarget.CREATE: lambda kv: kv.create_revision,
    CompareTarget.MOD: lambda kv: kv.mod_revision,
    CompareTarget.LEASE: lambda kv: kv.lease,
}


class _Path:
    """The chosen branch of a transaction. ``nested`` holds those of its nested transactions."""

    __slots__ = ("nested", "operations", "succeeded")

    def __init__(self, txn: Txn, succeeded: bool) -> None:
        self.succeeded = succeeded
        self.operations = txn.success if succeeded else txn.failure
        self.nested: list[_Path] = []


def applying_txn(keyspace: Keyspace, leases: Leases, txn: Txn) -> Steps[TxnDone]:
    """Apply a transaction: evaluate its comparisons, then run the chosen branch.

    All its writes share one revision. This is a generator, which yields during a large transaction
    so that other tasks can run. Raises Compacted, FutureRevision, LeaseNotFound or InvalidRequest,
    having changed nothing.
    """
    succeeded = yield from _evaluate_compares(keyspace, txn)
    operations = txn.success if succeeded else txn.failure
    if len(operations) == 1 and type(operations[0]) is Put:
        # Fast path for the most common transaction, a single put.
        _check_put(keyspace, leases, operations[0])
        response = _put(keyspace, leases, operations[0])
        return TxnDone(keyspace.commit(), succeeded, (response,))
    path = yield from _choose_path(keyspace, txn, succeeded)
    read_error = _check_path(keyspace, leases, path)
    if read_error is not None:
        raise read_error
    responses = yield from _execute_path(keyspace, leases, path)
    return TxnDone(keyspace.commit(), path.succeeded, responses)


def _choose_path(keyspace: Keyspace, txn: Txn, succeeded: bool) -> Steps[_Path]:
    """Evaluate the comparisons of the nested transactions on the chosen branch."""
    path = _Path(txn, succeeded)
    for operation in path.operations:
        if type(operation) is Txn:
            nested_succeeded = yield from _evaluate_compares(keyspace, operation)
            path.nested.append((yield from _choose_path(keyspace, operation, nested_succeeded)))
    return path


def _evaluate_compares(keyspace: Keyspace, txn: Txn) -> Steps[bool]:
    for compare in txn.compare:
        if compare.range_end:
            if not (yield from _compare_range(keyspace, compare)):
                return False
        elif not _compare_key(compare, keyspace.newest(compare.key)):
            return False
    return True


def _compare_range(keyspace: Keyspace, compare: Compare) -> Steps[bool]:
    """Evaluate a comparison for every key of a range. An empty range counts as an absent key."""
    empty = True
    for kvs in keyspace.read_chunks(compare.key, compare.range_end):
        if not all(_compare_key(compare, kv) for kv in kvs):
            return False
        empty = empty and not kvs
        if keyspace.work_budget.is_exhausted():
            yield
    return not empty or _compare_key(compare, None)


def _compare_key(compare: Compare, kv: KeyValue | None) -> bool:
    """Evaluate a comparison for one key. An absent key has zeros for numbers, and no value."""
    comparison = _OPERATORS[compare.result]
    if compare.target == CompareTarget.VALUE:
        return kv is not None and comparison(kv.value, compare.value)
    actual = 0 if kv is None else _TARGETS[compare.target](kv)
    return comparison(actual, compare.number)


def _check_path(keyspace: Keyspace, leases: Leases, path: _Path) -> ActorError | None:
    """Raise the first error among a path's puts, or return the first error among its reads.

    etcd 3.5 checks the puts of the whole transaction before its reads.
    """
    read_error: ActorError | None = None
    nested = iter(path.nested)
    for operation in path.operations:
        if type(operation) is Put:
            _check_put(keyspace, leases, operation)
        elif type(operation) is Range:
            try:
                # Unlike in a standalone range, a negative revision does not mean the newest.
                if operation.revision < 0:
                    raise Compacted(keyspace.compact_revision)
                keyspace.check_revision(operation.revision)
            except (Compacted, FutureRevision) as error:
                read_error = read_error or error
        elif type(operation) is Txn:
            nested_error = _check_path(keyspace, leases, next(nested))
            read_error = read_error or nested_error
    return read_error


def _check_put(keyspace: Keyspace, leases: Leases, put: Put) -> None:
    if (put.ignore_value or put.ignore_lease) and keyspace.newest(put.key) is None:
        raise InvalidRequest("key not found")
    if put.lease and put.lease not in leases:
        raise LeaseNotFound(put.lease)


def _execute_path(keyspace: Keyspace, leases: Leases, path: _Path) -> Steps[tuple[Response, ...]]:
    """Run the operations of a validated branch and return their responses; the caller commits."""
    responses: list[Response] = []
    nested = iter(path.nested)
    for operation in path.operations:
        if type(operation) is Put:
            responses.append(_put(keyspace, leases, operation))
        elif type(operation) is Range:
            responses.append((yield from reading(keyspace, operation)))
        elif type(operation) is DeleteRange:
            responses.append((yield from _delete_range(keyspace, leases, operation)))
        else:
            nested_path = next(nested)
            nested_responses = yield from _execute_path(keyspace, leases, nested_path)
            revision = keyspace.revision + 1 if keyspace.dirty else keyspace.revision
            responses.append(TxnDone(revision, nested_path.succeeded, nested_responses))
    return tuple(responses)


def _put(keyspace: Keyspace, leases: Leases, put: Put) -> PutDone:
    """Write a key without committing, and move it from its old lease to its new one."""
    value, lease = put.value, put.lease
    if put.ignore_value or put.ignore_lease:
        current = keyspace.newest(put.key)
        if current is None:
            raise AssertionError("checked before the first write")
        value = current.value if put.ignore_value else value
        lease = current.lease if put.ignore_lease else lease
    previous = keyspace.put(put.key, value, lease)
    if previous is not None and previous.lease != lease:
        leases.detach(previous)
    if lease:
        leases.attach(lease, put.key)
    return PutDone(previous) if put.prev_kv and previous is not None else _PUT_DONE


def _delete_range(keyspace: Keyspace, leases: Leases, delete: DeleteRange) -> Steps[DeleteDone]:
    """Delete a range's keys and detach them from their leases, in steps and without committing."""
    deleted = 0
    prev_kvs: list[KeyValue] = []
    for kvs in keyspace.read_chunks(delete.key, delete.range_end):
        for kv in kvs:
            keyspace.delete(kv.key)
            leases.detach(kv)
        deleted += len(kvs)
        if delete.prev_kv:
            prev_kvs += kvs
        if keyspace.work_budget.is_exhausted():
            yield
    return DeleteDone(deleted, tuple(prev_kvs))
