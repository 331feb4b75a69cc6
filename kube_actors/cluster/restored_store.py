"""Keeps resourceVersions growing when ``master`` processes start from a restored snapshot.

Nodes and clients outlive such a restore, and remember revisions of the lost history. So the first
API server of a restored group stores an offset, which all of them add to the store's revisions.
Every remembered revision is then too old: a watch gets 410 and lists again, and an update gets 409.
The offset follows the clock, because no snapshot knows of the restores that came after it.
"""

import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, Self, cast

import anyio
from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.actor import ActorError, Blob, Clock
from kube_actors.api import RESTORE_STEP
from kube_actors.store import Store
from kube_actors.store.messages import (
    Compacted,
    Compare,
    CompareResult,
    CompareTarget,
    DeleteDone,
    Event,
    FutureRevision,
    KeyValue,
    NoSpace,
    Put,
    PutDone,
    Range,
    Ranged,
    Txn,
    TxnDone,
    Watch,
    Watched,
)

RESTORE_KEY = b"/reservations/restore"
"""Holds ``GROUP OFFSET``: the ID of the restored group, and the offset of its revisions."""
_EPOCH_S = 1_700_000_000
"""The offset grows by ``RESTORE_STEP`` per second from this Unix time: 63 bits last 290 years."""
_RETRY_S = 0.05
_REVISION_FIELDS: dict[type, tuple[str, ...]] = {
    KeyValue: ("create_revision", "mod_revision"),
    Ranged: ("revision", "kvs"),
    TxnDone: ("revision", "responses"),
    PutDone: ("prev_kv",),
    DeleteDone: ("prev_kvs",),
    Watched: ("revision", "events"),
    Event: ("kv", "prev_kv"),
    Compacted: ("compact_revision",),
    FutureRevision: ("revision",),
}
"""The fields of each response that are revisions, or contain some."""
_log = logging.getLogger(__name__)


@frozen
class Restore:
    """A group's revision offset, and its first resourceVersion; both 0 if it was never restored."""

    offset: int = 0
    revision: int = 0


async def find_restore(store: Store, clock: Clock) -> Restore:
    """Return the restore that began the store's group. Only its first caller needs a quorum."""
    has_warned = False
    while True:
        try:
            if (restore := await _read_or_record(store, clock)) is not None:
                return restore
        except NoSpace:
            if not has_warned:
                _log.warning("the restored store is over its quota: raise --store-quota")
            has_warned = True
        except ActorError as error:
            _log.debug("cannot tell yet whether the store was restored: %r", error)
        await anyio.sleep(_RETRY_S)


async def _read_or_record(store: Store, clock: Clock) -> Restore | None:
    status = await store.status()
    if not status.group:
        # An empty member does not know yet which group it joins.
        return Restore() if status.applied_index else None
    earlier = revision = 0
    found = await store.range(Range(RESTORE_KEY, serializable=True))
    for kv in found.kvs:
        group, _, stored = bytes(kv.value).partition(b" ")
        earlier, revision = int(stored) if stored.isdigit() else 0, kv.mod_revision
        if group == b"%d" % status.group:
            return Restore(earlier, earlier + revision)
    # The sum must follow the clock, although earlier restores have raised the store's revision too.
    steps = int(clock.now()) - _EPOCH_S - found.revision // RESTORE_STEP
    offset = max(earlier + RESTORE_STEP, steps * RESTORE_STEP)
    unchanged = Compare(RESTORE_KEY, CompareTarget.MOD, CompareResult.EQUAL, revision)
    record = Put(RESTORE_KEY, Blob(b"%d %d" % (status.group, offset)))
    done = await store.txn(Txn((unchanged,), (record,)))
    return Restore(offset, offset + done.revision) if done.succeeded else None


class OffsetStore:
    """A ``Store`` whose revisions are those of ``store`` plus ``offset``; 0 still means "none".

    The revision filters of a ``Range``, which API servers do not use, are not translated.
    """

    def __init__(self, store: Store, offset: int) -> None:
        self._store, self._offset = store, offset
        self.lease, self.status = store.lease, store.status

    async def range(self, request: Range) -> Ranged:
        """Read keys. Raises Compacted for a revision from before the restore."""
        try:
            return _raised(await self._store.range(self._lowered(request)), self._offset)
        except (Compacted, FutureRevision) as error:
            raise _raised(error, self._offset) from None

    async def txn(self, request: Txn) -> TxnDone:
        """Apply a transaction. No key has a revision from before the restore."""
        return _raised(await self._store.txn(self._lowered(request)), self._offset)

    @asynccontextmanager
    async def watch(self, request: Watch) -> AsyncIterator[AsyncIterator[Watched]]:
        """Open a watch. Raises Compacted for a revision from before the restore."""
        try:
            start = self._own(request.start_revision)
            async with self._store.watch(_replace(request, start_revision=start)) as stream:
                yield _RaisedStream(stream, self._offset)
        except (Compacted, FutureRevision) as error:
            raise _raised(error, self._offset) from None

    async def current_revision(self) -> int:
        """Return a revision at least as new as any acknowledged before this call."""
        return await self._store.current_revision() + self._offset

    async def compact(self, revision: int) -> int:
        """Discard history older than ``revision`` and return that revision."""
        return await self._store.compact(self._own(revision)) + self._offset

    def _own(self, revision: int) -> int:
        if 0 < revision <= self._offset:
            raise Compacted(1)
        return revision and revision - self._offset

    def _lowered(self, request: Any) -> Any:
        match request:
            case Range():
                return _replace(request, revision=self._own(request.revision))
            case Compare(target=CompareTarget.MOD | CompareTarget.CREATE) if request.number:
                # A lost revision is above that of a missing key, and equal to that of no key.
                lost = {CompareResult.GREATER: 0, CompareResult.LESS: 1}.get(request.result, -1)
                own = request.number - self._offset
                return _replace(request, number=own if own > 0 else lost)
            case Txn():
                parts = (request.compare, request.success, request.failure)
                return Txn(*(tuple(map(self._lowered, part)) for part in parts))
        return request


@frozen
class _RaisedStream:
    stream: AsyncIterator[Watched]
    offset: int

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Watched:
        return _raised(await anext(self.stream), self.offset)


def _raised[T](response: T, offset: int) -> T:
    """Return a copy of a store's response, with ``offset`` added to each of its revisions."""
    if isinstance(response, tuple):
        return cast("T", tuple(_raised(each, offset) for each in response))
    if isinstance(response, int):
        return cast("T", response and response + offset)
    if response is None:
        return response
    fields = _REVISION_FIELDS[type(response)]
    raised = {name: _raised(getattr(response, name), offset) for name in fields}
    return _replace(response, **raised)


def _replace[T](message: T, **changes: object) -> T:
    """Call ``evolve`` on a message, which type checkers do not know to be an attrs class."""
    return cast("T", evolve(cast("Any", message), **changes))
