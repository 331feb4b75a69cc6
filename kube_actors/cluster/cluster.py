"""A whole Kubernetes cluster as an async context manager, on asyncio or trio.

``async with Cluster() as cluster:`` starts masters and nodes inside the caller's event loop.
Leaving the block, or cancelling it at any moment, ends every actor, process and socket. Nothing is
global: several clusters live in one process.
"""

import os
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, nullcontext
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

import anyio

from kube_actors.actor import Actor, ActorSystem, Address, Child, Clock, MemoryNetwork, Supervisor
from kube_actors.actor.loop import HostClock, serving
from kube_actors.api import with_port
from kube_actors.apiserver import ApiServerConfig
from kube_actors.apiserver.audit import AuditConfig
from kube_actors.apiserver.http import serve
from kube_actors.apiserver.oidc import TokenIssuer
from kube_actors.apiserver.who import kubeconfig, server_context
from kube_actors.client import Client, wait_for
from kube_actors.cluster.addresses import Wiring, dns_place, wired
from kube_actors.cluster.answers import ChaosDone, plain
from kube_actors.cluster.checks import Checks
from kube_actors.cluster.config import (
    QUOTA_BYTES,
    ClusterConfig,
    InvalidConfig,
    NodeSpec,
    Timings,
    node_specs,
    taken,
)
from kube_actors.cluster.directory import cluster_directory, keep_masters
from kube_actors.cluster.disks import StoreDisks
from kube_actors.cluster.faults import Faults, Machine
from kube_actors.cluster.front_door import FrontDoor, listen, reached_at
from kube_actors.cluster.health import Health
from kube_actors.cluster.host_loop import CheckedLibrary
from kube_actors.cluster.keys import (
    ADMIN_GROUP,
    ADMIN_USER,
    ClusterKeys,
    keys_for,
    write_kubeconfig,
)
from kube_actors.cluster.life import Life
from kube_actors.cluster.looking import Lookout, Page
from kube_actors.cluster.master import Engine, MasterPlan, api_config, run_master
from kube_actors.cluster.node import plan_node, run_node, stage_player
from kube_actors.cluster.readiness import in_waves, master_states, node_states, wait_ready
from kube_actors.cluster.simulated import DEFAULT_LISTEN, DEFAULT_RUNTIME, resolve_defaults
from kube_actors.cluster.store_administration import StoreAdministration
from kube_actors.cluster.talking import Talking
from kube_actors.debug import REQUESTS, ChaosVerb, ClusterStatus, Nothing
from kube_actors.dns import Resolve
from kube_actors.node import HEARTBEAT_SLOTS
from kube_actors.node.images import Image
from kube_actors.scheduler import SchedulerConfiguration
from kube_actors.store import Disk, Store, StoreClient, disks_from_snapshot

_REPORTING_MAX = 64
RESTARTS_MAX = 1000
"""Machines fail alone: one that cannot live is tried for ever, and never ends the others."""


