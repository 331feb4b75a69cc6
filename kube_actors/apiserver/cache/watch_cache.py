"""Watch cache for all resources, at one common revision."""

from collections import defaultdict, deque
from collections.abc import Callable, Sequence

import anyio
from sortedcontainers import SortedDict

from kube_actors.api import errors
from kube_actors.apiserver.cache.change import Bookmark
from kube_actors.apiserver.cache.entry import Entry, shared_entry
from kube_actors.apiserver.cache.resource import ResourceCache
from kube_actors.apiserver.cache.watcher_group import Listener
from kube_actors.apiserver.objects import split_key
from kube_actors.store.messages import EventType, KeyValue, Watched

ENTRIES_PER_STEP = 1000
_SAMPLE_INTERVAL_S, _REVISION_SAMPLES_MAX = 0.1, 600

KindOf = Callable[[str, str], errors.Named]


class WatchCache:
    """The apiserver's watch cache, which holds one ``ResourceCache`` for each resource.

    All of them reflect the store up to ``revision``, which is 0 before the first list.
    """

    def __init__(
        self,
        kind_of: KindOf,
        *,
        ring_max: int,
        buffer_max: int,
        bytes_max: int = 32 << 20,
        now: Callable[[], float] = float,
    ) -> None:
        self.revision = 0
        self._kind_of = kind_of
        self._ring_max = ring_max
        self._buffer_max = buffer_max
        self._bytes_max = bytes_max
        self._resources: dict[tuple[str, str], ResourceCache] = {}
        self._start = 0
        self._now = now
        self._revision_samples: deque[tuple[float, int]] = deque(maxlen=_REVISION_SAMPLES_MAX)
        self._waiting: list[tuple[int, anyio.Event]] = []
        self._refilled: anyio.Event | None = None

    def resource(self, group: str, plural: str) -> ResourceCache:
        """Return the cache of a resource, creating an empty one on first use."""
        found = self._resources.get((group, plural))
        if found is None:
            found = ResourceCache(
                self._kind_of(group, plural),
                ring_max=self._ring_max,
                buffer_max=self._buffer_max,
                bytes_max=self._bytes_max,
            )
            found.ring_start = self._start
            self._resources[group, plural] = found
        return found

    def resources(self) -> list[ResourceCache]:
        """Return all resource caches created so far."""
        return list(self._resources.values())

    async def refill(self, revision: int, kvs: Sequence[KeyValue]) -> None:
        """Replace the contents with ``kvs``, the store's state at ``revision`` in key order.

        The old contents are served while the new ones are built, then swapped atomically.
        """
        listed: dict[tuple[str, str], SortedDict] = defaultdict(SortedDict)
        for first in range(0, len(kvs), ENTRIES_PER_STEP):
            await anyio.lowlevel.checkpoint()
            for kv in kvs[first : first + ENTRIES_PER_STEP]:
                entry = self._entry(kv)
                if entry is not None:
                    listed[entry.kind.group, entry.kind.plural][entry.key] = entry
        self._start = revision
        for group, plural in dict.fromkeys((*self._resources, *listed)):
            self.resource(group, plural).reset(revision, listed[group, plural])
        self._advance_revision(revision)
        if self._refilled is None:
            self._refilled = anyio.Event()
        else:
            self._refilled.set()

    async def wait_refilled(self) -> None:
        """Wait until the cache has been relisted from the store; the initial list does not count.

        Return at once if that has happened since the previous call.
        """
        assert self._refilled is not None
        await self._refilled.wait()
        self._refilled = anyio.Event()

    def apply(self, watched: Watched) -> None:
        """Apply a batch of events from the store's watch, and wake watchers and waiting readers."""
        woken: dict[Listener, None] = {}
        now_s = self._now()
        if (
            not self._revision_samples
            or now_s >= self._revision_samples[-1][0] + _SAMPLE_INTERVAL_S
        ):
            self._revision_samples.append((now_s, self.revision))
        for event in watched.events:
            kv = event.kv
            if event.type is EventType.PUT:
                entry = self._entry(kv)
                if entry is not None:
                    self.resource(entry.kind.group, entry.kind.plural).put(entry, woken)
            else:
                parts = split_key(kv.key)
                if parts is not None:
                    self.resource(parts[0], parts[1]).delete(kv.key, kv.mod_revision, woken)
        self._advance_revision(watched.revision)
        for watcher in woken:
            watcher.wake()

    def revision_ago(self, age_s: float) -> int:
        """Return the revision that the cache had ``age_s`` seconds ago.

        The record of past revisions covers at least the last minute.
        """
        then_s = self._now() - age_s
        return next(
            (before for at_s, before in self._revision_samples if at_s > then_s), self.revision
        )

    def _entry(self, kv: KeyValue) -> Entry | None:
        parts = split_key(kv.key)
        if parts is None:
            return None
        group, plural, namespace, name = parts
        return shared_entry(self.resource(group, plural).kind, namespace, name, kv)

    def _advance_revision(self, revision: int) -> None:
        self.revision = max(self.revision, revision)
        if self._waiting:
            ready = [event for wanted, event in self._waiting if wanted <= self.revision]
            self._waiting = [pair for pair in self._waiting if pair[0] > self.revision]
            for event in ready:
                event.set()

    async def wait_revision(self, revision: int) -> None:
        """Wait until the cache has reached ``revision``."""
        if self.revision >= revision:
            return
        event = anyio.Event()
        pair = (revision, event)
        self._waiting.append(pair)
        try:
            await event.wait()
        finally:
            if pair in self._waiting:
                self._waiting.remove(pair)

    def bookmark_all(self) -> None:
        """Send a bookmark to every watcher that requested them."""
        for resource in self._resources.values():
            if resource.watcher_count:
                version = getattr(resource.kind, "api_version", "v1")
                resource.bookmark(Bookmark(version, resource.kind.kind, self.revision))
