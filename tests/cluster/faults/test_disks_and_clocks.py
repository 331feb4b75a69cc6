"""Disk faults in memory and in a directory, and clock faults."""

import struct
from datetime import datetime
from pathlib import Path
from random import Random

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.cluster import Timings
from kube_actors.faults import UnsupportedFault
from kube_actors.raft import Entry, HardState
from kube_actors.store import CorruptLog, FileDisk, MemoryDisk
from tests.cluster.few_controllers import only
from tests.cluster.test_faults import simulated, works
from tests.support.polling import NotYet, eventually, until

pytestmark = pytest.mark.anyio

DATA = struct.pack("<II", 1, 700) + bytes(700)
FOUND_BY_THE_STORE = {"bit-rot": "checksum does not match", "disk-loss": "is empty, but its group"}


async def until_voter(cluster: Cluster, master: int) -> None:
    async def ask() -> None:
        await cluster.health.refresh()
        status = cluster.health.members[master]
        if not status or status.read_only or not cluster.faults.disks.states[master].is_intact:
            raise NotYet

    await eventually(ask)


async def break_and_heal(cluster: Cluster, name: str, caplog: pytest.LogCaptureFixture) -> None:
    caplog.clear()
    with getattr(cluster.faults, name.replace("-", "_"))("store/2") as handle:
        await works(cluster, f"during-{name}")
        await until(lambda: FOUND_BY_THE_STORE.get(name, f"injected fault {name}") in caplog.text)
        assert handle.active == (name != "torn-write")
    await until_voter(cluster, 2)
    with cluster.faults.kill("master/1"):
        await works(cluster, f"after-{name}")
        await cluster.client.get("configmaps", f"during-{name}", "default")


@pytest.mark.parametrize(
    "name",
    [
        "disk-full",
        pytest.param("disk-failure", marks=pytest.mark.system),
        pytest.param("torn-write", marks=pytest.mark.system),
        pytest.param("bit-rot", marks=pytest.mark.system),
        pytest.param("disk-loss", marks=pytest.mark.system),
    ],
)
async def test_a_disk_fault_stops_its_member_until_it_is_healed(
    name: str, caplog: pytest.LogCaptureFixture
) -> None:
    async with simulated(0) as cluster:
        await break_and_heal(cluster, name, caplog)


@pytest.mark.system
@pytest.mark.real_time
@pytest.mark.parametrize(
    "name", ["torn-write", "bit-rot", pytest.param("disk-loss", marks=pytest.mark.system)]
)
async def test_disk_faults_work_on_a_data_directory(
    name: str, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    options = {"data_dir": tmp_path, "listen": None, "dns": False, "timings": Timings.quick()}
    async with Cluster(3, 0, controllers=only(), **options) as cluster:
        await break_and_heal(cluster, name, caplog)
    assert (tmp_path / "store/2/damaged-1").exists() == (name != "torn-write")


@pytest.mark.system
async def test_a_rebuilt_member_can_lose_its_disk_again(caplog: pytest.LogCaptureFixture) -> None:
    async with simulated(0) as cluster:
        await break_and_heal(cluster, "bit-rot", caplog)
        await break_and_heal(cluster, "disk-loss", caplog)


@pytest.mark.system
@pytest.mark.real_time
@pytest.mark.parametrize("name", ["bit-rot", "disk-loss"])
async def test_damage_outlasts_the_cluster_and_still_counts_against_the_majority(
    name: str, tmp_path: Path
) -> None:
    options = {"data_dir": tmp_path, "listen": None, "dns": False, "timings": Timings.quick()}
    async with Cluster(3, 0, controllers=only(), **options) as cluster:
        await works(cluster, "before")
        getattr(cluster.faults, name.replace("-", "_"))("store/2")
        await until(lambda: cluster.disk_errors)
    async with Cluster(3, 0, controllers=only(), **options) as cluster:
        await until(lambda: FOUND_BY_THE_STORE[name] in str(cluster.disk_errors))
        with pytest.raises(UnsupportedFault, match="majority"):
            cluster.faults.disk_loss("store/1")
        await cluster.rebuild_store(2)
        await until_voter(cluster, 2)
        await cluster.client.get("configmaps", "before", "default")


def log_bits(directory: Path) -> int:
    return int.from_bytes(b"".join(map(Path.read_bytes, directory.glob("log-*"))))


async def stored(disk: FileDisk | MemoryDisk, entries: list[Entry]) -> None:
    await disk.open()
    await disk.save(HardState(term=2), entries)
    await disk.close()


@pytest.mark.real_time
@pytest.mark.parametrize("count", [0, 3])
async def test_every_flipped_bit_is_detected(count: int, tmp_path: Path) -> None:
    entries = [Entry(term=2, index=n + 1, data=DATA) for n in range(count)]
    for seed in range(10):
        for disk in (MemoryDisk(), FileDisk(tmp_path / str(seed), segment_bytes=8192)):
            await stored(disk, entries)
            before = log_bits(tmp_path / str(seed))
            disk.flip_bit(Random(seed))
            with pytest.raises(CorruptLog, match="checksum"):
                await disk.open()
        after = log_bits(tmp_path / str(seed))
        assert (before ^ after).bit_count() == 1


async def test_a_slow_disk_delays_writes_until_it_is_healed() -> None:
    async with simulated(0) as cluster:
        with cluster.faults.disk_slow("master/*", 0.05):
            began_s = anyio.current_time()
            await works(cluster, "a")
            assert anyio.current_time() - began_s > 0.049
        with cluster.faults.disk_slow("master/*", 1e6), pytest.raises(TimeoutError):
            await works(cluster, "b", timeout_s=2)
        await works(cluster, "b")


@pytest.mark.system
async def test_no_fault_erases_the_logs_of_a_majority() -> None:
    async with simulated(0) as cluster:
        with pytest.raises(UnsupportedFault, match="majority"):
            cluster.faults.disk_loss("master/1,master/2")
        cluster.faults.bit_rot("master/1")
        with pytest.raises(UnsupportedFault, match="majority"):
            cluster.faults.disk_loss("master/2")
        await cluster.rebuild_store(1)
        assert not cluster.faults.active
        with pytest.raises(UnsupportedFault, match="majority"):
            cluster.faults.disk_loss("master/2")
        await until_voter(cluster, 1)
        cluster.faults.disk_loss("master/2")


@pytest.mark.system
async def test_a_nodes_heartbeats_carry_the_time_of_its_own_clock() -> None:
    async def offset_s() -> float:
        await anyio.sleep(3)
        lease = await cluster.client.get("leases", "node-1", "kube-node-lease")
        renewed = datetime.fromisoformat(lease["spec"]["renewTime"])
        return renewed.timestamp() - cluster.system.clock.now()

    async with simulated() as cluster:
        with cluster.faults.clock_skew("node/node-1", 3600):
            assert await offset_s() == pytest.approx(3600, abs=3)
        assert await offset_s() == pytest.approx(0, abs=3)
        with cluster.faults.clock_drift("node/node-1", 10):
            assert await offset_s() == pytest.approx(27, abs=5)
        assert await offset_s() == pytest.approx(0, abs=3)
        assert (await cluster.status())["nodes"]["node-1"]["ready"]
