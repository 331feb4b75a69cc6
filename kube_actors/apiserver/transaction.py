"""GuaranteedUpdate: optimistic read-modify-write of one object, retried on a conflict.

The caller supplies a decision function, which looks at the stored object and returns the write to
make (a ``PlannedWrite``). It has no side effects, but may wait for the worker thread. Its first
input may come from the cache, which can be stale, so every rejection, no-op and dry run is
confirmed by a fresh read, as in Kubernetes. A "guard" is a comparison in a store transaction.
"""

from collections.abc import Awaitable, Callable, Iterator
from functools import partial

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.actor import Blob
from kube_actors.api import Kind, Object, errors
from kube_actors.apiserver.objects import decode_value, encode_value, object_key
from kube_actors.apiserver.server import Server
from kube_actors.store.messages import (
    Compare,
    CompareResult,
    CompareTarget,
    DeleteDone,
    DeleteRange,
    InvalidRequest,
    KeyValue,
    Put,
    PutDone,
    Range,
    Ranged,
    Txn,
    TxnDone,
)

_ATTEMPTS, _ATTEMPTS_UNDER_LOCK = 3, 256
"""Attempts without and with the per-object lock; a webhook may write the same object."""
GUARDS_MAX = 8
"""The most guards of one type per transaction. Unlike operations, guards cannot be nested."""
TOO_MANY_OPERATIONS = "too many operations in txn request"
_FAN_OUT = 4
"""The store adds up the widths along a path of nested transactions; narrow trees cost least."""
_Operation = Range | Put | DeleteRange | Txn


@frozen
class Stored:
    """An object's bytes as stored, and the revision that wrote them."""

    value: bytes = attrs.field(repr=False)
    revision: int

    def decode(self) -> Object:
        """Decode the bytes into a new object, with its resourceVersion."""
        return decode_value(self.value, self.revision)


class KindChanged(Exception):
    """Raised if a custom resource's CRD changed during a request, which must then restart.

    The change happened at or before ``revision``.
    """

    def __init__(self, revision: int) -> None:
        super().__init__(f"the definition changed by revision {revision}")
        self.revision = revision


@frozen(kw_only=True)
class PlannedWrite:
    """A write to make to one object: store ``value``, or delete the object.

    ``also`` are further operations in the same transaction. ``guards`` are further conditions,
    whose failure causes a retry. ``crd_guards`` are conditions that the CRD is unchanged, whose
    failure restarts the request. For a deletion, ``value`` is returned to the caller in place of
    the stored one. ``applied`` marks a server-side apply, whose ``managedFields`` must not be
    dropped to save space.
    """

    value: bytes = attrs.field(default=b"", repr=False)
    delete: bool = False
    also: tuple[Put | DeleteRange, ...] = ()
    guards: tuple[Compare, ...] = ()
    crd_guards: tuple[Compare, ...] = ()
    applied: bool = False


def unchanged(key: bytes, revision: int) -> Compare:
    """Return a txn condition that ``key`` was last written at ``revision`` (0: does not exist)."""
    return Compare(key, CompareTarget.MOD, CompareResult.EQUAL, revision)


def absent(key: bytes) -> Compare:
    """Return a txn condition that ``key`` does not exist, for a creation."""
    return Compare(key, CompareTarget.CREATE, CompareResult.EQUAL, 0)


def range_unchanged_since(first: bytes, end: bytes, revision: int) -> Compare:
    """Return a txn condition that every key in [first, end) is unchanged since ``revision``.

    Deleted keys go unnoticed.
    """
    return Compare(first, CompareTarget.MOD, CompareResult.LESS, revision + 1, range_end=end)


def is_too_large(error: InvalidRequest) -> bool:
    """Report whether the store, or gRPC before it, rejected a request for its size."""
    return error.text == "request is too large" or "received message larger than max" in error.text


def without_managed_fields(value: bytes, error: InvalidRequest) -> bytes:
    """Return an encoded object without ``managedFields``, to retry a write that was too large.

    kube-apiserver does the same. Raises ``error``, the store's rejection, if it is not about size
    or if there is nothing to drop.
    """
    if is_too_large(error):
        obj = decode_value(value, 0)
        if obj["metadata"].pop("managedFields", None):
            return encode_value(obj)
    raise error


def crd_revision_reads(crd_guards: tuple[Compare, ...]) -> tuple[Range, ...]:
    """Return the reads that show whether a transaction failed because a CRD had changed.

    ``crd_guards`` are the transaction's conditions on the CRD's revision. There is one read for the
    key of each; put them last in the transaction's failure branch, for ``check_crd_unchanged``.
    """
    return tuple(Range(pin.key, keys_only=True) for pin in crd_guards)


def check_crd_unchanged(crd_guards: tuple[Compare, ...], done: TxnDone) -> None:
    """Raise ``KindChanged`` if a transaction failed because a CRD had changed.

    ``crd_guards`` are the conditions on the CRD. The last responses in ``done`` must be reads of
    their keys.
    """
    for pin, found in zip(
        crd_guards, done.responses[len(done.responses) - len(crd_guards) :], strict=True
    ):
        assert isinstance(found, Ranged)
        if not found.kvs or unchanged(pin.key, found.kvs[0].mod_revision) != pin:
            raise KindChanged(done.revision)


