"""Incremental watch fan-out delivers every event once and in order.

The tests run the steps one by one, and measure their cost in watchers notified.
"""

from collections.abc import Callable
from random import Random
from typing import Any

import anyio
import pytest
from attrs import define, field

from kube_actors.actor import Blob
from kube_actors.store.messages import Command, Event, Put, Txn, Watch, Watched
from kube_actors.store.state import State
from kube_actors.store.watch.feeds import (
    CHUNK_CHANGES,
    CHUNK_EVENTS,
    STEP_WORK,
    Feed,
    Feeds,
    WatchFilter,
)
from kube_actors.store.watch.watches import StreamWatcher, Watches


@define(eq=False)
class Reader:
    """A watcher that keeps what it is sent; one without ``has_credit`` has to catch up."""

    feeds: Feeds
    feed: Feed
    next_revision: int
    progress: bool = True
    behind: bool = True
    gone: bool = False
    has_credit: bool = True
    seen: list[int] = field(factory=list)
    revision: int = 0

    def take(self, watched: Watched) -> None:
        assert not self.gone
        assert watched.revision >= self.revision, "an older revision than it was told before"
        self.revision = watched.revision
        self.seen += [event.kv.mod_revision for event in watched.events]

    def send_nowait(self, watched: Watched) -> None:
        if not self.has_credit:
            raise anyio.WouldBlock
        self.take(watched)

    def catch_up(self) -> None:
        """Wait for ``collect``."""

    def collect(self) -> None:
        if self.behind and not self.gone:
            while not self.feeds.caught_up(self):
                self.take(self.feeds.collect(self))
            self.feeds.settle(self)


class Group:
    """A state, its feeds, and the tasks that they began: those are run by hand."""

    def __init__(self) -> None:
        self.state = State()
        self.tasks: list[tuple[Callable[..., Any], Any]] = []
        self.feeds = Feeds(self.state.keyspace, 1 << 20, self.spawn)
        self.readers: list[Reader] = []
        self._sequence = 0

    def spawn(self, work: Callable[..., Any], steps: Any) -> None:
        self.tasks.append((work, steps))

    def put(self, key: bytes = b"k") -> None:
        self._sequence += 1
        txn = Txn((), (Put(key, Blob(b"v")),))
        self.state.apply(Command(1, 1, self._sequence, self._sequence, txn))

    def join(self, key: bytes = b"k", start: int = 0) -> Reader:
        feed = self.feeds.feed_for(WatchFilter.of(Watch(key)))
        reader = Reader(self.feeds, feed, start or self.state.keyspace.revision + 1)
        self.feeds.join(reader)
        self.readers.append(reader)
        return reader

    def step(self) -> bool:
        """Run one step of the fan-out; return False if none is in progress."""
        steps = self.feeds._notifying
        if steps is None:
            return False
        if next(steps, self) is self:
            self.feeds._notifying = None
        return True

    def settle(self) -> None:
        while self.step():
            pass
        for reader in self.readers:
            reader.has_credit = True
            reader.collect()


def delivered_count(group: Group) -> int:
    return sum(len(reader.seen) for reader in group.readers)


@pytest.mark.parametrize("keys", [1, 50, 5000])
def test_watch_fan_out_is_bounded_per_step(keys: int) -> None:
    group = Group()
    for number in range(5000):
        group.join(b"k%d" % (number % keys)).collect()
    before = 0
    for number in range(min(keys, 5)):
        group.put(b"k%d" % number)
    group.feeds.publish()
    steps = 1
    while group.feeds.busy:
        assert delivered_count(group) - before <= STEP_WORK
        before = delivered_count(group)
        group.step()
        steps += 1
    assert steps >= 5000 // keys * min(keys, 5) // STEP_WORK
    assert delivered_count(group) == 5000 // keys * min(keys, 5)


def test_small_fan_out_is_synchronous() -> None:
    group = Group()
    for _ in range(100):
        group.join().collect()
    group.put()
    group.feeds.publish()
    assert not group.feeds.busy
    assert not group.tasks
    assert delivered_count(group) == 100


