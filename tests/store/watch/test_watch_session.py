"""Watch sessions: the content and order of the items on a multiplexed stream."""

import itertools

import anyio
import pytest

from kube_actors.actor import ActorCrashed, Blob, MalformedMessage, Overloaded, Unreachable
from kube_actors.store import (
    SESSION_WATCH,
    DeleteRange,
    InvalidRequest,
    Put,
    SessionCancel,
    SessionItem,
    SessionKind,
    SessionNotFound,
    SessionOpen,
    SessionProgress,
    SharedItem,
    Txn,
    Watch,
    WatchSession,
    WatchSessionClient,
)
from kube_actors.store.watch.feeds import size_of_event
from tests.store.groups import open_group, put


async def take(watches: WatchSessionClient, count: int) -> list[SessionItem]:
    with anyio.fail_after(10):
        return [await anext(watches) for _ in range(count)]


def events_of(items: list[SessionItem], watch_id: int) -> list[tuple[bytes, int]]:
    return [
        (event.kv.key, event.kv.mod_revision)
        for item in items
        if item.watch_id == watch_id
        for event in item.events
    ]


@pytest.mark.anyio
async def test_multiplexed_watches_each_get_only_their_own_events() -> None:
    async with open_group() as group:
        await group.client.txn(put(b"a/0"))
        async with group.at(2).watch_session() as watches:
            first = await watches.open(Watch(b"a/", b"a0"))
            second = await watches.open(Watch(b"b"), watch_id=7)
            third = await watches.open(Watch(b"a/", b"a0", start_revision=2))
            assert (first, second, third) == (0, 7, 1)
            items = await take(watches, 4)
            assert [(item.watch_id, item.kind) for item in items] == [
                (0, SessionKind.CREATED),
                (7, SessionKind.CREATED),
                (1, SessionKind.CREATED),
                (1, SessionKind.EVENTS),
            ]
            await group.client.txn(put(b"a/1"))
            await group.client.txn(put(b"b"))
            items += await take(watches, 3)
        assert events_of(items, 0) == [(b"a/1", 3)]
        assert events_of(items, 1) == [(b"a/0", 2), (b"a/1", 3)]
        assert events_of(items, 7) == [(b"b", 4)]


@pytest.mark.anyio
async def test_cancelled_watch_ends_with_canceled_and_its_id_can_be_reused() -> None:
    async with open_group() as group:
        async with group.at(1).watch_session() as watches:
            assert await watches.open(Watch(b"a"), watch_id=3) == 3
            with pytest.raises(InvalidRequest, match="duplicate watch ID"):
                await watches.open(Watch(b"b"), watch_id=3)
            await group.at(1).txn(put(b"a"))
            await watches.cancel(3)
            await group.at(1).txn(put(b"a"))
            await watches.open(Watch(b"b"), watch_id=3)
            await group.at(1).txn(put(b"b"))
            items = await take(watches, 5)
            with pytest.raises(InvalidRequest, match="no watch 4"):
                await watches.cancel(4)
        kinds = [item.kind for item in items]
        assert kinds == [
            SessionKind.CREATED,
            SessionKind.EVENTS,
            SessionKind.CANCELED,
            SessionKind.CREATED,
            SessionKind.EVENTS,
        ]
        assert items[2].text == ""
        assert events_of(items[:3], 3) == [(b"a", 2)]
        assert events_of(items[3:], 3) == [(b"b", 4)]


@pytest.mark.anyio
async def test_a_watch_from_before_the_compaction_is_created_and_then_cancelled() -> None:
    async with open_group() as group:
        for number in range(10):
            await group.at(1).txn(put(b"k%d" % number))
        await group.at(1).compact(8)
        async with group.at(1).watch_session() as watches:
            compacted_id = await watches.open(Watch(b"k", b"l", start_revision=7))
            valid_id = await watches.open(Watch(b"k", b"l", start_revision=8))
            items = await take(watches, 4)
        created, *_, cancelled = [item for item in items if item.watch_id == compacted_id]
        assert (created.kind, created.revision) == (SessionKind.CREATED, 11)
        assert (cancelled.kind, cancelled.compact_revision) == (SessionKind.CANCELED, 8)
        assert "compacted" in cancelled.text
        assert [revision for _, revision in events_of(items, valid_id)] == [8, 9, 10, 11]


