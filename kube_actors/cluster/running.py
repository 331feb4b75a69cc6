"""``RunningCluster``: the parts of a cluster that runs, all of which exist from the start."""

import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import (
    ExitStack,
)
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import anyio
from anyio.abc import TaskGroup

from kube_actors._base.frozen import frozen
from kube_actors.actor import (
    Actor,
    ActorSystem,
    Address,
    MemoryNetwork,
    Supervisor,
)
from kube_actors.client import USER_AGENT, Client
from kube_actors.client.admin_api import REQUESTS, ChaosVerb, ClusterStatus, FaultChange, Nothing
from kube_actors.cluster.addresses import PodNetwork, dns_endpoint
from kube_actors.cluster.dashboard import DashboardApp, InspectionHandler
from kube_actors.cluster.faults import Faults, cached, change_faults, run_verb
from kube_actors.cluster.health.health import Health
from kube_actors.cluster.keys import (
    ADMIN_GROUP,
    ADMIN_USER,
    ClusterKeys,
)
from kube_actors.cluster.load_balancer import NO_RESETS, ApiLoadBalancer
from kube_actors.cluster.mirror import Mirror
from kube_actors.cluster.plan import ClusterPlan
from kube_actors.cluster.readiness import (
    master_states,
    node_state,
    node_states,
)
from kube_actors.cluster.shutdown import ShutdownRecord
from kube_actors.cluster.spawning import (
    SpawnedActors,
)
from kube_actors.cluster.store_administration import StoreAdministration
from kube_actors.store import MajorityClient, Store, StoreClient, backup

if TYPE_CHECKING:
    from kube_actors.cluster.custom_consensus import StoreMonitor
    from kube_actors.cluster.programs import ProgramWiring
    from kube_actors.node.runtimes import Properties


class Memory:
    """The state of a ``Cluster`` that outlasts each of its runs."""

    def __init__(self) -> None:
        self.has_run = False
        self.shutdown = ShutdownRecord()
        self.monitor: StoreMonitor | None = None
        """The monitor of the last run, if the store is on a protocol and in our own memory."""

    @cached_property
    def properties(self) -> "Properties":
        """The assertions and the history that Python pods have reported."""
        from kube_actors.node.runtimes import Properties

        return Properties()


@frozen(kw_only=True, eq=False)
class Resources:
    """The things that a run has opened, and will close, before it can have components.

    Attributes:
        files: The cluster's directory.
        exits: Closed when the cluster ends.
        embedder: The actor through which the user's calls go.
    """

    files: Path
    exits: ExitStack
    url: str
    started_s: float
    wiring: PodNetwork
    keys: ClusterKeys
    network: MemoryNetwork
    system: ActorSystem
    root: Supervisor
    embedder: Actor
    tasks: TaskGroup


