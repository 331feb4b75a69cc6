"""No order of rebuilds, removals and snapshots loses an acknowledged write."""

import errno
import shutil
from contextlib import suppress

import anyio
import pytest

from kube_actors import Cluster, NotReady
from kube_actors.actor import ActorError
from kube_actors.cluster.etcd.endpoints import _announce
from kube_actors.cluster.store_administration import StoreAdministration
from kube_actors.store import (
    MajorityClient,
    Range,
    StoreClient,
    decode_saved,
    member_address,
    prepare_rebuild,
)
from kube_actors.store.backup import NotAMember, salvage_snapshot
from tests.cluster.few_controllers import only
from tests.store.groups import put

pytestmark = pytest.mark.anyio


def bare(masters=3, **options):
    return Cluster(
        masters,
        0,
        runtime="simulated",
        listen=None,
        dns=False,
        seed=1,
        controllers=only(),
        **options,
    )


def at(cluster, *places):
    return MajorityClient(cluster.actor, [member_address(place) for place in places])


async def settled_ids(cluster):
    """Wait for the rebuilds, check that each member votes and has the write, and return the IDs."""
    await anyio.sleep(15)
    for place in range(1, cluster.config.masters + 1):
        assert (await at(cluster, place).range(Range(b"precious"))).kvs
    members = await cluster.store.members()
    assert not any(member.learner for member in members)
    return [member.id for member in members]


@pytest.mark.parametrize("masters", [3, 5])
async def test_rebuilds_of_all_members_at_once_take_turns(masters):
    async with bare(masters) as cluster:
        await cluster.store.txn(put(b"precious"))
        async with anyio.create_task_group() as tasks:
            for place in range(1, masters + 1):
                tasks.start_soon(cluster.rebuild_store, place)
        assert await settled_ids(cluster) == list(range(masters + 1, 2 * masters + 1))


@pytest.mark.parametrize(
    ("fault", "cause"),
    [
        (lambda faults: faults.kill("store/2"), "member 2 does not answer"),
        (lambda faults: faults.disk_slow("store/2", 60), "member 2 has not caught up"),
        (lambda faults: faults.disk_full("store/2"), "store/2: no space left on device"),
    ],
)
async def test_a_needed_member_is_not_rebuilt_and_the_cause_is_named(fault, cause):
    async with bare() as cluster:
        await cluster.store.txn(put(b"precious"))
        with fault(cluster.faults), pytest.raises(ValueError, match=cause):
            await cluster.rebuild_store(3)
        assert await settled_ids(cluster) == [1, 2, 3]


async def test_the_only_member_is_not_rebuilt():
    async with bare(1) as cluster:
        with pytest.raises(ValueError, match="no others"):
            await cluster.rebuild_store(1)


async def test_all_directories_of_a_stopped_cluster_can_be_marked_for_a_rebuild(tmp_path):
    async with bare(data_dir=tmp_path) as cluster:
        await cluster.store.txn(put(b"precious"))
    for place in "1231":
        prepare_rebuild(tmp_path / "store" / place)
    async with bare(data_dir=tmp_path) as cluster:
        assert await settled_ids(cluster) == [4, 5, 6]


async def test_rebuilding_a_copy_of_another_members_directory_does_not_remove_that_member(tmp_path):
    async with bare(data_dir=tmp_path) as cluster:
        await cluster.store.txn(put(b"precious"))
        await cluster.rebuild_store(1)
        await settled_ids(cluster)
    shutil.rmtree(tmp_path / "store/2")
    prepare_rebuild(shutil.copytree(tmp_path / "store/1", tmp_path / "store/2"))
    async with bare(data_dir=tmp_path) as cluster:
        assert await settled_ids(cluster) == [3, 4, 5]