@pytest.mark.anyio
async def test_requested_progress_follows_all_earlier_events() -> None:
    async with open_group() as group:
        async with group.at(1).watch_session() as watches:
            await watches.progress()
            (progress,) = await take(watches, 1)
            assert (progress.kind, progress.watch_id, progress.revision) == (
                SessionKind.PROGRESS,
                SESSION_WATCH,
                1,
            )
            for number in range(500):
                await group.at(1).txn(put(b"k%d" % number))
            await watches.open(Watch(b"k", b"l", start_revision=2))
            await watches.open(Watch(b"k1", start_revision=9_000))
            await watches.progress()
            received: list[int] = []
            while (item := await anext(watches)).kind is not SessionKind.PROGRESS:
                received += [event.kv.mod_revision for event in item.events]
        assert (item.watch_id, item.revision) == (SESSION_WATCH, 501)
        assert received == list(range(2, 502))


@pytest.mark.anyio
async def test_periodic_progress_goes_only_to_watches_with_progress_notify() -> None:
    async with open_group(progress_ticks=20) as group:
        async with group.at(1).watch_session() as watches:
            await watches.open(Watch(b"quiet"))
            watch_id = await watches.open(Watch(b"mine", progress_notify=True))
            await take(watches, 2)
            done = await group.at(1).txn(put(b"other"))
            (item,) = await take(watches, 1)
        assert item == SessionItem(watch_id, SessionKind.PROGRESS, done.revision)


@pytest.mark.anyio
@pytest.mark.parametrize("start_revision", [0, 2])
async def test_large_event_batch_is_split_into_flagged_fragments(start_revision: int) -> None:
    async with open_group(request_bytes_max=10_000) as group:

        async def write() -> None:
            for number in range(3):
                await group.at(1).txn(
                    Txn((), tuple(Put(b"%d/%d" % (number, n), Blob(bytes(2000))) for n in range(4)))
                )
            big = DeleteRange(b"0", b"\0")
            await group.at(1).txn(Txn((), (big,)))

        if start_revision:
            await write()
        async with group.at(1).watch_session() as watches:
            whole = await watches.open(Watch(b"\0", b"\0", start_revision, prev_kv=True))
            split = await watches.open(
                Watch(b"\0", b"\0", start_revision, prev_kv=True), fragment=True
            )
            if not start_revision:
                await write()
            items: list[SessionItem] = []
            while len(events_of(items, whole)) < 24 or len(events_of(items, split)) < 24:
                items += await take(watches, 1)
        assert events_of(items, whole) == events_of(items, split)
        created = [item for item in items if item.kind is SessionKind.CREATED]
        assert [(item.watch_id, item.fragment) for item in created] == [
            (whole, False),
            (split, True),
        ]
        fragments = [item for item in items if item.watch_id == split and item.events]
        assert any(item.fragment for item in fragments)
        assert not fragments[-1].fragment
        for item in fragments:
            assert sum(map(size_of_event, item.events)) <= 10_000
        for before, after in itertools.pairwise(fragments):
            if before.events[-1].kv.mod_revision == after.events[0].kv.mod_revision:
                assert before.fragment
                assert before.revision == after.revision


@pytest.mark.anyio
async def test_a_slow_reader_delays_only_its_own_session_and_misses_nothing() -> None:
    async with open_group() as group:
        request = WatchSession(1)
        async with (
            group.actor.stream("store/1", request, credit=1) as slow,
            group.at(1).watch_session() as quick,
        ):
            await group.actor.call("store/1", SessionOpen(1, 5, Watch(b"k", b"l", 2)))
            await group.actor.call("store/1", SessionOpen(1, 6, Watch(b"k1")))
            await quick.open(Watch(b"k", b"l", 2))
            for number in range(300):
                await group.at(1).txn(put(b"k%d" % number))
            fast: list[int] = []
            while len(fast) < 300:
                fast += [event.kv.mod_revision for event in (await anext(quick)).events]
            late: list[SessionItem] = []
            while len(events_of(late, 5)) < 300 or len(events_of(late, 6)) < 1:
                late.append(await anext(slow))
        assert fast == [revision for _, revision in events_of(late, 5)] == list(range(2, 302))
        assert events_of(late, 6) == [(b"k1", 3)]


