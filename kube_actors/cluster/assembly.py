"""Starts and connects the parts of a one-process cluster, and ends them in the right order."""

import os
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import (
    AbstractContextManager,
    ExitStack,
    asynccontextmanager,
    contextmanager,
    nullcontext,
)
from functools import cached_property, partial
from pathlib import Path
from random import Random
from typing import TYPE_CHECKING, Any, Self

import anyio
import attrs
from anyio.abc import TaskGroup

from kube_actors.actor import (
    Actor,
    ActorSystem,
    Address,
    Child,
    Clock,
    MemoryNetwork,
    Supervisor,
)
from kube_actors.actor.loop import HostClock, run_in_thread_or_inline, serving
from kube_actors.api import BUILTIN, with_port
from kube_actors.apiserver import ApiServerConfig
from kube_actors.apiserver.auth import server_context
from kube_actors.apiserver.http import serve
from kube_actors.client import Client, LazyLeases
from kube_actors.cluster.addresses import PodNetwork, open_pod_network
from kube_actors.cluster.config import (
    ClusterConfig,
    InvalidConfig,
    NodeSpec,
)
from kube_actors.cluster.dashboard import DashboardApp, InspectionHandler
from kube_actors.cluster.data_layout import check_store_layout, record_nodes
from kube_actors.cluster.directory import cluster_directory, record_master_count
from kube_actors.cluster.disks import StoreDisks
from kube_actors.cluster.faults import Faults, Machine
from kube_actors.cluster.health import Health
from kube_actors.cluster.host_loop import CheckedLibrary
from kube_actors.cluster.keys import (
    ADMIN_GROUP,
    ADMIN_USER,
    ClusterKeys,
    keys_for,
)
from kube_actors.cluster.lifecycle import Lifecycle
from kube_actors.cluster.load_balancer import ApiLoadBalancer, advertised_address, listen
from kube_actors.cluster.master import Engine, MasterPlan, api_config, run_master
from kube_actors.cluster.node import plan_node, run_node
from kube_actors.cluster.readiness import (
    start_in_batches,
    wait_ready,
)
from kube_actors.cluster.shutdown import ShutdownRecord, stopping_containers
from kube_actors.cluster.simulated import serving_embedder
from kube_actors.cluster.spawning import SpawnedActors
from kube_actors.cluster.store_administration import StoreAdministration
from kube_actors.invariants import Livelock, Violation
from kube_actors.node import HEARTBEAT_SLOTS
from kube_actors.node.images import PythonImage
from kube_actors.serialization import remove_tree
from kube_actors.store import Store, StoreClient

if TYPE_CHECKING:
    from kube_actors.cluster.custom_consensus import StoreMonitor
    from kube_actors.cluster.programs import ProgramWiring, Refusal
    from kube_actors.consensus import OrderSource, Protocol
    from kube_actors.node.runtimes import Properties
    from kube_actors.node.runtimes.programs import Program
    from kube_actors.simulation.network import Host
    from kube_actors.store.member.pluggable import ProtocolGroup

_REPORTING_MAX = 64
RESTARTS_MAX = 1000
"""High enough that a crashing machine keeps being restarted and never stops the others."""


async def _fail(error: Exception) -> None:
    raise error


@contextmanager
def _raising_livelock() -> Iterator[None]:
    """Raise the store's Livelock as it is, outside the groups of the tasks that it ends."""
    try:
        yield
    except ExceptionGroup as group:
        found: Any = group.subgroup(Livelock)
        if found is None:
            raise
        while isinstance(found, ExceptionGroup):
            found = found.exceptions[0]
        raise found from None


