"""Closed-loop clients end up sharing one sync, even if they start out of phase."""

import anyio
import pytest

from kube_actors.store.disk import MemoryDisk
from kube_actors.store.member.writer import LARGE_BATCH
from tests.store.groups import open_group, put

SYNC_S, WRITES = 0.01, 20


@pytest.mark.anyio
async def test_two_alternating_groups_of_writers_merge_into_one_batch() -> None:
    async def write(client: int) -> None:
        await anyio.sleep(client % 2 * SYNC_S / 2)
        for _ in range(WRITES):
            await store.txn(put(b"k%d" % client))

    async with open_group(disks=[MemoryDisk(sync_s=SYNC_S) for _ in range(3)]) as group:
        store = group.at(await group.leader())
        await group.settled()
        began_s = anyio.current_time()
        async with anyio.create_task_group() as tasks:
            for client in range(4 * LARGE_BATCH):
                tasks.start_soon(write, client)
        # Taking turns, each write would wait for the others' sync and then for its own.
        assert anyio.current_time() - began_s < 1.25 * WRITES * SYNC_S