@pytest.mark.anyio
async def test_identical_watches_share_one_stream_item() -> None:
    async with (
        open_group(1) as group,
        group.actor.stream("store/1", WatchSession(1), credit=64) as items,
    ):
        await anext(items)

        async def begin(watch_id: int, key: bytes) -> None:
            request = SessionOpen(1, watch_id, Watch(key, b"z"))
            await group.actor.call("store/1", request)
            assert (await anext(items)).kind is SessionKind.CREATED

        for watch_id in (5, 3, 9):
            await begin(watch_id, b"a")
        await begin(4, b"b")
        await begin(6, b"b")
        await begin(7, b"x")
        await group.client.txn(put(b"x"))
        received = [await anext(items) for _ in range(3)]
        assert [getattr(notification, "watch_ids", None) for notification in received] == [
            (5, 3, 9),
            (4, 6),
            None,
        ]
        for notification in received[:2]:
            assert [item.watch_id for item in notification.items()] == list(notification.watch_ids)
            for item in notification.items():
                assert events_of([item], item.watch_id) == [(b"x", 2)]
        assert events_of([received[2]], 7) == [(b"x", 2)]
        await group.client.txn(put(b"aa"))
        assert (await anext(items)).watch_ids == (5, 3, 9)


@pytest.mark.anyio
async def test_unsynced_identical_watches_catch_up_with_shared_messages() -> None:
    watches = 50
    async with (
        open_group(1) as group,
        group.actor.stream("store/1", WatchSession(1), credit=1) as items,
    ):
        await anext(items)
        for watch_id in range(1, watches + 1):
            start = 3 if watch_id == 20 else 0
            request = SessionOpen(1, watch_id, Watch(b"k", b"l", start))
            await group.actor.call("store/1", request)
        for number in range(40):
            await group.client.txn(put(b"k%d" % number))
        received: dict[int, list[int]] = {watch_id: [] for watch_id in range(1, watches + 1)}
        event_messages = 0
        while min(len(revisions) for revisions in received.values()) < 39 or len(received[1]) < 40:
            item = await anext(items)
            event_messages += bool(getattr(item, "item", item).events)
            for notification in item.items() if isinstance(item, SharedItem) else [item]:
                received[notification.watch_id] += [
                    event.kv.mod_revision for event in notification.events
                ]
    assert received.pop(20) == list(range(3, 42))
    assert all(revisions == list(range(2, 42)) for revisions in received.values())
    assert event_messages < watches


@pytest.mark.anyio
async def test_client_that_never_reads_cannot_open_unbounded_watches() -> None:
    async with open_group(watchers_max=20) as group:
        async with group.actor.stream("store/1", WatchSession(1), credit=1):
            # Two items for each turn, of which one is on its way.
            for _ in range(10):
                await group.actor.call("store/1", SessionOpen(1, 9, Watch(b"a")))
                await group.actor.call("store/1", SessionCancel(1, 9))
            await group.actor.call("store/1", SessionOpen(1, 9, Watch(b"a")))
            with pytest.raises(Overloaded):
                await group.actor.call("store/1", SessionCancel(1, 9))
        async with group.at(1).watch_session() as watches:
            for _ in range(20):
                await watches.open(Watch(b"a"))
            with pytest.raises(Overloaded):
                await watches.open(Watch(b"a"))


@pytest.mark.anyio
async def test_watch_session_ends_when_the_member_dies_or_the_client_closes_it() -> None:
    async with open_group(progress_ticks=10) as group:
        async with group.at(1).watch_session() as watches:
            await watches.open(Watch(b"a"))
            assert (await anext(watches)).kind is SessionKind.CREATED
            group.kill(1)
            with pytest.raises(ActorCrashed):
                await anext(watches)
            with pytest.raises((ActorCrashed, Unreachable)):
                await watches.progress()
        group.revive(1)
        await group.leader()
        with pytest.raises(SessionNotFound):
            await group.actor.call("store/1", SessionProgress(1))
        for _ in range(3):
            async with group.actor.stream("store/1", WatchSession(4)) as items:
                await anext(items)
                await group.actor.call("store/1", SessionOpen(4, 1, Watch(b"a")))


@pytest.mark.anyio
async def test_invalid_session_request_is_rejected() -> None:
    async with open_group(1) as group:
        with pytest.raises(MalformedMessage):
            await group.actor.call("store/1", WatchSession(1))
        with pytest.raises(SessionNotFound):
            await group.actor.call("store/1", SessionOpen(1, 0, Watch(b"a")))
        async with group.at(1).watch_session() as watches:
            for watch in (Watch(b""), Watch(b"a", start_revision=-1)):
                with pytest.raises(InvalidRequest):
                    await watches.open(watch)
            assert await watches.open(Watch(b"a")) == 0
