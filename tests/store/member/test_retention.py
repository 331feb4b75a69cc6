"""Auto-compaction bounds the history's size, and always keeps its newer half."""

import gc
import tracemalloc

import anyio
import pytest

from kube_actors.store import MemberConfig, Watch
from kube_actors.store.messages import Compacted
from tests.store.groups import open_group, put

HISTORY_BYTES = 16 << 10
VALUE = b"v" * 500
REVISIONS_KEPT = HISTORY_BYTES // 2 // 800
"""With 256 bytes for each beside its value."""
SMALL = {
    "history_bytes_max": HISTORY_BYTES,
    "request_bytes_max": 4 << 10,
    "snapshot_log_bytes": HISTORY_BYTES,
    "keep_log_bytes": 4 << 10,
}


@pytest.mark.anyio
async def test_history_and_log_size_stay_bounded_under_steady_updates() -> None:
    async with open_group(tick_s=120.0, **SMALL) as group:
        retained: list[int] = []
        for number in range(24 * 6):
            await anyio.sleep(600)
            await group.client.txn(put(b"key-%02d" % (number % 20), VALUE))
            status = await group.status(1 + number % 3)
            retained.append(status.size_bytes - status.size_in_use_bytes + status.log_bytes)
        assert max(retained[72:]) <= 1.1 * max(retained[:72])
        assert max(retained) <= 2 * HISTORY_BYTES
        await group.assert_equal()


@pytest.mark.anyio
async def test_auto_compaction_keeps_half_the_history_across_leader_changes() -> None:
    async with open_group(**SMALL) as group:
        for number in range(1, 150):
            await group.client.txn(put(b"a", VALUE))
            await anyio.sleep(0.06)
            if number % 30 == 0:
                group.crash(await group.leader())
                await group.healthy()
            status = await group.status(1)
            assert status.size_bytes <= 1.5 * HISTORY_BYTES
            if status.compact_revision:
                assert status.revision - status.compact_revision >= REVISIONS_KEPT
        with pytest.raises(Compacted):
            async with group.client.watch(Watch(b"a", start_revision=2)):
                pass


@pytest.mark.anyio
async def test_idle_group_truncates_its_log_after_compaction() -> None:
    async with open_group() as group:
        for _ in range(12):
            await group.client.txn(put(b"a", b"v" * 1_000_000))
        assert (await group.status(1)).log_bytes > 12_000_000
        await group.client.compact(13)
        await anyio.sleep(1)
        for member in (1, 2, 3):
            assert (await group.status(member)).log_bytes < 1000
        await group.assert_equal()


@pytest.mark.anyio
async def test_crashed_incarnations_do_not_keep_compacted_values_in_memory() -> None:
    size = 1_000_000
    async with open_group(keep_log_bytes=1000) as group:
        gc.disable()
        tracemalloc.start()
        try:
            for _ in range(12):
                await group.client.txn(put(b"a", b"v" * size))
            for member in (1, 2, 3):
                group.crash(member)
                await anyio.sleep(1)
                await group.healthy()
            await group.client.compact(13)
            await anyio.sleep(2)
            retained = [trace for trace in tracemalloc.take_snapshot().traces if trace.size >= size]
        finally:
            tracemalloc.stop()
            gc.enable()
        assert len(retained) <= 3


def test_history_limit_below_two_requests_is_rejected() -> None:
    with pytest.raises(ValueError, match="history_bytes_max must be 0 or at least 3145728"):
        MemberConfig(member=1, history_bytes_max=1 << 20)
