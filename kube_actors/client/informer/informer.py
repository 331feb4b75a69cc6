"""Informer and reflector: a watch-driven cache of one kind that survives API server failover.

It starts with a streaming list ended by a bookmark, then applies changes. If the watch breaks, it
resumes from the last revision on another server; if that revision is compacted (410), it relists.
Handlers see every change in order, after the cache and its indexes are updated. The cache stores
the result of ``project``, never the decoded object.
"""

import sys
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Any, TypeVar, cast
from zlib import crc32

import anyio
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.actor import ActorError, Blob, WaitQueue
from kube_actors.actor.loop import Timer, Timers, TimeSlice
from kube_actors.api import Kind, Object, StatusError, from_status
from kube_actors.client.backoff import Backoff
from kube_actors.client.client import Client
from kube_actors.client.informer.record import CacheEntry, record_of
from kube_actors.client.informer.view import Indexer, Key
from kube_actors.client.messages import STORED, WatchBatch, WatchEvent
from kube_actors.client.watch import INITIAL_EVENTS_END, Watch

T = TypeVar("T")
Handler = Callable[[T | None, T | None], None]
_WATCH_MIN_S = 300.0
_IDLE_MAX_S = 150.0
_SHORT_WATCH_S = 1.0
_UNWATCHABLE = (403, 405)
"""A kind that can be listed but not watched is polled, as by client-go's reflector."""
_CREDIT = 32
"""Flow control window in batches; one acknowledgement is sent per sixteen."""


@lru_cache(maxsize=1024)
def _shared_key(namespace: str, name: str) -> Key:
    """Return a key, shared by the informers in this process that saw the object recently."""
    return (sys.intern(namespace), sys.intern(name))


@frozen
class InformerStatistics:
    """An informer's counters; ``relists`` counts its full lists, including the first."""

    objects: int
    relists: int
    watches: int
    failures: int
    resource_version: int


class _IdleTimeout:
    """Ends an informer's watch if nothing arrives on it for too long.

    An API server that does not even send bookmarks has lost its connection to the store.
    """

    __slots__ = ("_timer", "_timers", "_watch", "heard_s", "lost")

    def __init__(self, timers: Timers, watch: Watch[Any]) -> None:
        self._timers, self._watch = timers, watch
        self.heard_s, self.lost = timers.now(), False

    def __enter__(self) -> "_IdleTimeout":
        self._timer = self._timers.after(_IDLE_MAX_S, self._look)
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        self._timer.cancel()
        return self.lost and isinstance(error, ActorError)

    def _look(self) -> None:
        left_s = self.heard_s + _IDLE_MAX_S - self._timers.now()
        if left_s > 0.001:
            self._timer = self._timers.after(left_s, self._look)
        else:
            self.lost = True
            self._watch.stream.lose()