class RunningCluster:
    """One run of a cluster. ``run_cluster`` makes it, and then starts its masters and nodes."""

    def __init__(self, plan: ClusterPlan, memory: Memory, resources: Resources) -> None:
        self.plan, self.memory, self.resources = plan, memory, resources
        self.config = config = plan.config
        self.url, self.keys, self.wiring = resources.url, resources.keys, resources.wiring
        self.system, self.started_s = resources.system, resources.started_s
        self.actor = actor = resources.embedder
        self.app = ApiLoadBalancer(ADMIN_GROUP, self.keys.admin_token, self.debug)
        self.dashboard = DashboardApp(self.app, self.keys.admin_token)
        self.spawned = SpawnedActors(resources.root)
        self.faults = faults = Faults(resources.root, resources.network, self.app.faults)
        self.client = self._administrator(config.addresses("apiserver")).logging_warnings()
        self.client.transport.acting_user_agent = USER_AGENT
        engine = plan.engine(actor) if plan.engine else None
        self.store: Store = engine or StoreClient(actor, config.addresses("store"))
        self.health = Health(actor, config.masters, self.app, engine)
        self.health.quorum = faults.quorum = config.quorum
        self.health.is_removed = lambda master: faults.machines[f"master/{master}"].is_removed
        self.monitor = self._monitor() if plan.protocol else None
        self.programs: ProgramWiring | None = None
        """The simulated network, once ``program_wiring`` has been asked for it."""
        self.keep_or_reset: Callable[[str], Awaitable[None]] | None = None
        """Serves the commands ``keep`` and ``reset``. Only ``run`` and ``up`` set it."""
        self._administration = StoreAdministration(
            actor, config.masters, partial(plan.disks.rebuild, faults), lambda: faults.troubles
        )
        self._lookout = InspectionHandler(actor, self.app, faults, self.health, engine)

    def _administrator(self, apiservers: Sequence[Address]) -> Client:
        return Client(self.actor, apiservers, user=ADMIN_USER, groups=(ADMIN_GROUP,))

    def _monitor(self) -> "StoreMonitor":
        from kube_actors.cluster.custom_consensus import StoreMonitor

        self.faults.disks.replaces_members = False
        plan, memory = self.plan, self.memory
        # The disks of a factory may be new ones in each run.
        in_files = plan.keeps_store and self.config.data_dir is not None
        members = range(1, self.config.masters + 1) if in_files else ()
        directories = {member: plan.disks.directory(member) for member in members}
        monitor = StoreMonitor(self.elapsed_s, self.faults.suspects, directories, memory.monitor)
        memory.monitor = monitor if plan.keeps_store and not in_files else None
        return monitor

    def elapsed_s(self) -> float:
        """Return the time since the start."""
        return anyio.current_time() - self.started_s

    def program_wiring(self) -> "ProgramWiring":
        """Return the cluster's simulated network, which is created on first use."""
        if self.programs is None:
            from kube_actors.cluster.programs import ProgramWiring

            self.programs = ProgramWiring(
                self.plan.programs,
                self.config,
                self.wiring,
                system=self.system,
                embedder=self.actor,
                faults=self.faults,
                app=self.app,
                tasks=self.resources.tasks,
                directory=self.resources.files / "programs",
                properties=self.memory.properties,
            )
        return self.programs

    def mirror(self) -> Mirror:
        """Create a ``Mirror`` that follows every member of the store."""
        if not isinstance(self.store, StoreClient):
            return Mirror(self.store, [self.store])
        members = self.config.addresses("store")
        return Mirror(self.store, [StoreClient(self.actor, [each]) for each in members])

    async def snapshot(self) -> bytes:
        """Return a snapshot of the whole store; see ``Cluster.snapshot``."""
        async with MajorityClient(self.actor, self.config.addresses("store")).snapshot() as parts:
            data = b"".join([bytes(part.data) async for part in parts])
        if backup.may_be_behind(data):
            logging.getLogger(__name__).warning("the snapshot may be behind: no majority answers")
        return data

    async def status(self) -> dict[str, Any]:
        """Describe masters, store and nodes as plain JSON data; works without a quorum."""
        await self.health.refresh()
        masters = master_states(self.faults, self.health.serving)
        # The best master's own list: one that is cut off would report the past.
        best = [Address(f"apiserver/{number}") for number in self.app.masters()[:1]]
        client = self._administrator(best or self.config.addresses("apiserver"))
        nodes = await node_states(client, self.faults, self.faults.is_up)
        return ClusterStatus(
            self.health.describe(),
            masters,
            nodes,
            dns_endpoint(self.wiring.dns),
            self.faults.partitions,
            self.faults.describe(),
        ).plain()

    def html(self) -> str:
        """Describe the cluster in a notebook, from the last health check."""
        from kube_actors.cluster.notebook import status_html

        nodes = {
            entry.name: node_state(entry.decode(), self.faults.is_up)
            for entry in cached(self.faults.machines, "nodes")
        }
        masters = master_states(self.faults, self.health.serving)
        faults = {str(handle.id): str(handle) for handle in self.faults.active}
        status = ClusterStatus(self.health.describe(), masters, nodes, faults=faults)
        return status_html(self.url, status)

    async def rebuild_store(self, master: int) -> int:
        """Replicate a master's store data again; see ``Cluster.rebuild_store``."""
        if protocol := self.plan.protocol:
            raise ValueError(
                f"a store on {protocol.name} cannot replace a member; to restart one with an "
                "empty disk, inject the fault disk-loss"
            )
        if master not in range(1, self.config.masters + 1):
            raise ValueError(f"there is no master {master!r}: use 1 to {self.config.masters}")
        is_damaged = bool(self.faults.machines[f"master/{master}"].trouble)
        return await self._administration.rebuild(master, is_damaged=is_damaged)

    async def debug(self, what: str, body: object) -> dict[str, Any] | AsyncIterator[bytes]:
        """Handle a debug API request: ``status``, fault injection or store administration."""
        if what.startswith("store/"):
            if self.plan.engine is not None:
                raise ValueError("the store is an external engine: use its own tools (etcdctl)")
            return await self._administration.answer(what.removeprefix("store/"), body)
        if what == "status":
            REQUESTS.read(Nothing, body)
            return await self.status()
        if what in InspectionHandler.QUESTIONS:
            return await self._lookout.answer(what, body)
        if what in ("keep", "reset"):
            REQUESTS.read(Nothing, body)
            if self.keep_or_reset is None:
                raise ValueError(NO_RESETS)
            await self.keep_or_reset(what)
            return {}
        if what == "chaos/faults":
            return change_faults(self.faults, REQUESTS.read(FaultChange, body))
        if what == "chaos":
            return run_verb(self.faults, REQUESTS.read(ChaosVerb, body))
        raise ValueError(f"unknown path {what!r}: use status or chaos")
