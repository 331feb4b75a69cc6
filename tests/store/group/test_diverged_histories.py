"""Disks from two restores of one backup, or from two copies of one group, in one group."""

import copy

import anyio
import pytest

from kube_actors.store import ForeignDisk, MemoryDisk, Range, disks_from_snapshot
from tests.store.group.test_foreign_disks import run_alone
from tests.store.groups import open_group, put, write_until_it_works

pytestmark = pytest.mark.anyio


async def two_sets_of_disks(origin):
    async with open_group() as group:
        await group.client.txn(put(b"common"))
        await anyio.sleep(2)
        async with group.client.snapshot() as parts:
            backup = b"".join([bytes(part.data) async for part in parts])
    if origin == "copy":
        return group.disks, copy.deepcopy(group.disks)
    return [list(disks_from_snapshot(backup).values()) for _ in range(2)]


async def write(disks, key, *, members, seed):
    async with open_group(disks=disks, seed=seed) as group:
        group.kill(*{1, 2, 3}.difference(members))
        for member in members * 2:
            await write_until_it_works(group.at(member), key, b"v")
        await anyio.sleep(2)


@pytest.mark.parametrize("origin", ["restore", "copy"])
@pytest.mark.parametrize("old_starts", [1, 3])
async def test_a_member_with_another_history_stops_and_the_majority_goes_on(origin, old_starts):
    old, new = await two_sets_of_disks(origin)
    for start in range(old_starts):
        await write(old, b"discarded", members=(1, 2, 3), seed=10 + start)
    await write(new, b"precious", members=(1, 2), seed=1)
    async with open_group(disks=new, seed=2) as group:
        group.kill(3)
        await anyio.sleep(0.1)
        with pytest.raises(ForeignDisk, match="store/1, store/2, whose history differs"):
            await run_alone(group, 3, old[2])
        await anyio.sleep(2)
        for member in (1, 2):
            await group.at(member).txn(put(b"later"))
            found = await group.at(member).range(Range(b"\0", b"\0"))
            assert [kv.key for kv in found.kvs] == [b"common", b"later", b"precious"]


async def test_one_peer_stops_a_member_that_was_restored_again_on_its_own():
    old, new = await two_sets_of_disks("restore")
    await write(old, b"precious", members=(1, 3), seed=1)
    async with open_group(disks=old, seed=2) as group:
        group.kill(2, 3)
        await anyio.sleep(0.1)
        with pytest.raises(ForeignDisk, match=r"a later run of store/3|store/3 by a different"):
            await run_alone(group, 3, new[2])


@pytest.mark.parametrize("running", [(2, 3), (2,)])
async def test_a_sole_founder_with_an_empty_disk_stops_when_it_meets_the_members_it_added(running):
    async with open_group(1) as group:
        await group.client.txn(put(b"precious"))
        for number in (2, 3):
            await group.client.add_member(f"m{number}")
            group.join(number)
            await anyio.sleep(3)
        assert not any(member.learner for member in await group.client.members())
        group.kill(1, 2, 3)
        await anyio.sleep(0.1)

        async def write_and_revive():
            await write_until_it_works(group.at(1), b"stray", b"v")
            group.revive(*running)

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(write_and_revive)
            with pytest.raises(ForeignDisk, match="it has founded a second cluster"):
                await run_alone(group, 1, MemoryDisk())
        group.revive(*{2, 3}.difference(running))
        await write_until_it_works(group.at(2), b"later", b"v")
        found = await group.at(3).range(Range(b"\0", b"\0"))
        assert [kv.key for kv in found.kvs] == [b"later", b"precious"]