class Informer[T]:
    """A local cache of the objects of one kind. Spawn ``run``, await ``wait_synced``, then read.

    Handlers are called with (old, new). ``old`` is None for an addition. ``new`` is None for a
    deletion, and ``old`` is then the object's final state. An object that was deleted and recreated
    while no watch was open appears as a single update.

    Args:
        client: The API client.
        kind: The kind to watch.
        project: Converts a decoded object to the cached value; a ``CacheEntry`` by default.
        namespace: None means all namespaces.
        label_selector: Restricts the objects by label.
        field_selector: Restricts the objects by field.
        indexes: Index functions by name; each returns the index values of a cached value.
        keep_stored: Also keep the raw bytes, for ``stored``. In a single process they are shared
            with the store.
        with_fields: Names of JSON fields, at any depth. The API server may skip the creations and
            updates of objects that have none of them, before or after; such objects may be missing
            from the cache, or outdated. Lists are complete, so that no skipped object looks
            deleted, and handlers hear of every deletion.
        may_go_back: Asked before the informer follows a store whose revision went backwards.
    """

    def __init__(
        self,
        client: Client,
        kind: Kind | str,
        *,
        project: Callable[[Object], T] | None = None,
        namespace: str | None = None,
        label_selector: str = "",
        field_selector: str = "",
        indexes: Mapping[str, Callable[[T], Iterable[str]]] | None = None,
        keep_stored: bool = False,
        with_fields: Sequence[str] = (),
        may_go_back: Callable[[], Awaitable[bool]] | None = None,
    ) -> None:
        self._may_go_back = may_go_back
        self._client = client
        self._kind = kind
        self._project = project
        self._namespace = namespace
        self._label_selector = label_selector
        self._field_selector = field_selector
        self._view: Indexer[T] = Indexer(indexes or {})
        self._keep_stored = keep_stored
        self._with_fields = with_fields
        self._stored: dict[Key, CacheEntry] = {}
        self._handlers: list[Handler[T]] = []
        self._synced = False
        self._syncing: anyio.Event | None = None
        self._on_synced: Callable[[], None] | None = None
        self._revision = 0
        self._unseen: dict[Key, None] | None = None
        self._recovery: Timer | None = None
        self._is_failing = False
        self._relists = self._watches = self._failures = 0

    @property
    def synced(self) -> bool:
        """True once the initial list is complete. The cache may lag, but never goes backwards."""
        return self._synced

    @property
    def resource_version(self) -> int:
        """The resourceVersion up to which the informer's cache has applied all changes."""
        return self._revision

    async def wait_synced(self) -> None:
        """Wait until the initial list is complete."""
        if not self._synced:
            if self._syncing is None:
                self._syncing = anyio.Event()
            await self._syncing.wait()

    def get(self, namespace: str, name: str) -> T | None:
        """Return the cached value of an object, or None."""
        return self._view.get((namespace, name))

    def stored(self, namespace: str, name: str) -> Object | None:
        """Return a whole object, decoded from its cached JSON, or None if it is not cached.

        The informer must have been created with ``keep_stored=True``.
        """
        assert self._keep_stored
        record = self._stored.get((namespace, name))
        return None if record is None else record.object()

    def values(self) -> list[T]:
        """Return all cached values in insertion order."""
        return self._view.values()

    def indexed(self, index: str, value: str) -> list[T]:
        """Return the objects with ``value`` in ``index``; raises KeyError for an unknown index."""
        return self._view.indexed(index, value)

    def count(self, index: str, value: str) -> int:
        """Return how many cached objects have ``value`` in the named index, in constant time."""
        return self._view.count(index, value)

    def __len__(self) -> int:
        return len(self._view)

    def statistics(self) -> InformerStatistics:
        """Return a snapshot of the counters."""
        return InformerStatistics(
            len(self._view), self._relists, self._watches, self._failures, self._revision
        )

    def subscribe(self, handler: Handler[T]) -> None:
        """Call ``handler`` for each cached object, and then for every change.

        Handlers must not block. They run one at a time, in subscription order.
        """
        for value in self._view.values():
            handler(None, value)
        self._handlers.append(handler)

    async def run(
        self, synced: Callable[[], None] | None = None, parking: WaitQueue | None = None
    ) -> None:
        """Keep the cache up to date until cancelled.

        Args:
            synced: A callback for when the initial list is complete, so that the caller needs no
                extra task for ``wait_synced``.
            parking: The wait queue in which the informer sleeps between events. Pass
                ``actor.resting`` to let an idle actor be suspended. That is safe because no cancel
                scope is open during the sleep.
        """
        self._on_synced = synced
        actor = self._client.actor
        backoff = Backoff(lambda: actor.random)
        try:
            await self._watch_forever(backoff, parking)
        finally:
            self._recovered()

    async def _watch_forever(self, backoff: Backoff, parking: WaitQueue | None) -> None:
        while True:
            failed_at = self._client.transport.apiserver
            try:
                await self._watch_once(backoff, parking)
                continue
            except (StatusError, ActorError) as error:
                self._failures += 1
                self._failed(str(error))
                if isinstance(error, StatusError) and await self._needs_relist(error):
                    self._revision = 0
                # Another server is tried at once; when the first comes round again it is time
                # to wait.
                delay_s = backoff.next_s()
                if self._synced and isinstance(error, StatusError) and error.code in _UNWATCHABLE:
                    delay_s = max(delay_s, backoff.max_s)
                moved = self._client.transport.apiserver != failed_at
            if not moved or self._failures % len(self._client.transport.apiservers) == 0:
                await anyio.sleep(delay_s)

    @property
    def _task(self) -> str:
        name = self._kind.group_resource if isinstance(self._kind, Kind) else self._kind
        place = self._namespace and f"in the namespace {self._namespace}"
        words = ("list and watch", name, place, self._label_selector, self._field_selector)
        return " ".join(filter(None, words))

    def _failed(self, message: str) -> None:
        """Record a failed watch, if the client reports failures."""
        if (failures := self._client.transport.failures) is None:
            return
        self._is_failing = True
        self._cancel_recovery()
        if failures.failed(self._task, message, self._client.actor.clock.monotonic()):
            # A resumed watch may have nothing to send, while a list shows at once that it works.
            self._revision = 0

    def _recovered(self) -> None:
        self._cancel_recovery()
        if self._is_failing and (failures := self._client.transport.failures):
            failures.clear(self._task)
        self._is_failing = False

    def _cancel_recovery(self) -> None:
        if self._recovery is not None:
            self._recovery.cancel()
            self._recovery = None

    async def _needs_relist(self, error: StatusError) -> bool:
        if any(cause.type == "ResourceVersionTooLarge" for cause in error.causes):
            # One of several servers may lag; the only one has had its store restored.
            is_alone = len(self._client.transport.apiservers) == 1
            return is_alone and (self._may_go_back is None or await self._may_go_back())
        return error.code == 410 or error.code in _UNWATCHABLE

    async def _watch_once(self, backoff: Backoff, parking: WaitQueue | None) -> None:
        """Watch until the server ends it, it falls silent, or it fails."""
        taking_stock = self._revision == 0
        if taking_stock:
            self._relists += 1
            self._unseen = dict.fromkeys(self._view.keys())
        self._watches += 1
        kind = await self._client.kind(self._kind)
        timeout_s = int(_WATCH_MIN_S * (1 + self._spread(kind)))
        watch = self._client.watch(
            kind,
            self._namespace,
            resource_version="" if taking_stock else str(self._revision),
            label_selector=self._label_selector,
            field_selector=self._field_selector,
            bookmarks=True,
            initial_events=taking_stock,
            timeout_s=timeout_s,
            credit=_CREDIT,
            accept=STORED,
            with_fields=self._with_fields,
        )
        if parking is not None:
            watch.stream.wait_in(parking)
        timers = self._client.actor.runtime.timers
        with _IdleTimeout(timers, watch) as patience:
            began_s, empty, used = timers.now(), True, TimeSlice()
            async with watch:
                while True:
                    try:
                        # No local variable: it would keep the batch alive until the next.
                        self._accept_all(await watch.next_batch(), used)
                    except StopAsyncIteration:
                        if empty and timers.now() - began_s < _SHORT_WATCH_S:
                            self._failed("the server ends each watch at once")
                            await anyio.sleep(backoff.next_s())
                        elif self._unseen is not None:
                            self._failed("the watch ends before the list is complete")
                            await anyio.sleep(0.05)
                        return
                    patience.heard_s, empty = timers.now(), False
                    if self._unseen is None:
                        backoff.reset()
                        if self._is_failing and self._recovery is None:
                            # Not at once: the list may be allowed, and the watch after it denied.
                            self._recovery = timers.after(_SHORT_WATCH_S, self._recovered)
                    await used.yield_if_used()
        if self._unseen is not None:
            self._failed(f"the server has sent nothing for {_IDLE_MAX_S:g} s")

    def _spread(self, kind: Kind) -> float:
        """Return jitter in [0, 1) for watch timeouts: a hash, since an RNG costs too much
        memory.
        """
        name = f"{self._client.actor.address}/{kind.plural}/{self._watches}"
        return crc32(name.encode()) / 2**32

    def _accept_all(self, batch: WatchBatch, used: TimeSlice) -> None:
        with used:
            for event in batch.events:
                self._accept(event)

    def _accept(self, event: WatchEvent) -> None:
        if event.type == "ERROR":
            raise from_status(orjson.loads(event.object))
        if event.type == "BOOKMARK":
            self._bookmark(event)
            return
        obj: Object = orjson.loads(event.object)
        meta = obj["metadata"]
        # managedFields is packed in the stored bytes, and no informer needs it.
        meta.pop("managedFields", None)
        meta.setdefault("resourceVersion", str(event.resource_version))
        key = _shared_key(meta.get("namespace", ""), meta["name"])
        if event.type == "DELETED":
            self._stored.pop(key, None)
            if self._view.drop(key) is not None or self._with_fields:
                self._notify_handlers(self._projected(obj, event.object), None)
        else:
            if self._keep_stored:
                self._stored[key] = record_of(obj, event.object)
            self._put(key, self._projected(obj, event.object))
        if self._unseen is None:
            self._revision = max(self._revision, event.resource_version)

    def _put(self, key: Key, new: T) -> None:
        old = self._view.put(key, new)
        if self._unseen is not None:
            self._unseen.pop(key, None)
            if old is not None and old == new:
                return
        self._notify_handlers(old, new)

    def _bookmark(self, event: WatchEvent) -> None:
        if self._unseen is not None:
            meta = orjson.loads(event.object).get("metadata") or {}
            if (meta.get("annotations") or {}).get(INITIAL_EVENTS_END) != "true":
                return
            gone = [key for key in self._unseen if self._view.get(key) is not None]
            self._unseen = None
            for key in gone:
                self._stored.pop(key, None)
                self._notify_handlers(self._view.drop(key), None)
        self._revision = max(self._revision, event.resource_version)
        self._synced = True
        if self._syncing is not None:
            self._syncing.set()
            self._syncing = None
        if self._on_synced is not None:
            on_synced, self._on_synced = self._on_synced, None
            on_synced()

    def _projected(self, obj: Object, blob: Blob) -> T:
        if self._project is None:
            return cast("T", record_of(obj, blob))
        return self._project(obj)

    def _notify_handlers(self, old: T | None, new: T | None) -> None:
        for handler in self._handlers:
            handler(old, new)