class Assembly(Lifecycle):
    """The base of ``Cluster`` that runs it: network, masters, nodes, API listener and client."""

    # Set by the constructor of ``Cluster``, from its arguments.
    config: ClusterConfig
    _by_image: "Mapping[str, Program | PythonImage]"
    _clock: Clock | None
    _disks: StoreDisks
    _engine: Engine | None
    _keeps_store: bool
    _kwok: Child | None
    _network: MemoryNetwork | None
    _ready_timeout_s: float
    _seed: int

    protocol: "Protocol | None" = None
    """The protocol that the store runs on; None for the default store."""
    monitor: "StoreMonitor | None" = None
    """The checker of a store that runs on a ``protocol``."""
    _order: "OrderSource" = "apply"
    _has_run = False

    # Set when the cluster starts.
    url: str
    actor: Actor
    client: Client
    store: Store
    faults: Faults
    health: Health
    keys: ClusterKeys
    system: ActorSystem
    app: ApiLoadBalancer
    dashboard: DashboardApp
    wiring: PodNetwork
    _files: Path
    _root: Supervisor
    _spawned: SpawnedActors
    _tasks: TaskGroup
    _lazy_leases: LazyLeases | None
    _programs: "ProgramWiring | None"

    async def _debug(self, what: str, asked: object) -> dict[str, Any] | AsyncIterator[bytes]:
        raise NotImplementedError

    @asynccontextmanager
    async def _live(self) -> AsyncIterator[Self]:
        # Heartbeats come in slots; in a rollout many nodes report at the same time.
        nodes = len(self.config.nodes)
        at_once = max(nodes // HEARTBEAT_SLOTS, min(nodes, _REPORTING_MAX))
        with (
            _raising_livelock(),
            self._loop.hosting(self),
            cluster_directory(self.config.data_dir) as self._files,
            ExitStack() as self._kubeconfigs,
            self._shutdown.kept_in(self.config.data_dir),
            serving(at_once),
            self._following_processes(),
        ):
            if self._keeps_store:
                config, protocol = self.config, self.protocol.name if self.protocol else ""
                check_store_layout(self.config.data_dir)
                record_master_count(config.data_dir, config.masters, str(config.quorum), protocol)
            record_nodes(self.config.data_dir, {node.name for node in self.config.nodes})
            listener, host, port = await listen(self.config.listen)
            async with listener or nullcontext(), self._serving(listener, host, port):
                with serving_embedder(
                    self.app, lambda: self._programs_wiring().client_host, self._tasks
                ) as url:
                    self.url = url or self.url
                    yield self
            if self.config.data_dir is None:
                # Nearly all of the temporary directory: on the loop, this could take seconds.
                for roots in list(self._files.glob("nodes/*/pods/*/containers")):
                    await run_in_thread_or_inline(partial(remove_tree, roots.parent))

    @asynccontextmanager
    async def _serving(self, listener: Any, host: str, port: int) -> AsyncIterator[None]:
        self.started_s = anyio.current_time()
        clock = self._clock or HostClock()
        network = self._network or MemoryNetwork(self._seed)
        self.url = f"https://{with_port(host, port)}" if listener is not None else ""
        api_at = (host, port) if listener is None else advertised_address(listener)
        async with open_pod_network(self.config, self._seed, api_at) as self.wiring:
            self.keys = self._keys((host, self.wiring.plan.api_address), clock)
            self.app = ApiLoadBalancer(ADMIN_GROUP, self.keys.admin_token, self._debug)
            self.dashboard = DashboardApp(self.app, self.keys.admin_token)
            async with (
                ActorSystem(network, clock, self._seed) as system,
                Supervisor(system, name="cluster", intensity=RESTARTS_MAX) as root,
                system.client("client/embedder") as embedder,
                anyio.create_task_group() as tasks,
            ):
                self.system, self._root, self._spawned = system, root, SpawnedActors(root)
                self.actor, self._tasks, self._programs = embedder, tasks, None
                system.ports[embedder.address].library = CheckedLibrary(system.library, self._loop)
                self.faults = Faults(root, network, self.app.faults)
                api = api_config(self.config, self.wiring, self.keys)
                lazy = self._lazy_leases = self._plan_lazy_leases()
                api = attrs.evolve(api, lazy_leases=lazy)
                if self._by_image:
                    api = attrs.evolve(api, coroutine_pods=self._programs_wiring())
                waves = self._start_machines(system, root, api)
                self.client = Client(
                    embedder, self._every("apiserver"), user=ADMIN_USER, groups=(ADMIN_GROUP,)
                )
                engine = self._engine(embedder) if self._engine else None
                self.store = engine or StoreClient(embedder, self._every("store"))
                self.health = Health(embedder, self.config.masters, self.app, engine)
                self.health.quorum = self.faults.quorum = self.config.quorum
                self.faults.connect(tasks, self.client, lambda: self.health.leader)
                self._administration = self._administer()
                self._lookout = InspectionHandler(
                    embedder, self.app, self.faults, self.health, engine
                )
                for each in filter(None, (listener, self.wiring.listener)):
                    tls = server_context(self.keys.server, self.keys.authority.certificate_pem)
                    tasks.start_soon(partial(serve, self.app, each, tls=tls))
                await wait_ready(
                    self.config,
                    self.client,
                    self.health,
                    self.faults,
                    self.app,
                    waves,
                    timeout_s=self._ready_timeout_s,
                    engine=self._engine is not None,
                    hint=self._why_no_restart(),
                )
                tasks.start_soon(self.health.run, lazy.is_active_for_masters if lazy else bool)
                self.wiring.start(tasks, root, self.client, self.faults)
                async with self._across_restarts():
                    yield
                    self.faults.stopping()
                tasks.cancel_scope.cancel()
                # Kill all at once: one by one, each would wait on a loop the rest keep busy.
                for spec in self.config.nodes:
                    root.kill(f"node/{spec.name}")

    def _administer(self) -> StoreAdministration:
        faults = self.faults
        self.health.is_removed = lambda master: faults.machines[f"master/{master}"].is_removed
        rebuild = partial(self._disks.rebuild, faults)
        return StoreAdministration(
            self.actor, self.config.masters, rebuild, lambda: faults.troubles
        )

    def _why_no_restart(self) -> str:
        protocol = self.protocol
        if protocol and not protocol.node.recovers and (self._has_run or self.config.data_dir):
            return f"{protocol.name} does not survive a stop of all its nodes"
        return ""

    def _stops_gracefully(self) -> bool:
        return self.config.data_dir is not None or self._engine is not None

    @asynccontextmanager
    async def _across_restarts(self) -> AsyncIterator[None]:
        """Outlast the previous run's statuses; stop containers gracefully if a next may follow."""
        machines, timings = self.faults.machines, self.config.timings
        is_durable = self._stops_gracefully()
        if is_durable or self._disks.is_restored or self._has_run:
            from kube_actors.cluster.restart import wait_for_current_status

            # The controllers may first have to wait for the previous leader's Lease to expire.
            patience_s = timings.lease_duration_s + timings.renew_deadline_s
            await wait_for_current_status(
                self.client,
                machines,
                patience_s,
                self.config.runs_controller,
                owns_store=self._engine is None,
            )
        self._has_run = True
        stopped = machines.values() if is_durable else ()
        grace_s, is_recorded = timings.shutdown_grace_s, self.config.data_dir is not None
        async with stopping_containers(self.system, stopped, grace_s, is_recorded=is_recorded):
            try:
                yield
            finally:
                self._shutdown.machines = frozenset(machines) - self.faults.powered_off
                if self._programs is not None:
                    self._programs.programs.storage.is_closing = True

    @cached_property
    def properties(self) -> "Properties":
        """The assertions and the history that the pods of a ``PythonImage`` have reported.

        For example: ``cluster.properties.check()``. They can be read after the cluster's end too.
        """
        from kube_actors.node.runtimes import Properties

        return Properties()

    def _following_processes(self) -> AbstractContextManager[None]:
        if not any(isinstance(image, PythonImage) for image in self.config.images.values()):
            return nullcontext()
        real = [spec.name for spec in self.config.nodes if spec.runtime != "simulated"]
        return self.properties.following([self._files / "nodes" / name for name in real])

    @property
    def store_violations(self) -> list[Violation]:
        """The harm that a broken ``protocol`` has done so far, such as lost objects.

        Raises:
            InvalidConfig: The cluster has no protocol, so nothing checks its store.
        """
        if self.protocol is None:
            raise InvalidConfig('only a store on a protocol is checked: pass protocol="raft"')
        return list(self.monitor.violations) if self.monitor else []

    def _plan_group(self) -> "ProtocolGroup | None":
        if self.protocol is None:
            return None
        from kube_actors.cluster.custom_consensus import StoreMonitor
        from kube_actors.store.member.pluggable import ProtocolGroup

        self.monitor = StoreMonitor(
            lambda: anyio.current_time() - self.started_s, self.faults.suspects
        )
        self.faults.disks.replaces_members = False
        return ProtocolGroup(self.protocol, self._order, self.monitor)

    def _plan_lazy_leases(self) -> LazyLeases | None:
        config = self.config
        leases = BUILTIN.find("leases")
        admission = any(each.matches("UPDATE", leases, "") for each in config.admission)
        # Each of these sees every renewal.
        if not config.timings.lazy_leases or config.audit or admission or self._engine:
            return None
        from kube_actors.cluster.calm import Calm

        return Calm(config, self.faults, self.actor).leases

    def _programs_wiring(self) -> "ProgramWiring":
        """Return the cluster's simulated network, which is created on first use."""
        if self._programs is None:
            from kube_actors.cluster.programs import ProgramWiring

            self._programs = ProgramWiring(
                self._by_image,
                self.config,
                self.wiring,
                system=self.system,
                embedder=self.actor,
                faults=self.faults,
                app=self.app,
                tasks=self._tasks,
                directory=self._files / "programs",
                properties=self.properties,
            )
        return self._programs

    def outside_host(self, address: str) -> "Host":
        """Return a simulated host beside the cluster, which faults know by ``address``.

        Unlike the host of ``cluster.http``, it is cut off from whatever a partition isolates.
        """
        return self._programs_wiring().outside_host(address)

    def client_host(self, address: str, namespace: str) -> "Host":
        """Return a simulated host that reaches pods and Services, with a namespace's DNS names."""
        return self._programs_wiring().add_client(address, namespace)

    def scripted_refusals(self) -> "list[Refusal]":
        """Return the ports of scripted containers to which a program has tried to connect."""
        return list(self._programs.refusals.found.values()) if self._programs else []

    def simulated_packets(self) -> Counter[tuple[str, str]]:
        """Return the packets that programs have sent so far, by source and destination address."""
        return self._programs.packets.copy() if self._programs else Counter()

    @cached_property
    def _shutdown(self) -> ShutdownRecord:
        return ShutdownRecord()

    @cached_property
    def _attaches(self) -> bool:
        return self.config.runs_controller("attachdetach")

    def _every(self, part: str) -> tuple[Address, ...]:
        return tuple(Address(f"{part}/{n}") for n in range(1, self.config.masters + 1))

    def _start_machines(
        self, system: ActorSystem, root: Supervisor, api: ApiServerConfig
    ) -> Iterator[None]:
        """Start the masters and the first wave of nodes; return the waves that are left."""
        group = self._plan_group()
        for number in range(1, self.config.masters + 1):
            self._start_master(system, root, number, api, group)
        nodes = enumerate(self.config.nodes, 1)
        waves = start_in_batches([partial(self._start_node, system, root, *each) for each in nodes])
        next(waves, None)
        if self._kwok:
            root.start(self._kwok)
        return waves

    def _keys(self, hosts: tuple[str, ...], clock: Clock) -> ClusterKeys:
        entropy: Callable[[int], bytes] = (
            os.urandom if self.config.seed is None else Random(f"{self._seed}/keys").randbytes
        )
        now_s = clock.certificate_time()
        return keys_for(self.config.data_dir, hosts, now_s=now_s, entropy=entropy)

    def _start_master(
        self,
        system: ActorSystem,
        root: Supervisor,
        number: int,
        api: ApiServerConfig,
        group: "ProtocolGroup | None",
    ) -> None:
        plan = MasterPlan(
            number=number,
            masters=self.config.masters,
            timings=self.config.timings,
            disk=lambda: self.faults.disks.wrap(number, self._disks.open(number)),
            api=api,
            authority=self.keys.authority,
            engine=self._engine,
            quota_bytes=self.config.quota_bytes,
            scheduler=self.config.scheduler,
            controllers=self.config.controllers,
            raft=self.config.raft,
            schedules=self.config.schedules,
            group=group,
            livelocked=lambda error: self._tasks.start_soon(_fail, error),
        )
        machine = self.faults.machines[plan.name] = Machine(plan.name)

        async def run(actor: Actor) -> None:
            await run_master(system, plan, machine, self.app)

        root.start(Child(plan.name, run))

    def _start_node(
        self, system: ActorSystem, root: Supervisor, number: int, spec: NodeSpec
    ) -> None:
        node = plan_node(spec, number, self.wiring, self._every("apiserver"), self.config.timings)
        node = attrs.evolve(
            node,
            lazy_leases=self._lazy_leases,
            check_references=self.config.check_references,
            awaits_attachments=self._attaches,
            image_policy=self.config.image_policy,
        )
        if self._by_image and not node.real:
            node = attrs.evolve(node, programs=self._programs_wiring())
        machine = Machine(node.name, labels=spec.labels, uses_cri=spec.runtime == "cri")
        machine.is_simulated = not node.real
        machine.was_shut_down = node.name in self._shutdown.machines
        machine.has_own_network = node.network is not None
        self.faults.machines[node.name] = machine
        run = partial(run_node, system, node, machine, self._files, self.config.images)
        root.start(Child(node.name, run, passivates=node.programs is None))
