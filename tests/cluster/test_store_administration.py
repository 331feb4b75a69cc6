"""The store of a cluster looked after: rebuilt, saved, restored, and what people are told."""

from contextlib import suppress

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.actor import Clock, Unreachable
from kube_actors.cluster import Timings
from kube_actors.cluster.store_administration import StoreAdministration
from kube_actors.store import (
    AlarmKind,
    DeleteRange,
    MemoryDisk,
    NoQuorum,
    NoSpace,
    Range,
    StoreClient,
    Txn,
    decode_saved,
    disks_from_snapshot,
    member_address,
)
from tests.cluster.few_controllers import only
from tests.store.groups import open_group, put

from .test_faults import works

pytestmark = pytest.mark.anyio


def simulated(disks: dict[int, MemoryDisk] | None = None) -> Cluster:
    return Cluster(
        3,
        1,
        runtime="simulated",
        listen=None,
        seed=3,
        clock=Clock(1_767_225_600.0),
        timings=Timings.quick(),
        disk=disks.__getitem__ if disks else None,
        controllers=only(),
    )


async def voters(administration: StoreAdministration) -> dict[int, str]:
    answer = await administration.answer("members", {})
    assert isinstance(answer, dict)
    return {one["id"]: one["address"] for one in answer["members"] if not one["learner"]}


async def test_a_member_is_rebuilt_while_the_cluster_works() -> None:
    async with simulated() as cluster:
        administration = StoreAdministration(cluster.actor, 3, cluster.rebuild_store)
        await works(cluster, "before")
        leader = cluster.health.leader
        assert await administration.answer("rebuild", {"master": leader}) == {
            "master": leader,
            "member": leader,
        }
        with anyio.fail_after(30):
            while 4 not in await voters(administration):  # noqa: ASYNC110
                await anyio.sleep(0.2)
        assert (await voters(administration))[4] == f"store/{leader}"
        await works(cluster, "after")
        answer = await administration.answer("move-leader", {"member": 4})
        assert isinstance(answer, dict)
        assert answer["leader"] == 4
        await anyio.sleep(1)
        assert cluster.health.leader == leader, "the master is meant, not the member's number"
        cluster.faults.kill("leader")
        await works(cluster, "later")
        cluster.faults.heal()
        await anyio.sleep(5)
        other = next(n for n in (1, 2, 3) if n != leader)
        cluster.faults.kill(f"store/{other}")
        with pytest.raises(ValueError, match="1 of the other 2 stores answer and 2 are needed"):
            await administration.answer("rebuild", {"master": leader})
        cluster.faults.heal()
        with pytest.raises(ValueError, match="no master 9"):
            await administration.answer("rebuild", {"master": 9})
        with pytest.raises(ValueError, match="member: it is missing"):
            await administration.answer("move-leader", {})
        with pytest.raises(ValueError, match="use one of members"):
            await administration.answer("unheard", {})


@pytest.mark.system
async def test_a_cluster_goes_on_from_the_saved_store_of_another() -> None:
    data = b""
    async with simulated() as cluster:
        await works(cluster, "kept")
        answer = await StoreAdministration(cluster.actor, 3, cluster.rebuild_store).answer(
            "snapshot", {}
        )
        assert not isinstance(answer, dict)
        async for part in answer:
            data += part
        names = await config_maps(cluster)
        assert len(names) > 3
    assert decode_saved(data).keys > 10
    async with simulated(disks_from_snapshot(data)) as cluster:
        assert await config_maps(cluster) == names
        await works(cluster, "new")


async def config_maps(cluster: Cluster) -> dict[str, str]:
    """Return every ConfigMap's uid by its name."""
    listed = await cluster.client.list("configmaps")
    found = {item["metadata"]["name"]: item["metadata"]["uid"] for item in listed["items"]}
    everywhere = await cluster.client.list("namespaces")
    return {**found, **{n["metadata"]["name"]: n["metadata"]["uid"] for n in everywhere["items"]}}


