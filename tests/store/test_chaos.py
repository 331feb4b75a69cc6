"""Seeded random faults, then healing: acknowledged writes must survive."""

import random

import anyio
import pytest

from kube_actors.actor import ActorError
from kube_actors.store import MemoryDisk, Range, StoreClient, Watch
from tests.store.groups import Group, WatchLog, create, open_group, write_until_it_works

SEEDS = [1, *(pytest.param(seed, marks=pytest.mark.system) for seed in (0, 2, 3))]


class Nemesis:
    """Injects one random fault after another, and heals them all at the end."""

    def __init__(self, group: Group, rng: random.Random, disks: list[MemoryDisk]) -> None:
        self._group = group
        self._rng = rng
        self._disks = disks

    async def run(self, rounds: int) -> None:
        for _ in range(rounds):
            await self._inject_fault()
            await anyio.sleep(self._rng.uniform(0.05, 1.5))
            if self._rng.random() < 0.6:
                self.heal()
                await anyio.sleep(self._rng.uniform(0.05, 1.5))
        self.heal()

    async def _inject_fault(self) -> None:
        group, rng = self._group, self._rng
        member = rng.choice(group.numbers)
        kind = rng.choice(["kill", "crash", "pause", "isolate", "one way", "lossy", "disk", "slow"])
        if kind == "kill":
            group.kill(member)
        elif kind == "crash":
            group.crash(member)
        elif kind == "pause":
            group.supervisor.pause(f"store/{member}")
        elif kind == "isolate":
            group.isolate(member)
        elif kind == "one way":
            other = rng.choice([peer for peer in group.numbers if peer != member])
            group.network.partition(f"store/{member}", f"store/{other}", both=False)
        elif kind == "lossy":
            group.network.set_fault(
                "store", "store", drop=0.2, duplicate=0.2, reorder=0.2, delay_s=0.02
            )
        elif kind == "slow":
            self._disks[member - 1].sync_s = 0.1
        else:
            self._disks[member - 1].fail_syncs()

    def heal(self) -> None:
        self._group.network.heal()
        for disk in self._disks:
            disk.sync_s = 0
            disk.repair()
        for member in self._group.numbers:
            self._group.supervisor.resume(f"store/{member}")
            self._group.revive(member)


class Client:
    """Creates new keys and records the revision of each acknowledged write."""

    def __init__(self, store: StoreClient, name: int) -> None:
        self._store = store
        self._name = name
        self.done: dict[bytes, int] = {}
        self.refused: set[bytes] = set()
        self.reads: list[tuple[int, int]] = []

    async def run(self) -> None:
        number = 0
        while True:
            number += 1
            key = b"k-%d-%d" % (self._name, number)
            try:
                done = await self._store.txn(create(key, b"x"))
                assert done.succeeded, "nobody else writes this key"
                self.done[key] = done.revision
                read = await self._store.range(Range(key))
                assert read.count == 1, "an acknowledged write was not read"
                self.reads.append((done.revision, read.revision))
            except ActorError:
                await anyio.sleep(0.05)
            await anyio.sleep(0.03)


@pytest.mark.system
@pytest.mark.anyio
@pytest.mark.both_loops
@pytest.mark.parametrize("seed", SEEDS)
async def test_faults_lose_no_acknowledged_write_and_members_agree(seed: int) -> None:
    rng = random.Random(seed)
    members = 5 if seed % 3 == 2 else 3
    disks = [MemoryDisk() for _ in range(members)]
    async with open_group(
        members,
        disks=disks,
        seed=seed,
        snapshot_entries=25,
        keep_entries=rng.choice([0, 3, 50]),
        commit_notice_s=0.02 if seed % 2 else 0.0,
    ) as group:
        log = WatchLog(group.client, Watch(b"k", b"l", 1))
        clients = []
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(log.run)
            for number in range(1, 4):
                others = [peer for peer in group.numbers if peer != number]
                clients.append(Client(group.at(number, *others), number))
                tasks.start_soon(clients[-1].run)
            await Nemesis(group, rng, disks).run(8)
            await group.healthy()
            # Retry: a member that installs a snapshot may report the outcome as unknown.
            await write_until_it_works(group.client, b"k-last", b"v")
            await anyio.sleep(1)
            # A watch item that a lossy link dropped is resent after the next keepalive.
            with anyio.fail_after(30):
                while len(log.events) < sum(len(client.done) for client in clients):  # noqa: ASYNC110
                    await anyio.sleep(0.1)
            tasks.cancel_scope.cancel()
        await group.assert_equal()
        await check(group, clients, log)


async def check(group: Group, clients: list[Client], log: WatchLog) -> None:
    read = await group.client.range(Range(b"k", b"l"))
    stored = {kv.key: kv for kv in read.kvs}
    assert sum(len(client.done) for client in clients) > 20
    for client in clients:
        for key, revision in client.done.items():
            assert stored[key].create_revision == revision
            assert stored[key].version == 1
        assert all(seen >= written for written, seen in client.reads)
    revisions = [event.kv.mod_revision for event in log.events]
    assert revisions == list(range(2, len(revisions) + 2))
    assert {event.kv.key for event in log.events} <= stored.keys()
    assert len(revisions) >= sum(len(client.done) for client in clients)
