"""Watch fan-out to synced and unsynced watchers: in order, once each, in whole revisions.

Identical watchers share one feed, whose events are filtered and packaged once. A synced watcher is
sent new events without blocking. A watcher that is slow or starts in the past is ``behind`` (etcd's
"unsynced"): nothing is buffered for it, and it reads the change log at its reader's pace. A watcher
sends either on its own stream (``watches.py``) or on a shared one (``sessions.py``). Work for many
watchers or changes runs in steps, so that the member stays responsive.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Protocol

import anyio

from kube_actors._base.frozen import define, frozen
from kube_actors.store.messages import Event, EventType, Watch, Watched, WatchedPart
from kube_actors.store.state import Keyspace, Steps, run_cooperatively, run_step

CHUNK_EVENTS = 128
CHUNK_CHANGES = 4096
"""Maximum number of changes examined for one catch-up batch of a watcher."""

STEP_EVENTS = 512
"""Event count that ends a published batch. A revision with more events is sent in parts."""
STEP_WORK = 256
"""Work budget of one step. One unit is one watcher served, or eight events matched for one feed."""


@frozen
class WatchFilter:
    """A watch's key range and event filters."""

    key: bytes
    range_end: bytes
    prev_kv: bool
    no_put: bool
    no_delete: bool

    @classmethod
    def of(cls, watch: Watch) -> "WatchFilter":
        """Return the range and filters of a watch request, without its start revision."""
        return cls(watch.key, watch.range_end, watch.prev_kv, watch.no_put, watch.no_delete)

    def choose(self, events: Iterable[Event]) -> list[Event]:
        """Return the matching events, without ``prev_kv`` unless it was requested."""
        key = self.key
        end = self.range_end
        if not end:
            matching = [event for event in events if event.kv.key == key]
        elif end == b"\0":
            matching = [event for event in events if event.kv.key >= key]
        else:
            matching = [event for event in events if key <= event.kv.key < end]
        if self.no_put:
            matching = [event for event in matching if event.type is not EventType.PUT]
        if self.no_delete:
            matching = [event for event in matching if event.type is not EventType.DELETE]
        if not self.prev_kv:
            matching = [
                Event(event.type, event.kv) if event.prev_kv is not None else event
                for event in matching
            ]
        return matching


class Watcher(Protocol):
    """The interface through which events are delivered to one watch.

    ``next_revision`` is the revision from which delivery continues. It need not advance past
    revisions that have no event for this watch.
    """

    feed: "Feed"
    progress: bool
    next_revision: int
    behind: bool

    @property
    def gone(self) -> bool:
        """True if the watch's client has closed its stream."""

    def send_nowait(self, watched: Watched) -> None:
        """Send events to the watch's client without waiting.

        An implementation may hold the events back to send them once for several identical watchers;
        it schedules that with ``Feeds.defer_send``. Raises WouldBlock if they cannot be sent now,
        and BrokenResourceError if the client has left.
        """

    def catch_up(self) -> None:
        """Start catching up from ``next_revision``. Called when the watcher has fallen behind."""


@define(eq=False)
class Feed:
    """All watchers with the same range and filters."""

    watch_filter: WatchFilter
    watchers: dict[Watcher, None]


def size_of_event(event: Event) -> int:
    """Estimate the bytes of an event on the wire."""
    size = 64 + len(event.kv.key) + len(event.kv.value)
    if event.prev_kv is not None:
        size += 32 + len(event.prev_kv.key) + len(event.prev_kv.value)
    return size