async def test_what_cannot_be_done_now_is_said_in_words() -> None:
    async with simulated() as cluster:
        administration = StoreAdministration(cluster.actor, 3, cluster.rebuild_store)
        await works(cluster, "before")
        with pytest.raises(ValueError, match="the group has no member 7"):
            await administration.answer("move-leader", {"member": 7})
        leader = cluster.health.leader
        cluster.faults.kill(f"store/{leader}")
        saved = await administration.answer("snapshot", {})
        assert not isinstance(saved, dict)
        assert decode_saved(b"".join([part async for part in saved])).keys > 0
        cluster.faults.kill(f"store/{leader % 3 + 1}")
        with pytest.raises(NoQuorum, match="the store is read-only: 1 of 3 members answer"):
            await administration.answer("members", {})
        cluster.faults.kill(f"store/{(leader + 1) % 3 + 1}")
        with pytest.raises(Unreachable, match="no actor is reachable at store/"):
            await administration.answer("defrag", {})


@pytest.mark.parametrize("name", ["partition", "pause"])
async def test_the_majority_is_administered_and_saved_without_the_first_member(name) -> None:
    async with simulated() as cluster:
        administration = StoreAdministration(cluster.actor, 3, cluster.rebuild_store)
        getattr(cluster.faults, name)("store/1")
        await anyio.sleep(5)
        majority = StoreClient(cluster.actor, [member_address(2)])
        written = await majority.txn(put(b"late"))
        assert decode_saved(await cluster.snapshot()).revision >= written.revision
        parts = [part async for part in await administration.answer("snapshot", {})]
        assert decode_saved(b"".join(parts)).revision >= written.revision
        assert list(await voters(administration)) == [1, 2, 3]
        answer = await administration.answer("update", {"member": 2, "name": "two"})
        assert answer["members"][1]["name"] == "two"
        cluster.faults.kill("store/3")
        await anyio.sleep(5)
        with pytest.raises(NoQuorum):
            await voters(administration)
        if name == "partition":
            assert decode_saved(await cluster.snapshot()).keys > 10


async def test_the_corrupt_alarm_is_disarmed_although_it_refuses_reads() -> None:
    async with simulated() as cluster:
        await cluster.store.activate_alarm(2, AlarmKind.CORRUPT)
        administration = StoreAdministration(cluster.actor, 3, cluster.rebuild_store)
        await administration.answer("disarm", {"kind": "corrupt"})
        assert await cluster.store.alarms() == ()


@pytest.mark.parametrize("size_bytes", [100, 50_000])
async def test_every_member_accepts_writes_after_a_deletion_and_disarm(size_bytes) -> None:
    async with open_group(quota_bytes=200_000) as group:
        with suppress(NoSpace):
            for number in range(2000):
                await group.client.txn(put(b"k%d" % number, b"x" * size_bytes))
        await group.client.txn(Txn((), (DeleteRange(b"k", b"l"),)))
        assert (await StoreAdministration(group.actor, 3, None).answer("disarm", {}))["alarms"]
        for member in group.numbers:
            await group.at(member).txn(put(b"new%d" % member, b"x" * 60_000))


@pytest.mark.parametrize("raised", [(), (AlarmKind.NOSPACE, AlarmKind.CORRUPT)])
async def test_disarm_keeps_the_history_without_an_alarm_or_of_a_corrupt_store(raised) -> None:
    async with open_group() as group:
        first = await group.client.txn(put(b"k", b"old"))
        await group.client.txn(put(b"k", b"new"))
        for kind in raised:
            await group.client.activate_alarm(1, kind)
        for kind in ("nospace", "corrupt"):
            await StoreAdministration(group.actor, 3, None).answer("disarm", {"kind": kind})
        assert await group.client.alarms() == ()
        assert (await group.client.range(Range(b"k", revision=first.revision))).kvs


@pytest.mark.parametrize("is_one_process", [True, False])
async def test_add_says_whether_a_master_can_join(is_one_process) -> None:
    async with simulated() as cluster:
        rebuild = cluster.rebuild_store if is_one_process else None
        answer = await StoreAdministration(cluster.actor, 3, rebuild).answer("add", {"name": "m4"})
        assert answer["can_join"] is not is_one_process
