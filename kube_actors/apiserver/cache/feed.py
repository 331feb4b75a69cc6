"""Reflector for the watch cache: list the whole store, then watch every change.

If the watched store member fails, the watch resumes at the last revision. Only if the store has
compacted past it is everything relisted and every watcher closed.
"""

import logging
from collections.abc import Awaitable, Callable, Iterable

import anyio

from kube_actors.actor import ActorError
from kube_actors.apiserver.cache.watch_cache import WatchCache
from kube_actors.apiserver.objects import PREFIX, prefix_end
from kube_actors.store import Store
from kube_actors.store.messages import (
    Compacted,
    FutureRevision,
    InvalidRequest,
    KeyValue,
    NoQuorum,
    Range,
    Watch,
    Watched,
)

_PAGE = 1000
_BACKOFF_S = (0.02, 1.0)
_log = logging.getLogger(__name__)


async def run_feed(
    store: Store,
    cache: WatchCache,
    filled: anyio.Event,
    prepare: Callable[[Iterable[bytes]], Awaitable[None]],
) -> None:
    """Keep ``cache`` current until cancelled; set ``filled`` after the first list.

    ``prepare`` is awaited with the keys of the objects that are about to enter the cache.
    """
    pause_s = _BACKOFF_S[0]
    revision = 0
    refused = ""
    while True:
        try:
            if not revision:
                revision, kvs = await _list(store)
                await prepare(kv.key for kv in kvs)
                await cache.refill(revision, kvs)
                # Otherwise this frame would keep the initial version of every object in memory.
                del kvs
                filled.set()
            # Every key is watched, not the registry alone, so that the cache's revision never
            # lags behind the store's for a write that no object was part of.
            watch = Watch(b"\0", b"\0", start_revision=revision + 1)
            async with store.watch(watch) as stream:
                async for watched in stream:
                    pause_s = _BACKOFF_S[0]
                    await prepare(event.kv.key for event in watched.events)
                    await _apply_events(cache, watched)
                    revision = max(revision, watched.revision)
        except (Compacted, FutureRevision) as error:
            _log.warning("the watch cache is relisting: %r", error)
            revision = 0
        except InvalidRequest as error:
            # For example a wrong password or a missing permission, which retrying does not fix.
            if error.text != refused:
                refused = error.text
                _log.warning("the store refuses this apiserver: %s", refused)
        except ActorError as error:
            _log.debug("the store watch failed: %r", error)
        await anyio.sleep(pause_s)
        pause_s = min(pause_s * 2, _BACKOFF_S[1])


async def _apply_events(cache: WatchCache, watched: Watched) -> None:
    """Apply a batch of events.

    A large batch is applied in chunks at the previous revision, so a client that lists meanwhile
    and watches from there misses nothing.
    """
    events = watched.events
    while len(events) > 2 * _PAGE:
        cache.apply(Watched(cache.revision, events[:_PAGE]))
        events = events[_PAGE:]
        await anyio.lowlevel.checkpoint()
    cache.apply(Watched(watched.revision, events))


async def _list(store: Store) -> tuple[int, list[KeyValue]]:
    try:
        return await _list_pages(store, serializable=False)
    except NoQuorum:
        # Stale reads are better than none, and every response based on them carries a warning.
        return await _list_pages(store, serializable=True)


async def _list_pages(store: Store, *, serializable: bool) -> tuple[int, list[KeyValue]]:
    kvs: list[KeyValue] = []
    start, revision = PREFIX, 0
    while True:
        ranged = await store.range(
            Range(
                start,
                prefix_end(PREFIX),
                revision=revision,
                limit=_PAGE,
                serializable=serializable,
            )
        )
        revision = revision or ranged.revision
        kvs.extend(ranged.kvs)
        if not ranged.more:
            return revision, kvs
        start = ranged.kvs[-1].key + b"\0"