async def test_a_cluster_starts_again_after_most_of_its_members_were_removed(tmp_path):
    async with bare(data_dir=tmp_path) as cluster:
        await cluster.store.txn(put(b"precious"))
        for member in (2, 3):
            await cluster.store.remove_member(member)
    with pytest.raises(NotAMember, match="the only member"):
        prepare_rebuild(tmp_path / "store/1")
    async with bare(data_dir=tmp_path) as cluster:
        await anyio.sleep(3)
        assert (await cluster.status())["health"].startswith("healthy: store/1 leads, 1 of 1")
        for place in (2, 3):
            await cluster.rebuild_store(place)
        assert await settled_ids(cluster) == [1, 4, 5]


async def test_a_member_that_was_down_follows_a_leader_that_was_rebuilt_meanwhile():
    async with bare(5) as cluster:
        with cluster.faults.kill("master/2"):
            await cluster.rebuild_store(3)
            await anyio.sleep(5)
            await cluster.store.move_leader(6)
            await cluster.store.txn(put(b"precious"))
        assert await settled_ids(cluster) == [1, 2, 4, 5, 6]


@pytest.mark.parametrize("fault", ["partition", "pause"])
async def test_without_a_majority_the_most_advanced_member_is_saved_with_a_warning(fault, caplog):
    async with bare() as cluster:
        getattr(cluster.faults, fault)("store/1")
        await anyio.sleep(3)
        written = await at(cluster, 3).txn(put(b"precious"))
        assert not decode_saved(await cluster.snapshot()).may_be_behind
        assert "may be behind" not in caplog.text
        cluster.faults.kill("store/2")
        with anyio.fail_after(30):
            saved = decode_saved(await cluster.snapshot())
        assert saved.revision >= written.revision
        assert saved.may_be_behind
        assert "may be behind" in caplog.text


async def test_the_snapshot_of_a_silent_member_times_out():
    async with bare(1) as cluster:
        cluster.faults.pause("store/1")
        with anyio.fail_after(30), pytest.raises(ActorError, match="store/1 did not answer"):
            async with StoreClient(cluster.actor, [member_address(1)]).snapshot() as parts:
                await anext(parts)


async def test_defragmentation_goes_on_past_a_member_that_is_down():
    async with bare() as cluster:
        cluster.faults.kill("store/1")
        answer = await cluster._run.debug("store/defrag", {})
        assert (list(answer["members"]), list(answer["failed"])) == (["2", "3"], ["1"])


async def test_members_that_wait_for_their_disks_are_not_called_cut_off():
    async with bare() as cluster:
        cluster.faults.disk_slow("store/1,store/2", 60)
        with suppress(ActorError):
            await cluster.store.txn(put(b"a"))
        assert "store/3 without a leader" in (await cluster.status())["health"]


async def test_a_rebuilt_member_that_loses_its_directory_is_not_taken_for_removed(tmp_path):
    async with bare(data_dir=tmp_path) as cluster:
        await cluster.rebuild_store(2)
        await anyio.sleep(5)
    shutil.rmtree(tmp_path / "store/2")
    async with bare(data_dir=tmp_path) as cluster:
        await anyio.sleep(3)
        assert "run `kube-actors store rebuild`" in str(cluster.disk_errors)
        assert (await cluster.status())["health"].startswith("DEGRADED")


async def test_one_foreign_directory_stops_only_its_own_member_and_is_not_saved(tmp_path):
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"
    for data_dir in (ours, theirs):
        async with bare(data_dir=data_dir) as cluster:
            await cluster.store.txn(put(data_dir.name.encode()))
    shutil.rmtree(ours / "store/1")
    (theirs / "store/1").rename(ours / "store/1")
    with pytest.raises(NotAMember, match="different clusters"):
        salvage_snapshot(ours)
    async with bare(data_dir=ours) as cluster:
        assert [error[:7] for error in cluster.disk_errors] == ["store/1"]
        assert (await cluster.store.range(Range(b"ours"))).kvs
        await cluster.rebuild_store(1)
        await anyio.sleep(5)
    assert b"ours" in b"".join(salvage_snapshot(ours)[0])


