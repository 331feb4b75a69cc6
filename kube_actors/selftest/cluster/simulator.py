"""One simulated run of a whole cluster: its workload, faults and checkers.

A run boots the cluster and plays the fault schedule while clients write, read and watch. It then
heals every fault but the permanent ones and waits for convergence. An unexpected exception is a
violation too. A seed gives the same bytes on one backend; asyncio and trio interleave differently.
"""

import logging
import math
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from functools import partial
from random import Random

import anyio
from anyio.abc import TaskGroup
from attrs import evolve, field, frozen

from kube_actors.actor import ActorSystem, Clock
from kube_actors.campaign import Recording
from kube_actors.campaign.runner import ClusterRun
from kube_actors.client import Client
from kube_actors.cluster import ADMIN_GROUP, ADMIN_USER, Cluster, NodeSpec, Timings
from kube_actors.cluster.custom_consensus import STORE_INVARIANTS
from kube_actors.consensus import Node, Protocol
from kube_actors.faults import Evidence, Schedule
from kube_actors.node import DEFAULT_CAPACITY, Script, Stage
from kube_actors.selftest.cluster.checkers.collector import OwnersKeep
from kube_actors.selftest.cluster.checkers.leases import LeaseExclusive
from kube_actors.selftest.cluster.checkers.registry import history_checker
from kube_actors.selftest.cluster.checkers.rights import WithinRights
from kube_actors.selftest.cluster.checkers.watching import WatchChecker
from kube_actors.selftest.cluster.clients import (
    REGISTERS,
    Acknowledged,
    Registers,
    register,
    watch_forever,
)
from kube_actors.selftest.cluster.coverage_points import COVERAGE_POINTS
from kube_actors.selftest.cluster.entry_points import ClusterEntryPoints
from kube_actors.selftest.cluster.faults import (
    ClockHistory,
    ClusterInjector,
    Shape,
    draw_schedule,
)
from kube_actors.selftest.cluster.history import History
from kube_actors.selftest.cluster.invariants import INVARIANTS
from kube_actors.selftest.cluster.liveness import recover
from kube_actors.selftest.cluster.observers import observing
from kube_actors.selftest.cluster.read_only import probe
from kube_actors.selftest.cluster.small_limits import small_limits
from kube_actors.selftest.cluster.workload import PODS_MAX, Workload
from kube_actors.selftest.harness.administrator import Administrator
from kube_actors.selftest.harness.disk import SimulatedDisk
from kube_actors.selftest.harness.simulator import ActorSimulation
from kube_actors.selftest.schedule import check_fault, check_schedule
from kube_actors.simulation import determinism

EPOCH_S = 1_767_225_600.0
CHECK_S = 0.25
CHECK_STEPS_MAX = 2_000_000
COLLECT_TURNS = 80
NODE_CPU_M = 1000 * int(DEFAULT_CAPACITY["cpu"])
WATCHED = (("pods", "core/pods"), ("configmaps", "core/configmaps"))

Part = Callable[["ClusterSimulation"], Awaitable[None]]
"""A test's own coroutine function that runs inside a simulation."""
_Workload = Callable[[Client, int, Random], Awaitable[None]]
"""The requests of one client, given its number and its own random numbers."""


@frozen
class SimulationPlan:
    """The configuration of a simulated cluster run: its size, workloads and expectations.

    ``users`` is the number of general workload clients, and ``pods_fit`` is how many of their pods
    fit on the nodes that survive. ``setup`` runs before the faults begin and ``parts`` run to the
    end. ``expectations`` are polled after the faults stop, and raise AssertionError until they
    hold. The cluster must converge within ``settle_s`` seconds. ``quota_bytes`` limits the store
    (0: no limit), and ``protocol`` is the argument of ``Cluster``.
    """

    shape: Shape = field(factory=Shape)
    users: int = 1
    only: str = ""
    pods_fit: int = PODS_MAX + 6
    registers: bool = True
    read_only_probe: bool = False
    timings: Timings = field(factory=Timings.quick)
    settle_s: float = 150.0
    quota_bytes: int = 0
    setup: tuple[Part, ...] = ()
    parts: tuple[Part, ...] = ()
    expectations: tuple[Part, ...] = ()
    protocol: type[Node] | Protocol | str | None = None


