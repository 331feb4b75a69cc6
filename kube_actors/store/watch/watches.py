"""The watch server of one member, which serves watches from the history of changes.

A watch either has a stream to itself or shares one with others. A slow watcher catches up in its
own task and delays no other. Nothing is buffered for it: its position is a revision. It ends, with
``Compacted``, only if that revision is compacted.
"""

from collections.abc import Callable
from typing import Any

import anyio

from kube_actors._base.frozen import define
from kube_actors.actor import Delivery, Overloaded, StreamWriter
from kube_actors.store.messages import Compacted, Watch, Watched
from kube_actors.store.state import Keyspace
from kube_actors.store.watch.feeds import Feed, Feeds, WatchFilter
from kube_actors.store.watch.sessions import WatchSessions


@define(eq=False)
class StreamWatcher:
    """A watch that has a stream to its client all to itself. It implements ``feeds.Watcher``."""

    delivery: Delivery
    writer: StreamWriter
    feed: Feed
    progress: bool
    next_revision: int
    behind: bool
    watches: "Watches"

    @property
    def gone(self) -> bool:
        """True if the reader has closed the stream."""
        return self.delivery.cancelled

    def send_nowait(self, watched: Watched) -> None:
        """Send events to the watch's client without waiting.

        Raises WouldBlock if the stream's flow-control window is full.
        """
        self.writer.send_nowait(watched)

    def catch_up(self) -> None:
        """Start a task that sends the missed events."""
        self.watches.spawn(self.watches.catch_up, self)


class Watches:
    """Serves all watches of one member.

    ``spawn`` starts a task that belongs to the member. ``item_bytes_max`` is the approximate size
    limit of a batch of events for a lagging watcher. On a shared stream, larger batches are split
    into fragments.
    """

    def __init__(
        self,
        keyspace: Keyspace,
        spawn: Callable[..., Any],
        watchers_max: int,
        item_bytes_max: int = 1_572_864,
    ) -> None:
        self.spawn = spawn
        self._feeds = Feeds(keyspace, item_bytes_max, spawn)
        self._watchers_max = watchers_max
        self.sessions = WatchSessions(self._feeds, spawn, watchers_max, item_bytes_max)

    def __len__(self) -> int:
        return self._feeds.count

    def open(self, delivery: Delivery, request: Watch) -> None:
        """Start serving a watch, or fail it with Compacted if its start revision is too old."""
        feeds = self._feeds
        keyspace = self._feeds.keyspace
        start = request.start_revision or keyspace.revision + 1
        if start < keyspace.compact_revision:
            delivery.fail(Compacted(keyspace.compact_revision))
            return
        if feeds.count >= self._watchers_max:
            delivery.fail(Overloaded("too many watches"))
            return
        feed = feeds.feed_for(WatchFilter.of(request))
        writer = delivery.open()
        watcher = StreamWatcher(delivery, writer, feed, request.progress_notify, start, True, self)
        feeds.join(watcher)
        self.spawn(self._establish, watcher)

    @property
    def busy(self) -> bool:
        """True while committed revisions are still being sent to watchers.

        Compaction must not free the memory of those revisions meanwhile.
        """
        return self._feeds.busy

    def publish(self) -> None:
        """Send newly committed revisions to all synced watchers."""
        self._feeds.publish()

    def restart(self, keyspace: Keyspace) -> None:
        """Switch to a newer keyspace after a snapshot was installed."""
        self._feeds.restart(keyspace)

    def progress(self) -> None:
        """Send progress notifications to watchers that want them, and remove closed watchers."""
        self._feeds.progress()
        self.sessions.sweep()

    async def _establish(self, watcher: StreamWatcher) -> None:
        established = min(watcher.next_revision - 1, self._feeds.keyspace.revision)
        try:
            await watcher.writer.send(Watched(established))
        except anyio.BrokenResourceError:
            self._feeds.leave(watcher)
            return
        await self.catch_up(watcher)

    async def catch_up(self, watcher: StreamWatcher) -> None:
        """Send a watcher its missed events, at its reader's pace, until it is synced."""
        feeds = self._feeds
        try:
            while not feeds.caught_up(watcher):
                if feeds.is_compacted(watcher):
                    watcher.writer.close(Compacted(feeds.keyspace.compact_revision))
                    feeds.leave(watcher)
                    return
                if feeds.is_large(watcher.next_revision):
                    for part in feeds.parts(watcher):
                        if part.events or isinstance(part, Watched):
                            await watcher.writer.send(part)
                        await anyio.lowlevel.checkpoint()
                    continue
                watched = feeds.collect(watcher)
                if watched.events:
                    await watcher.writer.send(watched)
                # Sending does not yield to the event loop while there is credit.
                await anyio.lowlevel.checkpoint()
        except anyio.BrokenResourceError:
            feeds.leave(watcher)
            return
        feeds.settle(watcher)
