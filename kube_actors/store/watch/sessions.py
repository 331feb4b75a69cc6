"""Watch sessions: serves many watches on one stream, like etcd's Watch RPC.

A session has at most one sender task, which runs only while something cannot be sent at once: a
created or cancelled notice, a lagging watch, or a progress request. While it runs, the session's
other watches fall behind and are served by it too, so everything arrives in order. A slow reader
delays only its own session.
"""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import anyio
from attrs import field

from kube_actors._base.frozen import define
from kube_actors.actor import ActorError, Address, Delivery, Overloaded
from kube_actors.store.messages import (
    SESSION_WATCH,
    Event,
    InvalidRequest,
    SessionCancel,
    SessionItem,
    SessionKind,
    SessionNotFound,
    SessionOpen,
    SessionOpened,
    SessionProgress,
    SharedItem,
    Watched,
    WatchedPart,
    WatchSession,
)
from kube_actors.store.state import check_watch
from kube_actors.store.watch.feeds import Feed, Feeds, WatchFilter
from kube_actors.store.watch.fragments import items_of, split

SessionRequest = WatchSession | SessionOpen | SessionCancel | SessionProgress

WATCHES_PER_STEP = 1024
"""Maximum number of lagging watches served in one step."""

COMPACTED_REASON = "mvcc: required revision has been compacted"
DUPLICATE = "mvcc: duplicate watch ID provided on the WatchStream"


@define(eq=False)
class SessionWatcher:
    """One watch among those that share a stream (a session). It implements ``feeds.Watcher``."""

    session: "Session"
    watch_id: int
    feed: Feed
    progress: bool
    next_revision: int
    behind: bool = True
    dropped: bool = False

    @property
    def gone(self) -> bool:
        """True if this watch was cancelled or its session ended."""
        return self.dropped

    def send_nowait(self, watched: Watched) -> None:
        """Pass events to the session, which batches them with those of its other watches."""
        self.session.send_nowait(self, watched)

    def catch_up(self) -> None:
        """Have the session's sender task fetch the missed events."""
        self.session.catch_up(self)