async def test_a_rebuilt_member_gets_its_name_and_client_url_again():
    async with bare() as cluster, anyio.create_task_group() as tasks:
        tasks.start_soon(_announce, cluster.actor, member_address(2), "unix://two", "master-2")
        await anyio.sleep(3)
        # The member then has no entry from which the rebuild could copy them.
        await cluster.store.remove_member(2)
        await cluster.rebuild_store(2)
        await anyio.sleep(10)
        rebuilt = (await cluster.store.members())[-1]
        assert (rebuilt.id, rebuilt.name, rebuilt.client_urls) == (4, "master-2", ("unix://two",))
        tasks.cancel_scope.cancel()


@pytest.mark.parametrize(
    ("verb", "body", "writer"),
    [
        ("rebuild", {"master": 3}, "identity.write_private"),
        ("defrag", {}, "file_disk.write_snapshot"),
    ],
)
async def test_a_full_disk_is_named(verb, body, writer, tmp_path, monkeypatch):
    def fail(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    async with bare(data_dir=tmp_path) as cluster:
        monkeypatch.setattr(f"kube_actors.store.disk.{writer}", fail)
        with pytest.raises((ValueError, ActorError), match="No space left on device"):
            await cluster._run.debug(f"store/{verb}", body)


async def test_an_update_is_refused_if_it_collides_or_would_be_undone():
    async with bare() as cluster:
        await cluster.store.update_member(3, name="three", peer_urls=("https://three",))
        await cluster.store.update_member(3, name="three")
        with pytest.raises(ValueError, match="member 3 is called 'three' already"):
            await cluster._run.debug("store/update", {"member": 2, "name": "three"})
        with pytest.raises(ValueError, match="member 3 has the peer url"):
            await cluster._run.debug("store/update", {"member": 2, "peerUrls": ["https://three"]})
        of_processes = StoreAdministration(cluster.actor, 3, None)
        await of_processes.answer("update", {"member": 3, "peerUrls": ["https://three"]})
        with pytest.raises(ValueError, match="publishes its own name"):
            await of_processes.answer("update", {"member": 2, "name": "two"})
        cluster.faults.kill("store/2")
        await anyio.sleep(3)
        await of_processes.answer("update", {"member": 2, "name": "two"})


async def test_a_directory_is_not_rebuilt_under_another_members_number(tmp_path):
    async with bare(data_dir=tmp_path):
        pass
    with pytest.raises(NotAMember, match="belongs to member 2, not to member 1"):
        prepare_rebuild(tmp_path / "store/2", 1)
    assert prepare_rebuild(tmp_path / "store/2", 2) == 2


@pytest.mark.parametrize(
    ("masters", "raft", "command"),
    [
        (3, None, "store rebuild"),
        (3, {"quorum": "flexible:3/2"}, "store snapshot restore"),
        (1, None, "store snapshot restore"),
    ],
)
async def test_a_damaged_member_names_a_command_that_repairs_it(masters, raft, command, tmp_path):
    async with bare(masters, raft=raft, data_dir=tmp_path) as cluster:
        cluster.faults.kill("master/1")
        await anyio.sleep(1)
        next(tmp_path.glob("store/1/*.seg")).write_bytes(b"damaged")
        cluster.faults.revive("master/1")
        await anyio.sleep(1)
        (trouble,) = cluster.disk_errors
        assert trouble.endswith(f"`kube-actors {command}`")


async def test_a_start_without_a_majority_advises_a_snapshot_and_no_rebuild(tmp_path):
    async with bare(data_dir=tmp_path):
        await anyio.sleep(3)
    for number in (1, 2):
        shutil.rmtree(tmp_path / f"store/{number}")
    with pytest.raises(NotReady, match=r"is empty.*snapshot save") as raised:
        await bare(data_dir=tmp_path).start()
    assert "kube-actors store rebuild" not in str(raised.value)
