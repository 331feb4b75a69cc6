"""A group's guarantees while a member's disk fails, stalls or is slow."""

from contextlib import suppress

import anyio
import anyio.lowlevel
import pytest

from kube_actors.actor import (
    Actor,
    ActorError,
    ActorSystem,
    Child,
    Restart,
    Supervisor,
    Unreachable,
)
from kube_actors.store import (
    DiskFailed,
    MemberConfig,
    MemoryDisk,
    OutcomeUnknown,
    Range,
    StoreClient,
    member_address,
    run_member,
)
from tests.store.groups import open_group, put, write_until_it_works

ELECTION_S = 0.5


@pytest.mark.anyio
async def test_snapshot_truncates_the_log_on_disk() -> None:
    disks = [MemoryDisk() for _ in range(3)]
    async with open_group(disks=disks, snapshot_entries=10, keep_entries=5) as group:
        for number in range(200):
            await group.client.txn(put(b"a", b"%d" % number))
        await group.settled()
        await anyio.sleep(0.1)
        assert all(disk.size_bytes < 20 * 200 for disk in disks)


@pytest.mark.anyio
async def test_fsync_failure_stops_the_member_without_data_loss() -> None:
    disks = [MemoryDisk() for _ in range(3)]
    async with open_group(disks=disks) as group:
        await group.client.txn(put(b"a", b"1"))
        leader = await group.leader()
        others = [member for member in group.numbers if member != leader]
        disks[leader - 1].fail_syncs()
        with pytest.raises((OutcomeUnknown, Unreachable)):
            await group.at(leader).txn(put(b"b", b"lost or not"))
        await write_until_it_works(group.at(*others), b"c", b"2")
        with pytest.raises(DiskFailed):
            await disks[leader - 1].open()
        disks[leader - 1].repair()
        await group.assert_equal()
        assert (await group.client.range(Range(b"a"))).kvs[0].value == b"1"


@pytest.mark.anyio
async def test_member_raises_its_cause_without_an_exception_group() -> None:
    """The caller must be able to distinguish a disk failure from a bug."""
    errors: list[BaseException] = []
    disk = MemoryDisk()

    async def run(actor: Actor) -> None:
        try:
            await run_member(actor, MemberConfig(member=1, members=1), disk)
        except DiskFailed as error:
            errors.append(error)

    async with (
        ActorSystem() as system,
        Supervisor(system, name="root") as supervisor,
        system.client("client/1") as actor,
    ):
        supervisor.start(Child("store/1", run, restart=Restart.TRANSIENT))
        client = StoreClient(actor, [member_address(1)])
        await write_until_it_works(client, b"a", b"1")
        disk.fail_syncs()
        with pytest.raises((OutcomeUnknown, Unreachable)):
            await client.txn(put(b"b"))
        with anyio.fail_after(60):
            while not errors:  # noqa: ASYNC110
                await anyio.sleep(0.05)


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("members", "reason"), [(1, "the request timed out"), (3, "lost its majority")]
)
async def test_unknown_outcome_names_its_reason(members: int, reason: str) -> None:
    disks = [MemoryDisk() for _ in range(members)]
    async with open_group(members, disks=disks) as group:
        await group.client.txn(put(b"a", b"1"))
        leader = await group.leader()
        disks[leader - 1].sync_s = 3600
        async with anyio.create_task_group() as tasks:

            async def write() -> None:
                with pytest.raises(OutcomeUnknown, match=reason):
                    await group.at(leader).txn(put(b"b"))

            tasks.start_soon(write)
            await anyio.sleep(0.01)
            for number in group.numbers:
                if number != leader:
                    group.kill(number)


@pytest.mark.anyio
async def test_leader_with_a_stalled_disk_is_replaced() -> None:
    disks = [MemoryDisk() for _ in range(3)]
    async with open_group(disks=disks) as group:
        await group.client.txn(put(b"a", b"1"))
        leader = await group.leader()
        others = [member for member in group.numbers if member != leader]
        disks[leader - 1].sync_s = 3600
        start_s = anyio.current_time()

        async def read_all_the_time() -> None:
            while True:
                await anyio.sleep(0.02)
                with suppress(ActorError):
                    await group.at(others[0]).current_revision()

        async with anyio.create_task_group() as tasks:
            tasks.start_soon(read_all_the_time)
            with anyio.fail_after(10):
                await write_until_it_works(group.at(*others), b"a", b"2")
                assert await group.leader(*others) in others
            tasks.cancel_scope.cancel()
        assert anyio.current_time() - start_s < 10 * ELECTION_S
        disks[leader - 1].sync_s = 0
        group.kill(leader)
        group.revive(leader)
        await group.assert_equal()


@pytest.mark.anyio
async def test_resent_proposals_are_not_duplicated_in_the_log_of_a_slow_disk() -> None:
    disks = [MemoryDisk() for _ in range(3)]
    async with open_group(disks=disks) as group:
        leader = await group.leader()
        follower = next(member for member in group.numbers if member != leader)
        for disk in disks:
            disk.sync_s = 1.2
        async with anyio.create_task_group() as tasks:
            for number in range(20):
                tasks.start_soon(group.at(follower).txn, put(b"k%d" % number, bytes(10_000)))
                await anyio.sleep(0.05)
        await group.settled()
        assert all(disk.size_bytes < 1.5 * 20 * 10_000 for disk in disks)