class Session:
    """The server side of one watch stream that carries many watches, like etcd's Watch RPC."""

    def __init__(
        self, delivery: Delivery, feeds: Feeds, spawn: Callable[..., Any], item_bytes_max: int
    ) -> None:
        self.delivery = delivery
        self.watchers: dict[int, SessionWatcher] = {}
        self.controls: deque[SessionItem] = deque()
        self._writer = delivery.open()
        self._feeds = feeds
        self._spawn = spawn
        self._item_bytes_max = item_bytes_max
        self._unsynced: deque[SessionWatcher] = deque()
        self._pending_batch: PendingBatch | None = None
        self._large_revision: LargeRevision | None = None
        self._progress_wanted = True
        self._sending = False
        self._next_watch_id = 0
        self._start_sender()

    # -- requests

    def open(self, request: SessionOpen) -> int:
        """Add a watch; return its id. Raises InvalidRequest."""
        check_watch(request.watch)
        watch_id = request.watch_id
        if watch_id in (0, SESSION_WATCH):
            while self._next_watch_id in self.watchers:
                self._next_watch_id += 1
            watch_id = self._next_watch_id
            self._next_watch_id += 1
        elif watch_id in self.watchers:
            raise InvalidRequest(DUPLICATE)
        feeds = self._feeds
        watch = request.watch
        revision = feeds.keyspace.revision
        feed = feeds.feed_for(WatchFilter.of(watch))
        start = watch.start_revision or revision + 1
        watcher = SessionWatcher(self, watch_id, feed, watch.progress_notify, start)
        self.watchers[watch_id] = watcher
        feeds.join(watcher)
        self.controls.append(
            SessionItem(watch_id, SessionKind.CREATED, revision, fragment=request.fragment)
        )
        self.catch_up(watcher)
        return watch_id

    def cancel(self, watch_id: int) -> None:
        """Cancel a watch at the client's request. Raises InvalidRequest if it does not exist."""
        watcher = self.watchers.get(watch_id)
        if watcher is None:
            raise InvalidRequest(f"the session has no watch {watch_id}")
        self._drop(watcher)
        revision = self._feeds.revision
        self.controls.append(SessionItem(watch_id, SessionKind.CANCELED, revision))
        self._start_sender()

    def request_progress(self) -> None:
        """Schedule a progress notification, sent once all of the stream's watches have caught
        up.
        """
        self._progress_wanted = True
        self._start_sender()

    def end(self) -> None:
        """Drop all of this stream's watches and unsent notifications, because its client has
        left.
        """
        for watcher in list(self.watchers.values()):
            self._drop(watcher)
        self.controls.clear()
        self._unsynced.clear()
        self._large_revision = None

    def _drop(self, watcher: SessionWatcher) -> None:
        watcher.dropped = True
        self._feeds.leave(watcher)
        del self.watchers[watcher.watch_id]

    # -- sending

    def send_nowait(self, watcher: SessionWatcher, watched: Watched) -> None:
        """Add an up-to-date watch to the recipients of the events that are about to be sent.

        Raises WouldBlock if earlier notifications must be sent first, or if the stream's
        flow-control window is too small.
        """
        if self._pending_batch is None:
            if self._sending:
                raise anyio.WouldBlock
            parts = self._split(watched.events)
            if len(parts) > self._writer.credit:
                # Without a reader there is no credit; the task that waits for some finds out.
                raise anyio.WouldBlock
            self._feeds.defer_send(self._flush)
            self._pending_batch = PendingBatch(watched, parts)
        self._pending_batch.watch_ids.append(watcher.watch_id)

    def _flush(self) -> None:
        batch, self._pending_batch = self._pending_batch, None
        assert batch is not None
        try:
            for item in items_of(batch.watch_ids, batch.watched.revision, batch.parts):
                self._writer.send_nowait(item)
        except anyio.BrokenResourceError:
            self.end()

    def catch_up(self, watcher: SessionWatcher) -> None:
        """Queue a lagging watch. Lagging watches are served round-robin."""
        self._unsynced.append(watcher)
        self._start_sender()

    def _start_sender(self) -> None:
        if not self._sending:
            self._sending = True
            self._spawn(self._run_sender)

    async def _run_sender(self) -> None:
        """Send queued items and missed events until none are left."""
        try:
            while True:
                # Look first, since _next_items empties these queues. Control items precede events.
                has_missed_events = bool(self._unsynced or self._large_revision)
                is_catching_up = has_missed_events and not self.controls
                items = self._next_items()
                if items is None:
                    break
                for item in items:
                    await self._writer.send(item)
                if is_catching_up:
                    # Sending does not yield to the event loop while there is credit.
                    await anyio.lowlevel.checkpoint()
        except anyio.BrokenResourceError:
            self.end()
        finally:
            self._sending = False

    def _next_items(self) -> Sequence[SessionItem | SharedItem] | None:
        """Choose the next items: control items, then lagging watches in turn, then progress."""
        if self.controls:
            return [self.controls.popleft()]
        if self._large_revision is not None:
            return self._next_fragment(self._large_revision)
        feeds = self._feeds
        synced_count = 0
        while self._unsynced:
            if synced_count == WATCHES_PER_STEP:
                return []
            watcher = self._unsynced.popleft()
            if watcher.dropped:
                continue
            if feeds.caught_up(watcher):
                feeds.settle(watcher)
                synced_count += 1
                continue
            if feeds.is_compacted(watcher):
                return [self._cancel_compacted(watcher)]
            group = [watcher, *self._pop_same_position(watcher)]
            if feeds.is_large(watcher.next_revision):
                self._large_revision = LargeRevision(
                    watcher.next_revision, feeds.parts(watcher), group
                )
                return []
            watched = feeds.collect(watcher)
            for grouped_watcher in group:
                grouped_watcher.next_revision = watcher.next_revision
            self._unsynced.extend(group)
            if not watched.events:
                return []
            watch_ids = [watcher.watch_id for watcher in group]
            return items_of(watch_ids, watched.revision, self._split(watched.events))
        if self._progress_wanted:
            self._progress_wanted = False
            return [SessionItem(SESSION_WATCH, SessionKind.PROGRESS, feeds.revision)]
        return None

    def _next_fragment(self, large: "LargeRevision") -> Sequence[SessionItem | SharedItem]:
        """Continue a large revision. The latest part is held back, since it may be the last."""
        watchers = [watcher for watcher in large.watchers if not watcher.dropped]
        part = next(large.parts, None) if watchers else None
        if part is not None and not part.events and isinstance(part, WatchedPart):
            return []
        held_events = large.held_events
        if isinstance(part, WatchedPart):
            large.held_events = part.events
        else:
            # The revision was fully sent, had no matching events, or was compacted.
            self._large_revision = None
            for watcher in watchers:
                watcher.next_revision = large.watchers[0].next_revision
            self._unsynced.extend(watchers)
        if part is None or not held_events:
            return []
        watch_ids = [watcher.watch_id for watcher in watchers]
        more = self._large_revision is not None
        return items_of(watch_ids, large.revision, self._split(held_events), more=more)

    def _cancel_compacted(self, watcher: SessionWatcher) -> SessionItem:
        """Drop a watch whose next revision was compacted, and return the notice for its client."""
        self._drop(watcher)
        return SessionItem(
            watcher.watch_id,
            SessionKind.CANCELED,
            self._feeds.revision,
            compact_revision=self._feeds.keyspace.compact_revision,
            text=COMPACTED_REASON,
        )

    def _pop_same_position(self, watcher: SessionWatcher) -> Iterator[SessionWatcher]:
        """Dequeue and yield the following watchers that have the same feed and next revision."""
        behind = self._unsynced
        for _ in range(min(WATCHES_PER_STEP, len(behind))):
            other = behind[0]
            if not other.dropped:
                if other.feed is not watcher.feed or other.next_revision != watcher.next_revision:
                    return
                yield other
            behind.popleft()

    def _split(self, events: tuple[Event, ...]) -> list[tuple[Event, ...]]:
        return split(events, self._item_bytes_max)