async def transact(server: Server, txn: Txn) -> TxnDone:
    """Run a store transaction, even one with more operations than etcd's limit allows.

    It must not contain nested transactions. The store limits the length of each operation list
    (etcd's ``--max-txn-ops``), not their total. A transaction rejected for that is resent as nested
    ones, and still commits as one atomic revision.
    """
    try:
        return await server.store.txn(txn)
    except InvalidRequest as error:
        if error.text != TOO_MANY_OPERATIONS:
            raise
    width = max(len(txn.compare), _FAN_OUT)
    tree = Txn(txn.compare, _nested(txn.success, width), _nested(txn.failure, width))
    done = await server.store.txn(tree)
    return TxnDone(done.revision, done.succeeded, tuple(_flatten_responses(done)))


def _nested(operations: tuple[_Operation, ...], width: int) -> tuple[_Operation, ...]:
    """Nest the operations, in order, in sub-transactions until at most ``width`` are at the top."""
    while len(operations) > width:
        starts = range(0, len(operations), _FAN_OUT)
        operations = tuple(Txn((), operations[at : at + _FAN_OUT]) for at in starts)
    return operations


def _flatten_responses(done: TxnDone) -> Iterator[Ranged | PutDone | DeleteDone]:
    for response in done.responses:
        if isinstance(response, TxnDone):
            yield from _flatten_responses(response)
        else:
            yield response


async def read(server: Server, kind: Kind, namespace: str, name: str) -> Stored | None:
    """Return the object from the store, linearizably; raises the store's errors."""
    ranged = await server.store.range(Range(object_key(kind.group, kind.plural, namespace, name)))
    return _stored(ranged.kvs)


def _stored(kvs: tuple[KeyValue, ...]) -> Stored | None:
    return Stored(kvs[0].value, kvs[0].mod_revision) if kvs else None


async def change(
    server: Server,
    kind: Kind,
    namespace: str,
    name: str,
    decide: Callable[[Stored], Awaitable[PlannedWrite | None]],
    *,
    dry_run: bool = False,
    known: Stored | None = None,
) -> Stored:
    """Update or delete one object by read-modify-write with retries; return its new state.

    ``decide`` gets the stored object and returns the write to make, or None for no change. It must
    not keep or modify its argument. It first gets ``known`` if that is given, or else the cached
    object, and is called again after a conflict. A deletion returns the last state, with the
    deletion's revision. Raises ``StatusError`` (404, or what ``decide`` raises).
    """
    entry = server.cached(kind).get(namespace, name)
    cached = Stored(entry.value, entry.revision) if entry is not None else None
    attempt = partial(_attempt, server, kind, namespace, name, decide, dry_run)
    done = await attempt(known or cached, _ATTEMPTS)
    if done is None:
        # Only one concurrent writer wins each round; serialized, each needs just one attempt.
        async with server.turns.of(f"{kind.plural}.{kind.group}/{namespace}/{name}"):
            done = await attempt(None, _ATTEMPTS_UNDER_LOCK)
    if done is None:
        raise errors.conflict(kind, name)
    return done


async def _attempt(
    server: Server,
    kind: Kind,
    namespace: str,
    name: str,
    decide: Callable[[Stored], Awaitable[PlannedWrite | None]],
    dry_run: bool,
    current: Stored | None,
    times: int,
) -> Stored | None:
    key, fresh = object_key(kind.group, kind.plural, namespace, name), False
    for _ in range(times):
        if current is None:
            if not fresh:
                current, fresh = await read(server, kind, namespace, name), True
            if current is None:
                raise errors.not_found(kind, name)
        try:
            plan = await decide(current)
        except errors.StatusError:
            latest = None if fresh else await read(server, kind, namespace, name)
            if fresh or latest == current:
                raise
            current, fresh = latest, True
            continue
        plan = plan or PlannedWrite(value=current.value)
        if dry_run or (plan.value == current.value and not (plan.also or plan.delete)):
            latest = current if fresh else await read(server, kind, namespace, name)
            if latest == current:
                return Stored(plan.value or current.value, current.revision)
            current, fresh = latest, True
            continue
        try:
            outcome = await _commit(server, key, current, plan)
        except InvalidRequest as error:
            if plan.applied or plan.delete:
                raise
            plan = attrs.evolve(plan, value=without_managed_fields(plan.value, error))
            outcome = await _commit(server, key, current, plan)
        done, current, fresh = outcome
        if done is not None:
            return done
    return None


async def _commit(
    server: Server, key: bytes, current: Stored, plan: PlannedWrite
) -> tuple[Stored | None, Stored | None, bool]:
    """Commit a plan; return (new state, None, True), or (None, current state, True) on conflict."""
    write = DeleteRange(key) if plan.delete else Put(key, Blob(plan.value))
    done = await transact(
        server,
        Txn(
            compare=(unchanged(key, current.revision), *plan.guards, *plan.crd_guards),
            success=(write, *plan.also),
            failure=(Range(key), *crd_revision_reads(plan.crd_guards)),
        ),
    )
    if done.succeeded:
        return Stored(plan.value or current.value, done.revision), None, True
    check_crd_unchanged(plan.crd_guards, done)
    if plan.guards:
        # The decision's other inputs came from the cache, so let it catch up before retrying.
        await server.wait_for_cache(done.revision)
    found = done.responses[0]
    assert isinstance(found, Ranged)
    return None, _stored(found.kvs), True
