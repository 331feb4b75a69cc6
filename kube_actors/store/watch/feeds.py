"""What watchers see of the change log: in order, each revision whole, each event once.

Watchers that ask for the same things share one feed: its events are chosen once and the message
is made once. A watcher that is up to date is sent news without waiting; one whose reader is slow,
or that starts in the past, is ``behind``: its place is a revision, nothing is kept for it, and it
collects from the change log at its reader's pace. How a watcher sends is its own affair: on a
stream of its own (``watches.py``) or on one it shares (``sessions.py``). What is done for many
watchers or many changes is done in steps, between which the member has its turn.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Protocol

import anyio
from attrs import define, frozen

from kube_actors.store.messages import Event, EventType, Watch, Watched, WatchedPart
from kube_actors.store.state import Keyspace, Steps, run_in_turns

CHUNK_EVENTS = 128
CHUNK_CHANGES = 4096
"""Changes that are looked at for the next part of what one watcher has missed."""

STEP_EVENTS = 512
"""Events that are told together at the most. A revision of more goes to each in parts."""
STEP_WORK = 256
"""Watchers, or eight events held against one interest, that are served in one step."""


@frozen
class Interest:
    """What a watcher wants to see."""

    key: bytes
    range_end: bytes
    prev_kv: bool
    no_put: bool
    no_delete: bool

    @classmethod
    def of(cls, watch: Watch) -> "Interest":
        """Return what a request asks to see; where it starts is no part of it."""
        return cls(watch.key, watch.range_end, watch.prev_kv, watch.no_put, watch.no_delete)

    def choose(self, events: Iterable[Event]) -> list[Event]:
        """Return the events that match, as this interest wants them."""
        key, end = self.key, self.range_end
        if not end:
            found = [event for event in events if event.kv.key == key]
        elif end == b"\0":
            found = [event for event in events if event.kv.key >= key]
        else:
            found = [event for event in events if key <= event.kv.key < end]
        if self.no_put:
            found = [event for event in found if event.type is not EventType.PUT]
        if self.no_delete:
            found = [event for event in found if event.type is not EventType.DELETE]
        if not self.prev_kv:
            found = [
                Event(event.type, event.kv) if event.prev_kv is not None else event
                for event in found
            ]
        return found


class Watcher(Protocol):
    """``next_revision`` is the first one it has not been sent, or an earlier one in which nothing

    of what it wants happened.
    """

    feed: "Feed"
    progress: bool
    next_revision: int
    behind: bool

    @property
    def gone(self) -> bool:
        """Say whether its reader has left."""

    def send_nowait(self, watched: Watched) -> None:
        """Send news; WouldBlock if it cannot now, BrokenResourceError if its reader left.

        It may be gathered with that of others and sent by what ``Feeds.told`` is given.
        """

    def catch_up(self) -> None:
        """Begin to collect from ``next_revision`` on; called when it has fallen behind."""


@define(eq=False)
class Feed:
    """All watchers of one interest."""

    interest: Interest
    watchers: dict[Watcher, None]


def size_of_event(event: Event) -> int:
    """Estimate the bytes of an event on the wire."""
    size = 64 + len(event.kv.key) + len(event.kv.value)
    if event.prev_kv is not None:
        size += 32 + len(event.prev_kv.key) + len(event.prev_kv.value)
    return size


class Feeds:
    """All watchers of one member, by what they want to see."""

    def __init__(self, keyspace: Keyspace, chunk_bytes: int, spawn: Callable[..., object]) -> None:
        self.keyspace = keyspace
        self.revision = keyspace.revision
        """Up to this one everybody was told who is not behind."""
        self.count = 0
        self._chunk_bytes = chunk_bytes
        self._feeds: dict[Interest, Feed] = {}
        self._early: list[Watcher] = []
        """Those that start at a revision which has not happened yet."""
        self._told: list[Callable[[], None]] = []
        self._spawn = spawn
        self._telling: Steps[None] | None = None
        self._reporting: Steps[None] | None = None

    def feed_for(self, interest: Interest) -> Feed:
        """Return the feed of an interest; it exists while it has watchers."""
        feed = self._feeds.get(interest)
        if feed is None:
            feed = self._feeds[interest] = Feed(interest, {})
        return feed

    def join(self, watcher: Watcher) -> None:
        """Serve a watcher that is behind; it says itself when it no longer is (``settle``)."""
        watcher.feed.watchers[watcher] = None
        self.count += 1

    def leave(self, watcher: Watcher) -> None:
        """Forget a watcher; no-op if that was done."""
        feed = watcher.feed
        if watcher in feed.watchers:
            del feed.watchers[watcher]
            self.count -= 1
            if watcher in self._early:
                self._early.remove(watcher)
            if not feed.watchers and self._feeds.get(feed.interest) is feed:
                del self._feeds[feed.interest]

    # -- the present

    @property
    def busy(self) -> bool:
        """Say whether what was committed is still being told."""
        return self._telling is not None

    def publish(self) -> None:
        """Send what was committed since the last time to everybody who is up to date.

        What is more than one step goes on in a task, which comes to what is committed meanwhile.
        """
        if self._telling is None and self.revision < self.keyspace.revision:
            self._telling = self._tell()
            if self._is_done(self._telling):
                self._telling = None
            else:
                self._spawn(self._go_on_telling, self._telling)

    async def _go_on_telling(self, telling: Steps[None]) -> None:
        await run_in_turns(telling)
        if self._telling is telling:
            self._telling = None

    def _is_done(self, steps: Steps[None]) -> bool:
        return next(steps, self) is self

    def _tell(self) -> Steps[None]:
        work = 0
        while self.revision < self.keyspace.revision:
            first, last, events = self._next_events()
            large = self.is_large(last)
            if self._early:
                self._wake_early(last)
            for feed in list(self._feeds.values()):
                if work >= STEP_WORK:
                    work = 0
                    yield
                work += 1 + len(events) // 8
                found = feed.interest.choose(events)
                watched = Watched(last, tuple(found))
                for watcher in list(feed.watchers) if found or large else ():
                    if work >= STEP_WORK:
                        self._send_gathered()
                        work = 0
                        yield
                    work += 1
                    self._send(watcher, watched, first, large)
                self._send_gathered()
            self.revision = last

    def _next_events(self) -> tuple[int, int, list[Event]]:
        """Return what to tell next, and the first and last revision that it is of."""
        keyspace = self.keyspace
        first, last = self.revision + 1, keyspace.revision
        if first < keyspace.first_change:
            # Compacted and given back between two steps: who missed it learns so.
            for feed in self._feeds.values():
                for watcher in [one for one in feed.watchers if not one.behind]:
                    self._fall_behind(watcher, first)
            first = keyspace.first_change
        events: list[Event] = []
        previous = any(interest.prev_kv for interest in self._feeds)
        for revision in range(first, last + 1) if self._feeds else ():
            if self.is_large(revision):
                return (first, revision - 1, events) if revision > first else (first, first, [])
            events += keyspace.changes(revision, previous=previous)
            if len(events) >= STEP_EVENTS:
                return first, revision, events
        return first, last, events

    def is_large(self, revision: int) -> bool:
        """Say whether so much happened at one revision that who wants it collects it in parts."""
        return self.keyspace.changes_at(revision) > STEP_EVENTS

    def _send(self, watcher: Watcher, watched: Watched, first: int, large: bool) -> None:
        """Send news of the revisions from ``first`` on, unless it has them or is behind anyhow."""
        if watcher.behind or watcher.next_revision > watched.revision:
            return
        if watcher.gone:
            self.leave(watcher)
        elif large or watcher.next_revision > first:
            # It was behind while these were told to others, and has some of them already.
            self._fall_behind(watcher, first)
        elif self._sent(watcher, watched):
            watcher.next_revision = watched.revision + 1
        else:
            self._fall_behind(watcher, first)

    def _sent(self, watcher: Watcher, watched: Watched) -> bool:
        try:
            watcher.send_nowait(watched)
        except anyio.WouldBlock:
            return False
        except anyio.BrokenResourceError:
            self.leave(watcher)
        return True

    def told(self, send: Callable[[], None]) -> None:
        """Have ``send`` called when all watchers of a feed were told the same news."""
        self._told.append(send)

    def progress(self) -> None:
        """Tell those who asked for it how far they are, and let go of those who left."""
        if self._reporting is None:
            self._reporting = self._report()
            if self._is_done(self._reporting):
                self._reporting = None
            else:
                self._spawn(self._go_on_reporting, self._reporting)

    async def _go_on_reporting(self, reporting: Steps[None]) -> None:
        await run_in_turns(reporting)
        self._reporting = None

    def _report(self) -> Steps[None]:
        work = 0
        for feed in list(self._feeds.values()):
            for watcher in list(feed.watchers):
                if work >= STEP_WORK:
                    self._send_gathered()
                    work = 0
                    yield
                work += 1
                if watcher.gone:
                    self.leave(watcher)
                elif (
                    watcher.progress
                    and not watcher.behind
                    # A watcher that was told more than all the others have been hears of that soon.
                    and watcher.next_revision <= self.revision + 1
                ):
                    self._sent(watcher, Watched(self.revision))
            self._send_gathered()

    def restart(self, keyspace: Keyspace) -> None:
        """Go on from another state, newer than the last: a snapshot was installed."""
        if self._telling is not None:
            self._telling.close()
            self._telling = None
        first = self.revision + 1
        self.keyspace = keyspace
        self.revision = keyspace.revision
        self._wake_early(keyspace.revision)
        for feed in list(self._feeds.values()):
            for watcher in list(feed.watchers):
                if not watcher.behind:
                    self._fall_behind(watcher, first)

    def _send_gathered(self) -> None:
        told, self._told = self._told, []
        for send in told:
            send()

    def _wake_early(self, last: int) -> None:
        due = [watcher for watcher in self._early if watcher.next_revision <= last + 1]
        self._early = [watcher for watcher in self._early if watcher.next_revision > last + 1]
        for watcher in due:
            watcher.catch_up()

    def _fall_behind(self, watcher: Watcher, next_revision: int) -> None:
        watcher.behind = True
        watcher.next_revision = max(next_revision, watcher.next_revision)
        watcher.catch_up()

    # -- the past

    def overtaken(self, watcher: Watcher) -> bool:
        """Say whether compaction has forgotten what a watcher that is behind has yet to see."""
        return watcher.next_revision < self.keyspace.compact_revision

    def collect(self, watcher: Watcher) -> Watched:
        """Return the next part of what a watcher that is behind has missed, and count it as sent.

        It is bounded in events, bytes and changes looked at, but a revision is never cut: one that
        is large is alone, for who cannot take it in ``parts``.
        """
        keyspace, interest = self.keyspace, watcher.feed.interest
        found: list[Event] = []
        size = looked_at = 0
        revision = watcher.next_revision - 1
        while (
            revision < keyspace.revision
            and looked_at < CHUNK_CHANGES
            and len(found) < CHUNK_EVENTS
            and size < self._chunk_bytes
            and not (looked_at and self.is_large(revision + 1))
        ):
            revision += 1
            looked_at += max(1, keyspace.changes_at(revision))
            chosen = interest.choose(
                keyspace.changes(revision, interest.key, interest.range_end, interest.prev_kv)
            )
            if chosen:
                found += chosen
                size += sum(map(size_of_event, chosen))
        watcher.next_revision = revision + 1
        return Watched(revision, tuple(found))

    def parts(self, watcher: Watcher) -> Iterator[WatchedPart | Watched]:
        """Yield the next revision of a watcher that is behind in parts, and count it as sent.

        Some are empty: for them nothing is sent, but others have their turn. It ends early when
        that revision is forgotten before all was sent.
        """
        interest, revision = watcher.feed.interest, watcher.next_revision
        first, any_chosen = 0, False
        # A snapshot that is installed meanwhile holds the same changes of it, in the same order.
        while not self.overtaken(watcher) and first < self.keyspace.changes_at(revision):
            part = slice(first, first + STEP_EVENTS)
            chosen = interest.choose(
                self.keyspace.changes(
                    revision, interest.key, interest.range_end, interest.prev_kv, part
                )
            )
            yield WatchedPart(tuple(chosen))
            first += STEP_EVENTS
            any_chosen = any_chosen or bool(chosen)
        if self.overtaken(watcher):
            return
        watcher.next_revision = revision + 1
        if any_chosen:
            yield Watched(revision)

    def caught_up(self, watcher: Watcher) -> bool:
        """Say whether a watcher that is behind has collected everything there is."""
        return watcher.next_revision > self.keyspace.revision

    def settle(self, watcher: Watcher) -> None:
        """Take a watcher that has caught up among those who are up to date, or too early."""
        if watcher.next_revision > self.keyspace.revision + 1:
            self._early.append(watcher)
        else:
            watcher.behind = False