class Feeds:
    """All watchers of one member, grouped by range and filters."""

    def __init__(self, keyspace: Keyspace, chunk_bytes: int, spawn: Callable[..., object]) -> None:
        self.keyspace = keyspace
        self.revision = keyspace.revision
        """The revision up to which all synced watchers were notified."""
        self.count = 0
        self._chunk_bytes = chunk_bytes
        self._feeds: dict[WatchFilter, Feed] = {}
        self._future_watchers: list[Watcher] = []
        """Watchers that start at a future revision."""
        self._pending_sends: list[Callable[[], None]] = []
        self._spawn = spawn
        self._notifying: Steps[None] | None = None
        self._reporting: Steps[None] | None = None

    def feed_for(self, watch_filter: WatchFilter) -> Feed:
        """Return the group of watchers with this key range and filters, creating it if needed.

        The group is removed when its last watcher leaves.
        """
        feed = self._feeds.get(watch_filter)
        if feed is None:
            feed = self._feeds[watch_filter] = Feed(watch_filter, {})
        return feed

    def join(self, watcher: Watcher) -> None:
        """Register a new watcher, which starts unsynced. Call ``settle`` once it has caught up."""
        watcher.feed.watchers[watcher] = None
        self.count += 1

    def leave(self, watcher: Watcher) -> None:
        """Unregister a watcher, if it is registered, so that it gets no more events."""
        feed = watcher.feed
        if watcher in feed.watchers:
            del feed.watchers[watcher]
            self.count -= 1
            if watcher in self._future_watchers:
                self._future_watchers.remove(watcher)
            if not feed.watchers and self._feeds.get(feed.watch_filter) is feed:
                del self._feeds[feed.watch_filter]

    # -- synced watchers

    @property
    def busy(self) -> bool:
        """True while committed revisions are still being published."""
        return self._notifying is not None

    def publish(self) -> None:
        """Send newly committed revisions to all synced watchers.

        Work beyond one step continues in a task, which also picks up later commits.
        """
        if self._notifying is None and self.revision < self.keyspace.revision:
            self._notifying = self._notify()
            if not run_step(self._notifying):
                self._notifying = None
            else:
                self._spawn(self._continue_notifying, self._notifying)

    async def _continue_notifying(self, notifying: Steps[None]) -> None:
        await run_cooperatively(notifying)
        if self._notifying is notifying:
            self._notifying = None

    def _notify(self) -> Steps[None]:
        """Send batches of events to the synced watchers until ``revision`` reaches the keyspace's.

        Yields after every ``STEP_WORK`` units of work, so that other tasks can run.
        """
        work = 0
        while self.revision < self.keyspace.revision:
            first_revision, last_revision, events = self._next_events()
            is_large = self.is_large(last_revision)
            if self._future_watchers:
                self._wake_future_watchers(last_revision)
            for feed in list(self._feeds.values()):
                if work >= STEP_WORK:
                    work = 0
                    yield
                work += 1 + len(events) // 8
                matching = feed.watch_filter.choose(events)
                watched = Watched(last_revision, tuple(matching))
                recipients = list(feed.watchers) if matching or is_large else ()
                for watcher in recipients:
                    if work >= STEP_WORK:
                        self._flush()
                        work = 0
                        yield
                    work += 1
                    self._send(watcher, watched, first_revision, is_large)
                self._flush()
            self.revision = last_revision

    def _next_events(self) -> tuple[int, int, list[Event]]:
        """Return the next batch to publish: its first revision, last revision and events."""
        keyspace = self.keyspace
        first_revision = self.revision + 1
        last_revision = keyspace.revision
        if first_revision < keyspace.first_change:
            # Compacted and freed between two steps: affected watchers find out when catching up.
            for feed in self._feeds.values():
                for watcher in [watcher for watcher in feed.watchers if not watcher.behind]:
                    self._mark_unsynced(watcher, first_revision)
            first_revision = keyspace.first_change
        events: list[Event] = []
        if not self._feeds:
            return first_revision, last_revision, events
        needs_prev_kv = any(watch_filter.prev_kv for watch_filter in self._feeds)
        for revision in range(first_revision, last_revision + 1):
            if self.is_large(revision):
                # A large revision is a batch of its own; watchers fetch its events in parts.
                if revision == first_revision:
                    return first_revision, first_revision, []
                return first_revision, revision - 1, events
            events += keyspace.changes(revision, previous=needs_prev_kv)
            if len(events) >= STEP_EVENTS:
                return first_revision, revision, events
        return first_revision, last_revision, events

    def is_large(self, revision: int) -> bool:
        """Check whether a revision has so many changes that watchers must fetch it in parts."""
        return self.keyspace.changes_at(revision) > STEP_EVENTS

    def _send(
        self, watcher: Watcher, watched: Watched, first_revision: int, is_large: bool
    ) -> None:
        """Send the events from ``first_revision`` on, unless the watcher has them or is behind."""
        if watcher.behind or watcher.next_revision > watched.revision:
            return
        if watcher.gone:
            self.leave(watcher)
        elif is_large or watcher.next_revision > first_revision:
            # It was behind while these were sent to others, and has some of them already.
            self._mark_unsynced(watcher, first_revision)
        elif self._try_send(watcher, watched):
            watcher.next_revision = watched.revision + 1
        else:
            self._mark_unsynced(watcher, first_revision)

    def _try_send(self, watcher: Watcher, watched: Watched) -> bool:
        """Send without waiting; return False if the stream is full. Drops a closed watcher."""
        try:
            watcher.send_nowait(watched)
        except anyio.WouldBlock:
            return False
        except anyio.BrokenResourceError:
            self.leave(watcher)
        return True

    def defer_send(self, send: Callable[[], None]) -> None:
        """Register ``send`` to be called once, to flush the events that a shared stream holds back.

        Events are published to one group of identical watchers at a time. A stream that carries
        several of those watchers holds the events back, to send one message for all of them.
        ``send`` runs when the group is done, or earlier if publishing pauses for other tasks.
        """
        self._pending_sends.append(send)

    def progress(self) -> None:
        """Send progress notifications to watchers that want them, and remove closed watchers."""
        if self._reporting is None:
            self._reporting = self._report_progress()
            if not run_step(self._reporting):
                self._reporting = None
            else:
                self._spawn(self._continue_reporting, self._reporting)

    async def _continue_reporting(self, reporting: Steps[None]) -> None:
        await run_cooperatively(reporting)
        self._reporting = None

    def _report_progress(self) -> Steps[None]:
        """Send the published revision to synced watchers that want progress; drop closed watchers.

        A watcher whose stream is full misses this notification.
        """
        work = 0
        for feed in list(self._feeds.values()):
            for watcher in list(feed.watchers):
                if work >= STEP_WORK:
                    self._flush()
                    work = 0
                    yield
                work += 1
                if watcher.gone:
                    self.leave(watcher)
                elif (
                    watcher.progress
                    and not watcher.behind
                    # Skip a watcher that is ahead of the published revision; it is notified later.
                    and watcher.next_revision <= self.revision + 1
                ):
                    self._try_send(watcher, Watched(self.revision))
            self._flush()

    def restart(self, keyspace: Keyspace) -> None:
        """Switch to a newer keyspace after a snapshot was installed."""
        if self._notifying is not None:
            self._notifying.close()
            self._notifying = None
        first_revision = self.revision + 1
        self.keyspace = keyspace
        self.revision = keyspace.revision
        self._wake_future_watchers(keyspace.revision)
        for feed in list(self._feeds.values()):
            for watcher in list(feed.watchers):
                if not watcher.behind:
                    self._mark_unsynced(watcher, first_revision)

    def _flush(self) -> None:
        sends, self._pending_sends = self._pending_sends, []
        for send in sends:
            send()

    def _wake_future_watchers(self, last_revision: int) -> None:
        """Start the waiting watchers whose start revision is at most ``last_revision + 1``."""
        due = [
            watcher
            for watcher in self._future_watchers
            if watcher.next_revision <= last_revision + 1
        ]
        self._future_watchers = [
            watcher
            for watcher in self._future_watchers
            if watcher.next_revision > last_revision + 1
        ]
        for watcher in due:
            watcher.catch_up()

    def _mark_unsynced(self, watcher: Watcher, next_revision: int) -> None:
        watcher.behind = True
        watcher.next_revision = max(next_revision, watcher.next_revision)
        watcher.catch_up()

    # -- unsynced watchers

    def is_compacted(self, watcher: Watcher) -> bool:
        """Check whether a lagging watcher's next revision has been compacted."""
        return watcher.next_revision < self.keyspace.compact_revision

    def collect(self, watcher: Watcher) -> Watched:
        """Return a lagging watcher's next batch of missed events, and advance the watcher.

        The batch is bounded in events, bytes and changes examined, but never splits a revision. A
        large revision is returned alone; use the method ``parts`` to get it in pieces instead.
        """
        keyspace = self.keyspace
        watch_filter = watcher.feed.watch_filter
        events: list[Event] = []
        size = examined_changes = 0
        revision = watcher.next_revision - 1
        while (
            revision < keyspace.revision
            and examined_changes < CHUNK_CHANGES
            and len(events) < CHUNK_EVENTS
            and size < self._chunk_bytes
            and not (examined_changes and self.is_large(revision + 1))
        ):
            revision += 1
            examined_changes += max(1, keyspace.changes_at(revision))
            matching = watch_filter.choose(
                keyspace.changes(
                    revision, watch_filter.key, watch_filter.range_end, watch_filter.prev_kv
                )
            )
            if matching:
                events += matching
                size += sum(map(size_of_event, matching))
        watcher.next_revision = revision + 1
        return Watched(revision, tuple(events))

    def parts(self, watcher: Watcher) -> Iterator[WatchedPart | Watched]:
        """Yield a lagging watcher's next revision in parts, and advance the watcher.

        An empty part is not to be sent; it only lets other tasks run. Ends early if the revision is
        compacted meanwhile.
        """
        watch_filter = watcher.feed.watch_filter
        revision = watcher.next_revision
        start = 0
        any_matched = False
        # A snapshot that is installed meanwhile holds the same changes of it, in the same order.
        while not self.is_compacted(watcher) and start < self.keyspace.changes_at(revision):
            part = slice(start, start + STEP_EVENTS)
            matching = watch_filter.choose(
                self.keyspace.changes(
                    revision, watch_filter.key, watch_filter.range_end, watch_filter.prev_kv, part
                )
            )
            yield WatchedPart(tuple(matching))
            start += STEP_EVENTS
            any_matched = any_matched or bool(matching)
        if self.is_compacted(watcher):
            return
        watcher.next_revision = revision + 1
        if any_matched:
            yield Watched(revision)

    def caught_up(self, watcher: Watcher) -> bool:
        """Check whether a lagging watcher has reached the current revision."""
        return watcher.next_revision > self.keyspace.revision

    def settle(self, watcher: Watcher) -> None:
        """Start sending live events to a watcher that has caught up with the history.

        A watcher that starts at a future revision is set aside until the store reaches it.
        """
        if watcher.next_revision > self.keyspace.revision + 1:
            self._future_watchers.append(watcher)
        else:
            watcher.behind = False