@pytest.mark.parametrize("seed", range(12))
def test_fan_out_delivers_each_event_once_under_random_interleavings(
    seed: int,
) -> None:
    rng = Random(seed)
    group = Group()
    starts: dict[Reader, int] = {}

    def join(start: int = 0) -> None:
        reader = group.join(start=start)
        starts[reader] = reader.next_revision

    for _ in range(1200):
        join()
    for reader in group.readers:
        reader.collect()
    for _ in range(60):
        action = rng.choice(("put", "put", "step", "step", "join", "full", "collect", "leave"))
        random_reader = rng.choice(group.readers)
        if action == "put":
            for _ in range(rng.randint(1, 3)):
                group.put(rng.choice((b"k", b"other")))
            group.feeds.publish()
        elif action == "step":
            group.step()
        elif action == "join":
            join(rng.randint(2, group.state.keyspace.revision + 1))
        elif action == "full":
            for reader in rng.sample(group.readers, 100):
                reader.has_credit = False
        elif action == "collect":
            for reader in group.readers:
                reader.has_credit = True
                if rng.random() < 0.7:
                    reader.collect()
        else:
            random_reader.gone = True
        if rng.random() < 0.2:
            group.feeds.progress()
            if group.feeds._reporting is not None:
                list(group.feeds._reporting)
                group.feeds._reporting = None
    group.settle()
    last = group.state.keyspace.revision
    events = {
        revision: event.kv.key
        for revision in range(2, last + 1)
        for event in group.state.keyspace.changes(revision)
    }
    for reader, start in starts.items():
        if not reader.gone:
            expected = [revision for revision in range(start, last + 1) if events[revision] == b"k"]
            assert reader.seen == expected


def test_compaction_during_fan_out_drops_no_event_silently() -> None:
    group = Group()
    for _ in range(2000):
        group.join().collect()
    group.put()
    group.feeds.publish()
    for _ in range(3):
        group.put()
    keyspace = group.state.keyspace
    keyspace.compact(5)
    keyspace.trim()
    while group.step():
        pass
    for reader in group.readers:
        assert reader.seen == [2]
        assert reader.behind
        assert group.feeds.is_compacted(reader)


def test_history_is_scanned_in_bounded_batches(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    group = Group()
    for _ in range(3 * CHUNK_CHANGES):
        group.put(b"other")
    group.put()
    built_events: list[Event] = []
    original = group.state.keyspace._event

    def counted(kv: Any, previous: bool) -> Event:
        built_events.append(original(kv, previous))
        return built_events[-1]

    monkeypatch.setattr(group.state.keyspace, "_event", counted)
    reader = group.join(start=2)
    parts = []
    while not group.feeds.caught_up(reader):
        first = reader.next_revision
        reader.take(group.feeds.collect(reader))
        parts.append(reader.next_revision - first)
    assert max(parts) <= CHUNK_CHANGES
    assert len(parts) == 4
    assert len(built_events) == len(reader.seen) == 1


@pytest.mark.anyio
async def test_catching_up_watcher_yields_to_other_tasks() -> None:
    state = State()
    for sequence in range(1, 10 * CHUNK_EVENTS + 1):
        txn = Txn((), (Put(b"k", Blob(b"v")),))
        state.apply(Command(1, 1, sequence, sequence, txn))
    iterations = 0
    sent: list[int] = []

    class UnboundedStream:
        """A stream whose reader takes everything at once."""

        async def send(self, _: Watched) -> None:
            sent.append(iterations)

    watches = Watches(state.keyspace, lambda *_: None, 10)
    feed = watches._feeds.feed_for(WatchFilter.of(Watch(b"k")))
    stream: Any = UnboundedStream()
    delivery: Any = None
    watcher = StreamWatcher(delivery, stream, feed, False, 2, True, watches)
    watches._feeds.join(watcher)
    async with anyio.create_task_group() as tasks:

        async def count_iterations() -> None:
            nonlocal iterations
            while True:
                iterations += 1
                await anyio.lowlevel.checkpoint()

        tasks.start_soon(count_iterations)
        await watches.catch_up(watcher)
        tasks.cancel_scope.cancel()
    assert len(sent) == 10
    assert len(set(sent)) >= 5
