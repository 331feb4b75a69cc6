"""Batched consistent reads: one store ReadIndex serves all readers that arrived before it."""

from collections.abc import Awaitable, Callable
from math import inf

import anyio

from kube_actors.actor import ActorError
from kube_actors.apiserver.cache.watch_cache import WatchCache


class _Round:
    """A batch of consistent reads that wait for the same request for the store's revision.

    ``stale`` holds the error if that request failed.
    """

    def __init__(self) -> None:
        self.done = anyio.Event()
        self.wanted = False
        self.stale: ActorError | None = None


class ReadIndex:
    """Makes reads from the watch cache consistent, by waiting for the store's current revision.

    ``wait`` returns once the cache has all earlier writes. If the store has no quorum, it returns
    the error instead, and the cache may be stale.
    """

    def __init__(
        self,
        current_revision: Callable[[], Awaitable[int]],
        cache: WatchCache,
        *,
        cache_timeout_s: float = 5.0,
    ) -> None:
        self._current_revision = current_revision
        self._cache = cache
        self._cache_timeout_s = cache_timeout_s
        self._next = _Round()
        self._wake = anyio.Event()
        self._wanted = 0, 0.0

    async def wait(self) -> ActorError | None:
        """Wait until the watch cache has every write that was committed before this call.

        Returns None on success, or the error if that could not be confirmed.
        """
        joined = self._next
        if not joined.wanted:
            joined.wanted = True
            self._wake.set()
        await joined.done.wait()
        return joined.stale

    def stalled(self, store_revision: int) -> ActorError | None:
        """Return an error if the cache has lagged for longer than a read would wait for it.

        Call it repeatedly with the store's revision; the lag is timed from the first call in which
        the store was ahead.
        """
        now_s, (wanted, since_s) = anyio.current_time(), self._wanted
        if self._cache.revision >= wanted:
            self._wanted = store_revision, now_s
        elif now_s - since_s >= self._cache_timeout_s:
            # An unready server may get no reads, and only a read lets etcd's watch see its stall.
            self._wake.set()
            return _lagging(store_revision, self._cache.revision)
        return None

    async def run(self) -> None:
        """Request one read index at a time; readers that arrive meanwhile share the next."""
        while True:
            await self._wake.wait()
            self._wake = anyio.Event()
            current, self._next = self._next, _Round()
            try:
                revision = await self._current_revision()
            except ActorError as error:
                current.stale = error
            else:
                with anyio.move_on_after(self._cache_timeout_s) as scope:
                    await self._cache.wait_revision(revision)
                if scope.cancelled_caught:
                    current.stale = _lagging(revision, self._cache.revision)
                    self._wanted = revision, -inf
            finally:
                current.done.set()


def _lagging(revision: int, reached: int) -> ActorError:
    return ActorError(f"the watch cache is at revision {reached}, the store at {revision}")