@frozen
class ForkPoint:
    """The step at which a forked simulation stops repeating the original, and what it does then."""

    at_step: int
    then: Part | None
    schedule: Schedule | None


class _Runner(ClusterRun[None]):
    """Boots a simulation's cluster, calls the simulation's phases, and shuts the cluster down."""

    def __init__(self, simulation: "ClusterSimulation") -> None:
        super().__init__(simulation.seed, backend=simulation.backend)
        self._simulation = simulation

    def drive(self, main: Callable[[], Awaitable[None]]) -> None:
        self._simulation.drive(main)

    def logged(self, record: logging.LogRecord) -> None:
        self._simulation.logged(record)

    def make_cluster(self) -> Cluster:
        return self._simulation.make_cluster()

    async def set_up(self) -> None:
        await self._simulation.set_up()

    async def disturb(self) -> None:
        await self._simulation.disturb()

    async def recover(self) -> None:
        await self._simulation.recover()

    def outcome(self) -> None:
        self._simulation.outcome()


class ClusterSimulation(ActorSimulation):
    """One run of a cluster. Call ``run`` once, then read ``violations``."""

    system: ActorSystem
    injector: ClusterInjector

    def __init__(
        self,
        seed: int,
        *,
        backend: str = "asyncio",
        schedule: Schedule | None = None,
        plan: SimulationPlan | None = None,
        recording: Recording | None = None,
        until: tuple[str, ...] = (),
    ) -> None:
        """Prepare a run, which ends as soon as an invariant in ``until`` is violated.

        Raises ScheduleError if the schedule is impossible here, ValueError on the backend.
        """
        self.plan = plan or SimulationPlan()
        shape = self.plan.shape
        schedule = draw_schedule(seed, shape) if schedule is None else schedule
        names = (*shape.targets, "client")
        check = partial(check_fault, "cluster", names)
        check_schedule(schedule, check, shape.faults_s)
        self._entries = schedule.entries
        super().__init__(
            seed,
            schedule,
            STORE_INVARIANTS | INVARIANTS if self.plan.protocol else INVARIANTS,
            COVERAGE_POINTS,
            backend=backend,
            recording=recording,
            until=until,
        )
        self.clocks = ClockHistory()
        self.history = History(self.violations)
        gc_checker = OwnersKeep(self.history, self.violations)
        self.network.listeners += [
            gc_checker.on_envelope,
            WithinRights(self.violations).on_envelope,
        ]
        self.history.listeners += [
            history_checker(self.history),
            LeaseExclusive(self.violations, self.plan.timings.renew_deadline_s, self.clocks.true_s),
            gc_checker,
        ]
        self.acknowledged = Acknowledged(self.history, self.violations)
        self.registers = Registers(self.network, self.acknowledged)
        self.watches: list[WatchChecker] = []
        self.dead: tuple[str, ...] = ()
        self._random = Random(f"{seed}/world")
        self._disks: dict[int, SimulatedDisk] = {}
        self._fork_point: ForkPoint | None = None
        self._runner = _Runner(self)

    @property
    def cluster(self) -> Cluster:
        """The cluster, once the run has booted it."""
        return self._runner.cluster

    @property
    def tasks(self) -> TaskGroup:
        """The task group for background tasks, which are cancelled after the recovery."""
        return self._runner.tasks

    @property
    def digest(self) -> str:
        """A hash of every envelope of the run, and of all that the store's members applied."""
        return self.network.digest

    @property
    def surviving_masters(self) -> tuple[int, ...]:
        """The masters that are not dead for good."""
        masters = range(1, self.plan.shape.masters + 1)
        return tuple(number for number in masters if f"master/{number}" not in self.dead)

    def _damaged(self) -> tuple[int, ...]:
        return self.injector.damaged if hasattr(self, "injector") else ()

    def _must_be_silent(self, master: int) -> bool:
        return self._disks[master].must_be_silent

    @property
    def digest_at_fork(self) -> str:
        """The digest at which a fork diverged from its origin; empty until then."""
        return self.network.digest_at_mark

    def run(self) -> None:
        """Run once. An exception inside the run becomes the violation ``crash``."""
        with self._monitored():
            with small_limits(self.seed), observing(self.history, self._must_be_silent):
                self._runner.execute()
            self._check_backups(self.history)
        self._check_registers(CHECK_STEPS_MAX)

    def fork(
        self, at_step: int, then: Part | None = None, *, schedule: Schedule | None = None
    ) -> "ClusterSimulation":
        """Return a simulation that repeats this one up to envelope ``at_step``, then diverges.

        At that step ``then`` is started as a task, and ``schedule`` replaces the faults that have
        not begun. Running the fork replays this run up to there; its ``digest_at_fork`` is this
        run's digest at that step.
        """
        forked = ClusterSimulation(
            self.seed, backend=self.backend, schedule=self.schedule, plan=self.plan
        )
        forked._fork_point = ForkPoint(at_step, then, schedule)
        return forked

    @asynccontextmanager
    async def client(self, client_name: str, apiserver: int = 0) -> AsyncIterator[Client]:
        """Yield a client with its own actor, of one apiserver or of any (0)."""
        numbers = (apiserver,) if apiserver else range(1, self.plan.shape.masters + 1)
        async with self.system.client(client_name) as actor:
            servers = tuple(f"apiserver/{number}" for number in numbers)
            yield Client(actor, servers, user=ADMIN_USER, groups=(ADMIN_GROUP,))

    async def run_clients(self, role: str, count: int, workload: _Workload) -> None:
        """Run ``count`` clients, each through the apiserver with its number."""
        async with anyio.create_task_group() as clients:
            for number in range(1, count + 1):
                clients.start_soon(self._run_client, role, number, workload)

    # The phases of a run.

    def _nodes(self) -> list[NodeSpec]:
        random = self._random
        script = Script(
            pull=Stage(delay_s=round(random.uniform(0, 0.5), 3)),
            start=Stage(delay_s=round(random.uniform(0, 0.3), 3)),
        )
        return [NodeSpec(runtime="simulated", script=script)] * self.plan.shape.nodes

    def drive(self, main: Callable[[], Awaitable[None]]) -> None:
        """Run ``main`` with the machine's clocks, entropy and sockets forbidden."""

        async def until_violated() -> None:
            with anyio.CancelScope() as self._scope:
                await main()
            self._scope = None

        determinism.run(until_violated, backend=self.backend, seed=self.seed)
        for revision, changes in sorted(self.history.changes.items()):
            for change in changes:
                self.network.note(f"{revision} {change.key}\n".encode() + change.value)

    def make_cluster(self) -> Cluster:
        """Return a cluster on the logging network, with simulated disks."""
        masters = self.plan.shape.masters
        for number in range(1, masters + 1):
            sync_s = self._random.choice((0.0, 0.001, 0.01))
            self._disks[number] = SimulatedDisk(f"{self.seed}/disk/{number}", sync_s=sync_s)
        return Cluster(
            masters,
            self._nodes(),
            listen=None,
            seed=self.seed,
            network=self.network,
            clock=Clock(EPOCH_S),
            timings=self.plan.timings,
            quota_bytes=self.plan.quota_bytes,
            disk=self._disks.__getitem__,
            protocol=self.plan.protocol,
        )

    async def set_up(self) -> None:
        """Start the checkers, run the plan's ``setup``, and start its ``parts``."""
        self.system = self.cluster.system
        if monitor := self.cluster.monitor:
            monitor.subscribe(
                lambda v: self.violations.report(v.invariant, v.text, object=v.object)
            )
        self.clocks.follow(self.cluster)
        self.administrator = Administrator(
            ClusterEntryPoints(self.cluster, self._disks),
            self.system,
            self.tasks,
            self.network,
            self.violations,
            lambda: self.acknowledged.newest_revision,
        )
        self._injector = self.injector = ClusterInjector(
            self.cluster,
            self.network,
            self._disks,
            self._entries,
            self.plan.shape.faults_s,
            self.administrator,
        )
        self.tasks.start_soon(self._check_periodically, CHECK_S, COLLECT_TURNS)
        self.tasks.start_soon(self._await_fork, self.injector)
        for part in self.plan.setup:
            await part(self)
        for position, part in enumerate(self.plan.parts):
            self.tasks.start_soon(self._run_part, part, name=f"part {position}")

    async def recover(self) -> None:
        """Heal every fault but the permanent ones, and wait for convergence."""
        await self.injector.heal()
        await self.administrator.wait()
        self.dead = self.injector.dead
        async with self.client("client/liveness") as client:
            expected = [partial(expectation, self) for expectation in self.plan.expectations]
            await recover(client, self, expected, self.plan.settle_s)
        self.network.stop_recording()

    def outcome(self) -> None:
        """Note the time of the end; the rest of the outcome is in ``violations``."""
        self._step_and_time()

    def _evidence(self) -> Evidence:
        return evolve(super()._evidence(), affected=self._runner.evidence().affected)

    async def disturb(self) -> None:
        """Run the workload's clients until the schedule ends."""
        masters = self.plan.shape.masters
        injector = self.injector
        for number in range(REGISTERS if self.plan.registers else 0):
            response = await self.cluster.client.create(register(f"register-{number}", 0))
            self.acknowledged.note("client/embedder", "core/configmaps", response)
            self.registers.begin(f"register-{number}")
        async with anyio.create_task_group() as users:
            for number in range(1, masters + 1):
                for kind, resource in WATCHED:
                    name = f"client/watch-{kind}-{number}"
                    checker = WatchChecker(name, resource, self.history, self.violations)
                    self.watches.append(checker)
                    watch = partial(watch_forever, kind, checker)
                    self.tasks.start_soon(self._run_client, f"watch-{kind}", number, watch)
                if self.plan.registers:
                    users.start_soon(self._run_client, "register", number, self.registers.use)
                if self.plan.read_only_probe:
                    run_probe = partial(probe, injector, self.violations)
                    users.start_soon(self._run_client, "probe", number, run_probe)
            for number in range(1, self.plan.users + 1):
                users.start_soon(self._run_workload, number)
            await injector.run()
            users.cancel_scope.cancel()

    async def _run_workload(self, number: int) -> None:
        """Run one general workload client until cancelled.

        Its pods' CPU requests are sized so that ``plan.pods_fit`` pods fit on the surviving nodes.
        """
        client_name = f"client/user-{number}"
        random = Random(f"{self.seed}/{client_name}")
        async with self.client(client_name) as client:
            plan = self.plan
            shape = self.plan.shape
            # One of several nodes may die, see the fault generator.
            nodes = shape.nodes - 1 if shape.nodes > 2 else shape.nodes
            pods_per_node = math.ceil(plan.pods_fit / nodes)
            user = Workload(
                client,
                client_name,
                random,
                self.acknowledged,
                only=plan.only,
                cpu_m=NODE_CPU_M // pods_per_node,
            )
            await user.run()

    async def _run_client(self, role: str, number: int, workload: _Workload) -> None:
        name = f"client/{role}-{number}"
        async with self.client(name, number) as client:
            await workload(client, number, Random(f"{self.seed}/{name}"))

    async def _await_fork(self, injector: ClusterInjector) -> None:
        """Wait for the fork point. Every run waits, so that a fork and its origin are alike."""
        fork_reached = anyio.Event()
        fork_point = self._fork_point
        self.network.mark(fork_point.at_step if fork_point else -1, fork_reached.set)
        await fork_reached.wait()
        assert fork_point is not None
        if fork_point.schedule is not None:
            injector.replace(fork_point.schedule.entries)
        if fork_point.then is not None:
            await fork_point.then(self)

    async def _run_part(self, part: Part) -> None:
        await part(self)

    def settle(self, *, final: bool = False) -> None:
        """Run the checks for which the history is complete."""
        self.simulated_s = anyio.current_time()
        self.acknowledged.settle(final=final)
        for watch in self.watches:
            watch.settle()