@define(eq=False)
class PendingBatch:
    """A batch of events about to be sent, and the IDs of the identical watches that receive it.

    ``parts`` holds the events split into fragments.
    """

    watched: Watched
    parts: list[tuple[Event, ...]]
    watch_ids: list[int] = field(factory=list)


@define(eq=False)
class LargeRevision:
    """The progress of sending a revision that has too many events for one message.

    ``held_events`` are the latest events, held back until it is known whether more follow.
    """

    revision: int
    parts: Iterator[Watched | WatchedPart]
    watchers: list[SessionWatcher]
    held_events: tuple[Event, ...] = ()


class WatchSessions:
    """A member's watch sessions, keyed by the opener's address and session number."""

    def __init__(
        self, feeds: Feeds, spawn: Callable[..., Any], watchers_max: int, item_bytes_max: int
    ) -> None:
        self._feeds = feeds
        self._spawn = spawn
        self._watchers_max = watchers_max
        self._item_bytes_max = item_bytes_max
        self._sessions: dict[tuple[Address, int], Session] = {}

    def __len__(self) -> int:
        return len(self._sessions)

    def accept(self, delivery: Delivery, request: SessionRequest) -> None:
        """Open a session, or handle a request for an existing one."""
        try:
            if isinstance(request, WatchSession):
                self._open(delivery, request.session)
                return
            session = self._sessions.get((delivery.source, request.session))
            if session is None or session.delivery.cancelled:
                raise SessionNotFound(request.session)
            delivery.reply(SessionOpened(self._handle_control(session, request)))
        except ActorError as error:
            delivery.fail(error)

    def sweep(self) -> None:
        """Remove the multiplexed watch streams whose client has left."""
        for session_key, session in list(self._sessions.items()):
            if session.delivery.cancelled:
                session.end()
                del self._sessions[session_key]

    def _open(self, delivery: Delivery, session_id: int) -> None:
        """Start a session on the delivery's stream, replacing a closed one with the same ID.

        Raises InvalidRequest if the ID is in use, and Overloaded if there are too many sessions.
        """
        session_key = (delivery.source, session_id)
        existing = self._sessions.get(session_key)
        if existing is not None:
            if not existing.delivery.cancelled:
                raise InvalidRequest(f"session {session_id} is in use")
            existing.end()
        elif len(self._sessions) >= self._watchers_max:
            raise Overloaded("too many watch sessions")
        if delivery.expects != "stream":
            # Not a stream request: opening it sends the caller the error.
            delivery.open()
            return
        self._sessions[session_key] = Session(
            delivery, self._feeds, self._spawn, self._item_bytes_max
        )

    def _handle_control(
        self, session: Session, request: SessionOpen | SessionCancel | SessionProgress
    ) -> int:
        """Open a watch, cancel one or request progress; return the watch ID for the reply.

        Progress concerns the whole session, so its ID is ``SESSION_WATCH``.
        """
        if isinstance(request, SessionProgress):
            session.request_progress()
            return SESSION_WATCH
        # A client that opens and cancels without reading must not fill the memory.
        if len(session.controls) >= self._watchers_max:
            raise Overloaded("the session's reader is too slow")
        if isinstance(request, SessionCancel):
            session.cancel(request.watch_id)
            return request.watch_id
        if self._feeds.count >= self._watchers_max:
            raise Overloaded("too many watches")
        return session.open(request)
