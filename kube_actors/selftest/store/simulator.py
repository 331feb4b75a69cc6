"""One simulated run of a store: its workload, faults and checkers.

Members, clients and messages are real; time, randomness, links and disks are simulated. A run plays
the fault schedule under the workload, then heals and waits until everything has caught up.
"""

from collections.abc import Callable
from functools import partial
from random import Random

import anyio
from anyio.abc import TaskGroup

from kube_actors.actor import Actor, ActorError, ActorSystem, Supervisor
from kube_actors.campaign import Recording, captured_logs, describe_exception
from kube_actors.faults import Schedule
from kube_actors.selftest.harness.administrator import Administrator
from kube_actors.selftest.harness.disk import SimulatedDisk
from kube_actors.selftest.harness.history import FIRST_REVISION
from kube_actors.selftest.harness.simulator import ActorSimulation
from kube_actors.selftest.harness.store_coverage import STORE_COVERAGE_POINTS
from kube_actors.selftest.store.checkers.files import SEGMENT_BYTES, differs_in_files
from kube_actors.selftest.store.checkers.leases import LeaseChecker
from kube_actors.selftest.store.checkers.responses import ResponseChecker
from kube_actors.selftest.store.checkers.watching import WatchChecker
from kube_actors.selftest.store.checkers.write_once import WriteOnceChecker
from kube_actors.selftest.store.entry_points import StoreEntryPoints
from kube_actors.selftest.store.faults import StoreInjector, spares
from kube_actors.selftest.store.group import MemberSlot, StoreGroup
from kube_actors.selftest.store.history import History
from kube_actors.selftest.store.invariants import INVARIANTS
from kube_actors.selftest.store.liveness import recover
from kube_actors.selftest.store.operator import Operator
from kube_actors.selftest.store.swarm import SwarmConfig
from kube_actors.selftest.store.workloads.holders import Holder
from kube_actors.selftest.store.workloads.requests import RequestRecorder
from kube_actors.selftest.store.workloads.watchers import Watcher
from kube_actors.selftest.store.workloads.writers import Writer
from kube_actors.simulation import determinism
from kube_actors.store import Compacted, StoreClient, Watch, WholeRevisions, member_address

CHECK_S = 0.5
_CHECKS_PER_COLLECTION = 20
TIMEOUT_S = 2.0
OBSERVE_AGAIN_S = 0.1
LINEARIZABILITY_STEPS_MAX = 100_000
RANGES = ((b"r/", b"r0"), (b"t/", b"t0"), (b"\0", b"\0"), (b"r/1", b""))