class Cluster(Life, Talking, Checks):
    """Masters, nodes and everything between them: ``async with`` it, or ``start`` and ``stop`` it.

    ``masters`` is 1, 3 or 5. ``nodes`` is a count or ``NodeSpec``s; ``runtime`` ("process": real
    processes; "simulated"; "oci" or "cri": images) and ``isolation`` go for a count. ``data_dir``
    keeps the store on disk there; without it everything is in memory. ``listen`` ("127.0.0.1:0" by
    default, None for no socket) is the HTTPS address. ``images`` maps image names to commands for
    the process runtime. ``seed``, ``network`` and ``clock`` decide randomness, links and wall time;
    by default the seed is drawn and the clock is the machine's.

    Raises InvalidConfig on construction, NotReady when the block is entered and ``ready_timeout_s``
    seconds do not suffice.

    ``engine`` makes an actor's client of another store than the embedded Raft group; ``disk`` gives
    a member's disk by its number, e.g. one that fails on purpose. ``snapshot`` is what another
    cluster's ``snapshot()`` gave: this one begins with its objects, in memory; CorruptLog when it
    is damaged. Over ``quota_bytes`` the store takes nothing more (0: no limit). ``audit`` says what
    of the API is audited, and where to; ``token_issuers`` are whose users may log in; ``scheduler``
    is what ``read_scheduler`` makes of a KubeSchedulerConfiguration. ``dns`` False leaves the
    cluster's names unanswered. ``pod_network`` is "loopback", or "namespaces" of its own;
    there, and for simulated nodes, ``ip_family`` may be "ipv6" or "dual". ``admission_plugins``
    enables what kube-apiserver leaves off: "PodNodeSelector". ``stages`` is a manifest of KWOK's
    Stages, as ``client.apply`` takes one.
    """

    # There from the moment the cluster begins.
    url: str
    actor: Actor
    client: Client
    store: Store
    faults: Faults
    health: Health
    keys: ClusterKeys
    system: ActorSystem
    app: FrontDoor
    page: Page
    wiring: Wiring
    _files: Path

    def __init__(
        self,
        masters: int = 3,
        nodes: int | Sequence[NodeSpec] = 3,
        *,
        runtime: str = DEFAULT_RUNTIME,
        isolation: str = "auto",
        data_dir: str | Path | None = None,
        listen: str | None = DEFAULT_LISTEN,
        timings: Timings | None = None,
        images: Mapping[str, Sequence[str] | Image] | None = None,
        seed: int | None = None,
        network: MemoryNetwork | None = None,
        clock: Clock | None = None,
        engine: Engine | None = None,
        disk: Callable[[int], Disk] | None = None,
        snapshot: bytes | None = None,
        ready_timeout_s: float = 30.0,
        quota_bytes: int = QUOTA_BYTES,
        audit: AuditConfig | None = None,
        token_issuers: Sequence[TokenIssuer] = (),
        admission_plugins: Sequence[str] = (),
        scheduler: SchedulerConfiguration | None = None,
        dns: bool = True,
        pod_network: str = "loopback",
        ip_family: str = "ipv4",
        stages: Any = None,
    ) -> None:
        runtime, listen, seed, clock = resolve_defaults(nodes, runtime, listen, seed, clock)
        self.config = ClusterConfig(
            masters=masters,
            nodes=node_specs(nodes, runtime, isolation),
            data_dir=data_dir,
            listen=listen,
            timings=Timings() if timings is None else timings,
            seed=seed,
            images=images or {},
            quota_bytes=quota_bytes,
            audit=audit,
            token_issuers=token_issuers,
            admission_plugins=admission_plugins,
            scheduler=SchedulerConfiguration() if scheduler is None else scheduler,
            dns=dns,
            pod_network=pod_network,
            ip_family=ip_family,
        )
        waits = isinstance(ready_timeout_s, int | float)
        taken(waits, "ready_timeout_s", "a number of seconds", ready_timeout_s)
        taken(isinstance(snapshot, bytes | None), "snapshot", "what snapshot() gave", snapshot)
        taken(engine is None or callable(engine), "engine", "a function of an actor", engine)
        taken(disk is None or callable(disk), "disk", "a function of a member's number", disk)
        self._ready_timeout_s = ready_timeout_s
        self._seed = seed if seed is not None else int.from_bytes(os.urandom(8))
        self._network = network
        self._clock = clock
        if snapshot is not None and (data_dir is not None or disk is not None or engine):
            raise InvalidConfig("a snapshot is restored into memory: leave data_dir, disk, engine")
        restored: dict[int, Disk] = {}
        if snapshot is not None:
            # Two clusters from one snapshot are two groups; one seed makes the same twice.
            restored.update(disks_from_snapshot(snapshot, masters, token=str(self._seed)))
        self._keeps_store = engine is None and disk is None
        self._disks = StoreDisks(self.config.data_dir, disk, restored)
        self._engine = engine
        self._kwok = stages and stage_player(stages, self._every("apiserver"), self.config.timings)

    # What an embedder asks.

    async def wait_for(
        self,
        target: str,
        condition: str | Sequence[str] = "",
        *,
        timeout_s: float = 30.0,
        namespace: str = "default",
    ) -> dict[str, Any] | None:
        """Wait until ``deployment/web`` is ``Available``.

        ``condition`` is a condition's type, ``Type=Status``, "create", "delete" or
        ``jsonpath={.path}=value``. Returns the object as it was then, None when it is gone; raises
        TimeoutError with what was seen last.
        """
        return await wait_for(
            self.client, target, condition, timeout_s=timeout_s, namespace=namespace
        )

    @property
    def kubeconfig(self) -> dict[str, Any]:
        """The administrator's kubeconfig for ``url``, as a dict."""
        return kubeconfig(self.url, self.keys.authority.certificate_pem, client=self.keys.admin)

    @property
    def troubles(self) -> list[str]:
        """Say which store members cannot use their disks, and why."""
        return self.faults.troubles

    def write_kubeconfig(self, path: str | Path) -> Path:
        """Write the kubeconfig where any Kubernetes client can read it; only its owner may."""
        return write_kubeconfig(Path(path), self.kubeconfig)

    async def snapshot(self) -> bytes:
        """Give the store's whole content as a file, for ``Cluster(snapshot=…)``.

        Raises ActorError when no member of the store answers, CorruptLog when one is damaged.
        """
        async with StoreClient(self.actor, self._every("store")).snapshot() as parts:
            return b"".join([bytes(part.data) async for part in parts])

    async def resolve(self, name: str, kind: str = "A") -> tuple[str, ...]:
        """Ask cluster DNS for a whole name, where all is simulated too; () for no record.

        Records are as a zone file has them. Raises ActorError when the actor ``dns`` is away.
        """
        return await self.wiring.resolve(self.actor, Resolve(name, kind))

    async def status(self) -> dict[str, Any]:
        """Describe masters, store and nodes as plain JSON data; works without a quorum."""
        await self.health.refresh()
        masters = master_states(self.faults, self.health.serving)
        nodes = await node_states(self.client, self.faults.is_up)
        return ClusterStatus(
            self.health.describe(),
            masters,
            nodes,
            dns_place(self.wiring.dns),
            self.faults.partitions,
        ).plain()

    # How it is built.

    @asynccontextmanager
    async def _live(self) -> AsyncIterator["Cluster"]:
        # Heartbeats come in slots; in a rollout many nodes report at the same time.
        nodes = len(self.config.nodes)
        at_once = max(nodes // HEARTBEAT_SLOTS, min(nodes, _REPORTING_MAX))
        with (
            self._loop.hosting(self),
            cluster_directory(self.config.data_dir) as self._files,
            serving(at_once),
        ):
            if self._keeps_store:
                keep_masters(self.config.data_dir, self.config.masters)
            listener, host, port = await listen(self.config.listen)
            async with listener or nullcontext(), self._serving(listener, host, port):
                yield self

    @asynccontextmanager
    async def _serving(self, listener: Any, host: str, port: int) -> AsyncIterator[None]:
        self.started_s = anyio.current_time()
        clock = self._clock or HostClock()
        network = self._network or MemoryNetwork(self._seed)
        self.url = f"https://{with_port(host, port)}" if listener is not None else ""
        api_at = (host, port) if listener is None else reached_at(listener)
        async with wired(self.config, self._seed, api_at) as self.wiring:
            self.keys = self._keys((host, self.wiring.plan.api_address), clock)
            self.app = FrontDoor(ADMIN_GROUP, self.keys.admin_token, self._debug)
            self.page = Page(self.app, self.keys.admin_token)
            async with (
                ActorSystem(network, clock, self._seed) as system,
                Supervisor(system, name="cluster", intensity=RESTARTS_MAX) as root,
                system.client("client/embedder") as embedder,
                anyio.create_task_group() as tasks,
            ):
                self.system = system
                self.actor = embedder
                system.ports[embedder.address].library = CheckedLibrary(system.library, self._loop)
                self.faults = Faults(root, network, self.app.faults)
                api = api_config(self.config, self.wiring, self.keys)
                waves = self._start_machines(system, root, api)
                self.client = Client(
                    embedder, self._every("apiserver"), user=ADMIN_USER, groups=(ADMIN_GROUP,)
                )
                engine = self._engine(embedder) if self._engine else None
                self.store = engine or StoreClient(embedder, self._every("store"))
                self.health = Health(embedder, self.config.masters, self.app, engine)
                self.faults.connect(tasks, self.client, lambda: self.health.leader)
                self._lookout = Lookout(embedder, self.app, engine)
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
                )
                tasks.start_soon(self.health.run)
                self.wiring.start(tasks, root, self.client, self.faults)
                yield
                tasks.cancel_scope.cancel()
                # Together: one by one, each would wait for turns of a loop that the rest keep busy.
                for spec in self.config.nodes:
                    root.kill(f"node/{spec.name}")

    def _every(self, part: str) -> tuple[Address, ...]:
        return tuple(Address(f"{part}/{n}") for n in range(1, self.config.masters + 1))

    def _start_machines(
        self, system: ActorSystem, root: Supervisor, api: ApiServerConfig
    ) -> Iterator[None]:
        """Start the masters and the first wave of nodes; return the waves that are left."""
        for number in range(1, self.config.masters + 1):
            self._start_master(system, root, number, api)
        nodes = enumerate(self.config.nodes, 1)
        waves = in_waves([partial(self._start_node, system, root, *each) for each in nodes])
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
        self, system: ActorSystem, root: Supervisor, number: int, api: ApiServerConfig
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
        )
        machine = self.faults.machines[plan.name] = Machine(plan.name)

        async def run(actor: Actor) -> None:
            await run_master(system, plan, machine, self.app)

        root.start(Child(plan.name, run))

    def _start_node(
        self, system: ActorSystem, root: Supervisor, number: int, spec: NodeSpec
    ) -> None:
        node = plan_node(spec, number, self.wiring, self._every("apiserver"), self.config.timings)
        machine = self.faults.machines[node.name] = Machine(node.name, labels=spec.labels)
        run = partial(run_node, system, node, machine, self._files, self.config.images)
        root.start(Child(node.name, run, rests=True))

    async def rebuild_store(self, master: int) -> int:
        """Throw away what a master's store has and get it from the others; return its old number.

        For a member whose log is damaged. The others must have a majority without it.
        """
        if master not in range(1, self.config.masters + 1):
            raise ValueError(f"there is no master {master!r}: say 1 to {self.config.masters}")
        return await self._disks.rebuild(self.faults, master)

    async def _debug(self, what: str, asked: object) -> dict[str, Any] | AsyncIterator[bytes]:
        """Answer the command line: ``status``, the chaos verbs, and what concerns the store."""
        if what.startswith("store/"):
            if self._engine is not None:
                raise ValueError("the store is an engine of its own: use its own tools (etcdctl)")
            administration = StoreAdministration(
                self.actor, self.config.masters, self.rebuild_store
            )
            return await administration.answer(what.removeprefix("store/"), asked)
        if what == "status":
            REQUESTS.read(Nothing, asked)
            return await self.status()
        if what in Lookout.QUESTIONS:
            return await self._lookout.answer(what, asked)
        if what == "chaos":
            said = REQUESTS.read(ChaosVerb, asked)
            return self.chaos(said.verb, said.targets)
        raise ValueError(f"unknown path {what!r}: use status or chaos")

    def chaos(self, verb: str, targets: str | Sequence[str] = ()) -> dict[str, Any]:
        """Carry out one verb on a target or several; ``leader`` is the leading store member.

        A target may be several names with commas between them: for ``partition``, one group.

        Raises ValueError on an unknown verb or missing targets, UnknownTarget on an unknown name.
        """
        targets = [targets] if isinstance(targets, str) else targets
        if not isinstance(targets, Sequence) or not all(isinstance(t, str) for t in targets):
            raise ValueError(f"a target is a text such as 'store/1' or 'leader', not {targets!r}")
        groups = [
            [self._leader() if name == "leader" else name for name in target.split(",")]
            for target in targets
        ]
        self.faults.carry_out(verb, groups)
        return plain(ChaosDone(verb, tuple(",".join(group) for group in groups)))

    def _leader(self) -> str:
        leader = self.health.leader
        if not leader:
            raise ValueError("the store has no leader now")
        return f"store/{leader}"
