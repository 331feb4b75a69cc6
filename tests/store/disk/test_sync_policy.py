"""A save runs on the event loop only if that is allowed, it is small and the disk is fast."""

from pathlib import Path

import pytest

from kube_actors.raft import Entry
from kube_actors.store import FileDisk
from kube_actors.store.disk.sync_policy import (
    FAST_STREAK_MIN,
    FORGIVEN_AFTER,
    PENALTY_S,
    SLOW_MAX,
    SyncPolicy,
)

pytestmark = pytest.mark.both_loops


def test_saves_use_a_thread_unless_inline_sync_is_allowed() -> None:
    assert not SyncPolicy(0.0).should_run_inline(1, 10.0)


def record_slow_syncs(policy: SyncPolicy, now_s: float) -> None:
    for _ in range(SLOW_MAX):
        policy.record_duration(0.2, now_s)


def test_slow_disk_backs_off_to_a_thread_for_longer_each_time() -> None:
    policy = SyncPolicy(0.005)
    assert policy.should_run_inline(100, 10.0)
    assert not policy.should_run_inline(1 << 20, 10.0)
    record_slow_syncs(policy, 10.0)
    assert not policy.should_run_inline(100, 10.0 + PENALTY_S - 0.1)
    assert policy.should_run_inline(100, 10.0 + PENALTY_S)
    record_slow_syncs(policy, 11.0)
    assert not policy.should_run_inline(100, 11.0 + PENALTY_S)
    assert policy.should_run_inline(100, 11.0 + 2 * PENALTY_S)


def test_occasional_slow_sync_stays_inline() -> None:
    policy = SyncPolicy(0.005)
    for _ in range(10):
        policy.record_duration(0.2, 10.0)
        assert policy.should_run_inline(100, 10.0)
        for _ in range(FORGIVEN_AFTER):
            policy.record_duration(0.001, 10.0)


def test_many_fast_syncs_reset_the_backoff() -> None:
    policy = SyncPolicy(0.005)
    for _ in range(4):
        record_slow_syncs(policy, 0.0)
    for _ in range(FAST_STREAK_MIN):
        policy.record_duration(0.001, 20.0)
    record_slow_syncs(policy, 100.0)
    assert policy.should_run_inline(1, 100.0 + PENALTY_S)


def test_cpu_contention_is_not_taken_for_a_slow_disk() -> None:
    policy = SyncPolicy(0.005)
    for number in range(1000):
        assert policy.should_run_inline(100, 10.0)
        policy.record_duration(0.008 if number % 4 == 0 else 0.002, 10.0)


def test_consistently_slow_syncs_eventually_move_to_a_thread() -> None:
    policy = SyncPolicy(0.005)
    inline_saves = 0
    while policy.should_run_inline(100, 10.0):
        policy.record_duration(0.008, 10.0)
        inline_saves += 1
    assert SLOW_MAX < inline_saves < 100


def test_large_batch_uses_a_thread_unless_the_disk_is_fast() -> None:
    policy = SyncPolicy(0.005)
    assert policy.should_run_inline(1 << 17, 10.0)
    for _ in range(100):
        policy.record_duration(0.003, 10.0)
    assert not policy.should_run_inline(1 << 17, 10.0)
    assert policy.should_run_inline(1000, 10.0), "one client's writes do not wait for each other"
    saves_until_retry = next(
        number for number in range(1000) if policy.should_run_inline(1 << 17, 10.0)
    )
    assert saves_until_retry > 10
    for _ in range(100):
        policy.record_duration(0.0002, 10.0)
    assert policy.should_run_inline(1 << 17, 10.0)


@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.parametrize("at_once", [False, True])
async def test_inline_and_threaded_saves_are_both_recovered(tmp_path: Path, at_once: bool) -> None:
    entries = [Entry(1, 1, b""), Entry(2, 3, b"")]
    disk = FileDisk(tmp_path, loop_s=10.0 if at_once else 0.0)
    await disk.open()
    assert disk.save_at_once(None, entries) is at_once
    if not at_once:
        await disk.save(None, entries)
    assert disk.size_bytes == 0
    await disk.close()
    reopened = FileDisk(tmp_path)
    recovered = await reopened.open()
    await reopened.close()
    assert [(entry.index, entry.term) for entry in recovered.entries] == [(1, 1), (2, 3)]