class StoreSimulation(ActorSimulation):
    """One run of a store. Call ``run`` once, then read ``violations``."""

    group: StoreGroup
    injector: StoreInjector
    operator: Operator

    def __init__(
        self,
        seed: int,
        swarm: SwarmConfig,
        schedule: Schedule,
        *,
        backend: str = "asyncio",
        recording: Recording | None = None,
    ) -> None:
        # Any violation ends the run: a broken store may never recover.
        super().__init__(
            seed,
            schedule,
            INVARIANTS,
            STORE_COVERAGE_POINTS,
            backend=backend,
            recording=recording,
            until=INVARIANTS,
        )
        self.swarm = swarm
        self._entries = schedule.entries
        self.segment_bytes = Random(f"{seed}/segments").choice(SEGMENT_BYTES)
        self.history = History(self.violations)
        self.responses = ResponseChecker(self.history, self.violations)
        self.write_once = WriteOnceChecker(self.history, self.violations)
        self.leases = LeaseChecker(self.violations, self._now_s)
        self.history.listeners.append(self.leases)
        self.requests = RequestRecorder(
            self.responses, self.write_once, self.violations, self.network
        )
        self.watches: list[WatchChecker] = []

    def run(self) -> None:
        """Run once. An exception inside the run becomes the violation ``crash``."""
        with self._monitored(), captured_logs(self.logged):
            determinism.run(self._main, backend=self.backend, seed=self.seed)
            self._check_files()
            self._check_backups(self.history)
        self._check_registers(LINEARIZABILITY_STEPS_MAX)

    def _damaged(self) -> tuple[int, ...]:
        return self.group.damaged if hasattr(self, "group") else ()

    def _on_member_crash(self, slot: MemberSlot, error: Exception) -> None:
        if slot.at not in self.group.damaged:
            self.violations.report(
                "crash", f"{slot.address}: {describe_exception(error)}", object=slot.address
            )

    # The phases of a run.

    async def _main(self) -> None:
        with anyio.CancelScope() as self._scope:
            await self._run_phases()
        self._scope = None
        self._now_s()
        self.write_once.check()
        self.network.note(repr(sorted(self.history.events.items())).encode())

    async def _run_phases(self) -> None:
        """Start the store, run the clients under the fault schedule, then heal and check recovery.

        Writers and lease holders stop with the faults; watchers and observers run to the end.
        """
        random = Random(f"{self.seed}/disks")
        disks = {
            slot_id: SimulatedDisk(
                f"{self.seed}/disk/{slot_id}", sync_s=random.choice((0.0, 0.001, 0.005))
            )
            for slot_id in self.swarm.slots
        }
        for disk in disks.values():
            disk.operations = [] if self.segment_bytes else None
        async with (
            ActorSystem(self.network, seed=self.seed) as system,
            Supervisor(system, name="store", intensity=10_000, backoff_s=(0.05, 0.5)) as supervisor,
            system.client("operator/1") as actor,
            anyio.create_task_group() as background,
        ):
            self.group = StoreGroup(supervisor, self.swarm, disks, self._on_member_crash)
            self.operator = Operator(
                actor, self.group, self.history, background, spares, self.requests.note_compaction
            )
            self.administrator = Administrator(
                StoreEntryPoints(self.group, self._discard_log),
                system,
                background,
                self.network,
                self.violations,
                lambda: self.responses.floor,
            )
            self.injector = StoreInjector(
                self.group, self.network, self.operator, self.administrator, self._entries
            )
            self._injector = self.injector
            for slot_id in self.swarm.slots:
                background.start_soon(self._observe, system, self.group.slots[slot_id])
            background.start_soon(self._check_periodically, CHECK_S, _CHECKS_PER_COLLECTION)
            self.group.found()
            async with anyio.create_task_group() as users:
                self._start_clients(system, background, users)
                await self.injector.run()
                users.cancel_scope.cancel()
            await self.injector.heal()
            await self.administrator.wait()
            self.leases.healed_s = self._now_s()
            await recover(self)
            self.network.stop_recording()
            background.cancel_scope.cancel()

    async def _discard_log(self, place: int) -> int:
        return await self.injector.discard_log(place)

    def _start_clients(self, system: ActorSystem, background: TaskGroup, users: TaskGroup) -> None:
        """Start the workload's clients."""
        swarm = self.swarm
        write = partial(Writer, self.requests, self.history, swarm)
        for number in range(1, swarm.users + 1):
            users.start_soon(self._run_client, system, "user", number, write)
        hold = partial(Holder, self.leases)
        for number in range(1, swarm.holders + 1):
            users.start_soon(self._run_client, system, "holder", number, hold)
        for number in range(1, swarm.watchers + 1):
            key_range = RANGES[number % len(RANGES)]
            name = f"client/watch-{number}"
            self.watches.append(WatchChecker(name, *key_range, self.history, self.violations))
            watch = partial(Watcher, self.watches[-1], number % 2 == 1)
            background.start_soon(self._run_client, system, "watch", number, watch)

    async def _run_client(
        self,
        system: ActorSystem,
        role: str,
        number: int,
        workload: Callable[[str, StoreClient, Random], Writer | Holder | Watcher],
    ) -> None:
        """Run a client that prefers the member in the slot with its number."""
        slots, name = self.swarm.slots, f"client/{role}-{number}"
        first = (number - 1) % len(slots)
        addresses = [member_address(slot) for slot in slots[first:] + slots[:first]]
        async with system.client(name) as actor:
            client = StoreClient(actor, addresses, timeout_s=TIMEOUT_S)
            await workload(name, client, Random(f"{self.seed}/{name}")).run()

    # Observers.

    async def _observe(self, system: ActorSystem, slot: MemberSlot) -> None:
        """Record in the history what a slot's member applies. No fault affects this link."""
        async with system.client(f"observer/{slot.at}") as actor:
            while True:
                try:
                    await self._watch_member(actor, slot)
                except Compacted as error:
                    self.history.on_compacted(slot.at, error.compact_revision)
                    continue
                except ActorError:
                    pass
                await anyio.sleep(OBSERVE_AGAIN_S)

    async def _watch_member(self, actor: Actor, slot: MemberSlot) -> None:
        start = self.history.applied.get(slot.at, FIRST_REVISION) + 1
        watch = Watch(key=b"\0", range_end=b"\0", start_revision=start)
        async with actor.stream(member_address(slot.at), watch, credit=1024) as items:
            # The first item is the member's current revision, and carries no events.
            await anext(items)
            async for item in WholeRevisions(items):
                self.history.record(slot.at, item.revision, item.events)

    def settle(self, *, final: bool = False) -> None:
        """Run the checks for which the history is complete."""
        self._now_s()
        self.responses.settle(final=final)
        for watch in self.watches:
            watch.settle()
        self.leases.settle()
        for slot in self.group.slots.values():
            if slot.disk.reused_identity:
                text = (
                    f"{slot.address} lost its disk, but votes or stores entries under its old "
                    "member ID"
                )
                self.violations.report("damage-refused", text, object=slot.address)
        if self.requests.full:
            self.requests.full = False
            self.operator.start(self.operator.recover_from_nospace)

    def _check_files(self) -> None:
        """Check ``files-faithful`` by replaying each disk's recorded operations on real files.

        Does nothing once the run has a violation.
        """
        for slot in self.group.slots.values():
            disk = slot.disk
            if self.violations.first or not disk.operations:
                continue
            if difference := differs_in_files([*disk.operations, disk.held], self.segment_bytes):
                text = (
                    f"{slot.address}'s log in segments of {self.segment_bytes} bytes: {difference}"
                )
                self.violations.report("files-faithful", text, object=slot.address)
