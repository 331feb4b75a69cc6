"""A copy of all API objects that follows the store revision by revision.

It watches every member at once and takes each revision from the first that delivers it, so a
failed or partitioned master neither delays nor hides a change.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from itertools import groupby
from typing import Final

import anyio

from kube_actors.actor import ActorError
from kube_actors.actor.loop import unwrap_single
from kube_actors.api import Object
from kube_actors.apiserver.objects import PREFIX, decode_value, prefix_end, split_key
from kube_actors.store import Store
from kube_actors.store.messages import Compacted, KeyValue, Range, Watch

_RETRY_S: Final = 0.25
_CATCH_UP_S: Final = 1.0


class Mirror:
    """An in-memory copy of all API objects as of the store revision ``revision``.

    Attributes:
        resources: Objects by (group, plural), then by (namespace, name).
        on_write: Called with each version of each object.
        on_change: Called after each revision with the plurals that changed.
    """

    def __init__(self, store: Store, members: Sequence[Store]) -> None:
        self._store, self._members = store, members
        self.resources: dict[tuple[str, str], dict[tuple[str, str], Object]] = {}
        self.on_write: Callable[[Object], None] = lambda obj: None
        self.on_change: Callable[[set[str]], None] = lambda plurals: None
        self.revision = 0
        self._advanced = anyio.Event()

    def objects(self) -> dict[str, list[Object]]:
        """Return the objects by plural, as in ``objects["pods"]``."""
        found: dict[str, list[Object]] = {}
        for (_, plural), each in self.resources.items():
            found.setdefault(plural, []).extend(each.values())
        return found

    @asynccontextmanager
    async def following(self) -> AsyncIterator[anyio.CancelScope]:
        """Keep the copy up to date by watching the store, inside an ``async with`` block.

        Yields a cancel scope with which the block can be cancelled.
        """
        try:
            async with anyio.create_task_group() as tasks:
                for member in self._members:
                    tasks.start_soon(self._follow, member)
                yield tasks.cancel_scope
                tasks.cancel_scope.cancel()
            return
        except BaseExceptionGroup as group:
            error = unwrap_single(group)
        raise error

    async def changed(self) -> None:
        """Wait for the next revision."""
        await self._advanced.wait()

    async def catch_up(self) -> None:
        """Wait for every write acknowledged so far; without a quorum, give up after a second."""
        revision = 0
        with anyio.move_on_after(_CATCH_UP_S), suppress(ActorError):
            revision = await self._store.current_revision()
        with anyio.move_on_after(_CATCH_UP_S):
            while self.revision < revision:
                await self.changed()

    async def _follow(self, member: Store) -> None:
        end, stale = prefix_end(PREFIX), False
        while True:
            try:
                if stale or not self.revision:
                    listed = await member.range(Range(PREFIX, end))
                    if listed.revision > self.revision:
                        self.resources.clear()
                        self._apply(listed.revision, listed.kvs)
                    stale = False
                async with member.watch(Watch(PREFIX, end, self.revision + 1)) as batches:
                    async for batch in batches:
                        changes = (event.kv for event in batch.events)
                        for revision, kvs in groupby(changes, lambda kv: kv.mod_revision):
                            if revision > self.revision:
                                self._apply(revision, tuple(kvs))
            except ActorError as error:
                stale = stale or isinstance(error, Compacted)
            await anyio.sleep(_RETRY_S)

    def _apply(self, revision: int, kvs: Sequence[KeyValue]) -> None:
        plurals = set()
        for kv in kvs:
            if (key := split_key(kv.key)) is not None:
                objects = self.resources.setdefault(key[:2], {})
                plurals.add(key[1])
                if kv.value:
                    objects[key[2:]] = decode_value(kv.value, kv.mod_revision)
                    self.on_write(objects[key[2:]])
                else:
                    objects.pop(key[2:], None)
        self.revision = revision
        self.on_change(plurals)
        self._advanced.set()
        self._advanced = anyio.Event()
