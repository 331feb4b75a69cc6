"""A whole Kubernetes cluster as an async context manager, on asyncio or trio.

``async with Cluster() as cluster:`` starts masters and nodes inside the caller's event loop.
Leaving the block, or cancelling it at any moment, ends every actor, process and socket. Nothing is
global: several clusters live in one process.
"""

from collections import Counter
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self, TypedDict, Unpack

from kube_actors._base.blocks import block
from kube_actors._base.invariants import Violation
from kube_actors.actor import (
    Actor,
    ActorSystem,
    Clock,
    MemoryNetwork,
    Restart,
)
from kube_actors.api import DEFAULT_RELEASE, Kind
from kube_actors.apiserver import EVENT_TTL_S, AdmissionFunction
from kube_actors.apiserver.audit import AuditConfig
from kube_actors.apiserver.auth import kubeconfig
from kube_actors.apiserver.oidc import TokenIssuer
from kube_actors.client import Client, read_wait
from kube_actors.cluster.addresses import PodNetwork
from kube_actors.cluster.assembly import run_cluster
from kube_actors.cluster.checks import Condition, always, eventually
from kube_actors.cluster.client_methods import ClientMethods
from kube_actors.cluster.config.cluster import (
    QUOTA_BYTES,
    ClusterConfig,
    IpFamily,
    PodNetworkName,
    PreferPrivate,
    pod_network_settings,
    scheduler_with,
)
from kube_actors.cluster.config.images import split_images
from kube_actors.cluster.config.nodes import Isolation, NodeSpec, RuntimeName, node_specs
from kube_actors.cluster.config.timings import Timings
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.config_file import cluster_arguments
from kube_actors.cluster.dashboard import DashboardApp
from kube_actors.cluster.faults import Faults
from kube_actors.cluster.health.health import Health
from kube_actors.cluster.keys import ClusterKeys
from kube_actors.cluster.kubeconfig.file import in_kubeconfig, write_kubeconfig
from kube_actors.cluster.lifecycle import Lifecycle, OfRun
from kube_actors.cluster.load_balancer import ApiLoadBalancer
from kube_actors.cluster.master import Engine
from kube_actors.cluster.mirror import Mirror
from kube_actors.cluster.plan import StoreChoice, plan_cluster
from kube_actors.cluster.running import Memory, RunningCluster
from kube_actors.cluster.simulated import (
    DEFAULT_LISTEN,
    DEFAULT_RUNTIME,
    check_node_defaults,
    resolve_defaults,
)
from kube_actors.cluster.spawning import ActorFunction, RestartPolicy, SpawnedActor, user_actor
from kube_actors.controllers import CustomController
from kube_actors.node.images import Image, ImagePolicy
from kube_actors.proxy.dns import Resolve
from kube_actors.raft import RaftOptions
from kube_actors.scheduler import SchedulerConfiguration, SchedulerPlugin
from kube_actors.serialization import Duration, checked, checked_as, seconds_of
from kube_actors.store import Disk, Store

if TYPE_CHECKING:
    from kube_actors.cluster.custom_consensus import StoreMonitor
    from kube_actors.cluster.programs import Refusal
    from kube_actors.cluster.tracing import MessageStream
    from kube_actors.consensus import Node, Protocol
    from kube_actors.node.runtimes import Properties
    from kube_actors.node.runtimes.programs import HttpClient, Program
    from kube_actors.simulation.network import Host


class ClusterOptions(TypedDict, total=False):
    """The keyword-only arguments of ``Cluster``, for functions that pass them on."""

    runtime: RuntimeName
    isolation: Isolation
    data_dir: str | Path | None
    listen: str | None
    timings: Timings | None
    images: "Mapping[str, Sequence[str] | Image | Program] | None"
    seed: int | None
    network: MemoryNetwork | None
    clock: Clock | None
    engine: Engine | None
    disk: Callable[[int], Disk] | None
    snapshot: bytes | None
    ready_timeout_s: float
    quota_bytes: int
    audit: AuditConfig | None
    token_issuers: Sequence[TokenIssuer]
    admission_plugins: Sequence[str]
    scheduler: SchedulerConfiguration | bool | None
    dns: bool
    pod_network: PodNetworkName | PreferPrivate
    ip_family: IpFamily
    stages: Any
    controllers: Sequence[CustomController | str]
    scheduler_plugins: Sequence[SchedulerPlugin]
    admission: Sequence[AdmissionFunction]
    raft: RaftOptions | Mapping[str, Any] | None
    event_ttl_s: float
    allow_host_ports: Sequence[int]
    protocol: "type[Node] | Protocol | str | None"
    local_images: bool | ImagePolicy | None
    extra_mounts: Sequence[str]
    kubernetes_version: str


class ClusterArguments(ClusterOptions, total=False):
    """All arguments of ``Cluster``."""

    masters: int
    nodes: int | Sequence[NodeSpec]


@checked_as(InvalidConfig)
class Cluster(Lifecycle[RunningCluster], ClientMethods):
    """A Kubernetes cluster in the caller's event loop.

    Use it with ``async with``, or call ``start`` and ``stop``. It has every method of
    ``Client``, such as ``apply`` and ``wait_for``, and calls it on ``client``.

    Args:
        masters: Number of control-plane nodes: 1, 3 or 5.
        nodes: Number of worker nodes, or one ``NodeSpec`` per node.
        runtime: Container runtime if ``nodes`` is a number: "process" (real processes),
            "simulated", or "oci" or "cri" (container images).
        isolation: Whether real pods need their own namespaces, if ``nodes`` is a number:
            "required", "auto" or "none"; see ``NodeSpec``.
        data_dir: Directory that persists the store. By default it is kept in memory.
        listen: HTTPS address of the API as HOST:PORT, or None for no socket.
        timings: Timeouts and intervals; Kubernetes' defaults if omitted.
        images: Maps image names to commands, for the process runtime, or to async functions and
            ASGI apps, which simulated nodes run as coroutines. Both run a ``PythonImage``.
        seed: Seed for all randomness; random by default.
        network: The in-memory network between the actors.
        clock: Source of wall time; the host's clock by default.
        engine: To use an external store: a function that returns its client for a given actor.
        disk: Returns a store member's disk given its number, e.g. to inject disk faults.
        snapshot: The result of another cluster's ``snapshot()``, to restore into memory.
        ready_timeout_s: How long startup may take.
        quota_bytes: Store size above which writes are rejected; 0 means no limit.
        audit: Which API requests are audited, and where the audit events go.
        token_issuers: OIDC issuers whose users may authenticate.
        admission_plugins: Plugins to enable that are off by default: "PodNodeSelector" and
            "OwnerReferencesPermissionEnforcement".
        scheduler: A KubeSchedulerConfiguration, as parsed by ``read_scheduler``, or False for no
            scheduler.
        dns: Whether to serve cluster DNS.
        pod_network: "loopback" (the default), "namespaces" for separate network namespaces, or
            "auto" for namespaces where the machine and the nodes allow them. "private" is
            namespaces with RFC 1918 addresses, and "reserved" with addresses in 240.0.0.0/8, which
            "namespaces" and "auto" give to a new cluster too.
        ip_family: "ipv4", "ipv6" or "dual". The last two need ``pod_network="namespaces"`` or
            simulated nodes.
        stages: A manifest of KWOK Stages, in any form that ``client.apply`` accepts.
        controllers: Your own ``CustomController``s, which run in the controller manager. One with
            a built-in controller's name replaces it. Strings choose among the built-in ones:
            "-NAME" switches one off, "-*" all, and "NAME" runs only those that are named.
        scheduler_plugins: Your own ``SchedulerPlugin``s, enabled in every scheduler profile.
        admission: Your own ``Mutating`` and ``Validating`` admission functions.
        raft: The store's ``RaftOptions``, or a dict of them: timeouts, pre-vote, check-quorum and
            the quorum system.
        event_ttl_s: How long an Event is kept after its last write; 0 keeps Events forever.
        allow_host_ports: TCP ports of 127.0.0.1 that real pods reach at host.kube-actors.internal.
        protocol: The consensus protocol under the store: a lab ``Node`` subclass, a built-in name,
            ``file.py:Class`` or the result of ``load_protocol``. See ``store_violations``.
        local_images: Real images come from this machine's Docker or Podman, and are pulled with
            your Docker login; by default unless ``listen`` lets other machines reach the cluster.
        extra_mounts: Paths of the machine that ``hostPath`` volumes reach on every node with real
            pods, each as "PATH[:NODE_PATH][:ro]". Any other host path is the node's own.
        kubernetes_version: The version whose kinds and feature gates the cluster has: "1.34" to
            "1.37", with or without a patch number.

    Raises:
        InvalidConfig: An argument is invalid, or the machine cannot run or isolate real pods.
        CorruptLog: ``snapshot`` is damaged.
        NotReady: On startup, if the cluster is not ready within ``ready_timeout_s``.
    """

    url = OfRun[str]("The API's URL; empty if there is no socket.")
    client = OfRun[Client]("The administrator's ``Client``.")
    faults = OfRun[Faults]("The fault injector.")
    app = OfRun[ApiLoadBalancer]("The API as an ASGI application.")
    dashboard = OfRun[DashboardApp]("The dashboard as an ASGI application.")
    actor = OfRun[Actor]("The actor through which your calls go.")
    system = OfRun[ActorSystem]("The actor system.")
    store = OfRun[Store]("A client of the store.")
    health = OfRun[Health]("The last health check of the masters and the store.")
    keys = OfRun[ClusterKeys]("The certificate authority, and the administrator's credentials.")
    wiring = OfRun[PodNetwork]("The pod network and cluster DNS.")
    started_s = OfRun[float]("The event loop's time at the start.")

    def __init__(
        self,
        masters: int = 3,
        nodes: int | Sequence[NodeSpec] = 3,
        *,
        runtime: RuntimeName = DEFAULT_RUNTIME,
        isolation: Isolation = "required",
        data_dir: str | Path | None = None,
        listen: str | None = DEFAULT_LISTEN,
        timings: Timings | None = None,
        images: "Mapping[str, Sequence[str] | Image | Program] | None" = None,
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
        scheduler: SchedulerConfiguration | bool | None = None,
        dns: bool = True,
        pod_network: PodNetworkName | PreferPrivate = "loopback",
        ip_family: IpFamily = "ipv4",
        stages: Any = None,
        controllers: Sequence[CustomController | str] = (),
        scheduler_plugins: Sequence[SchedulerPlugin] = (),
        admission: Sequence[AdmissionFunction] = (),
        raft: RaftOptions | Mapping[str, Any] | None = None,
        event_ttl_s: float = EVENT_TTL_S,
        allow_host_ports: Sequence[int] = (),
        protocol: "type[Node] | Protocol | str | None" = None,
        local_images: bool | ImagePolicy | None = None,
        extra_mounts: Sequence[str] = (),
        kubernetes_version: str = DEFAULT_RELEASE.minor,
    ) -> None:
        super().__init__()
        check_node_defaults(nodes, runtime, isolation)
        runtime, listen, seed, clock = resolve_defaults(nodes, runtime, listen, seed, clock)
        specs = node_specs(nodes, runtime, isolation, extra_mounts)
        commands, programs = split_images(images, specs)
        self.config = config = ClusterConfig(
            masters=masters,
            nodes=specs,
            data_dir=data_dir,
            listen=listen,
            timings=Timings() if timings is None else timings,
            seed=seed,
            images=commands,
            quota_bytes=quota_bytes,
            audit=audit,
            token_issuers=token_issuers,
            admission_plugins=admission_plugins,
            scheduler=scheduler_with(scheduler, scheduler_plugins),
            dns=dns,
            ip_family=ip_family,
            controllers=controllers,
            admission=admission,
            raft=raft,
            event_ttl_s=event_ttl_s,
            schedules=scheduler is not False,
            allow_host_ports=allow_host_ports,
            local_images=local_images,
            release=kubernetes_version,
            **pod_network_settings(pod_network),
        )
        store, self._memory = StoreChoice(protocol, engine, disk, snapshot), Memory()
        self._plan = plan_cluster(config, programs, store, network, clock, ready_timeout_s, stages)
        for spec in specs:
            spec.check_isolation()

    @asynccontextmanager
    async def _live(self) -> AsyncIterator[None]:
        with self._loop.hosting(self):
            async with run_cluster(self._plan, self._memory, self._loop, self._created):
                yield

    def _created(self, run: RunningCluster) -> None:
        self._run = run

    def _stops_gracefully(self) -> bool:
        return self._plan.is_durable

    @classmethod
    @checked
    def from_file(cls, path: str | Path, **overrides: Unpack[ClusterArguments]) -> Self:
        """Create a cluster from a YAML or JSON cluster file, as ``up --config`` does.

        Args:
            path: The file. ``kube-actors schema`` prints its JSON Schema.
            **overrides: Arguments of ``Cluster``, which take precedence over the file.

        Raises:
            ValueError: The file is unreadable or invalid; the message names the line.
        """
        return cls(**cluster_arguments(Path(path), overrides))

    @block
    @checked
    def always(
        self,
        target: Kind | str | type,
        name: Condition = "",
        condition: Condition | None = None,
        namespace: str | None = None,
        *,
        start_timeout_s: Duration | None = 60.0,
    ) -> AbstractAsyncContextManager[None]:
        """Check a condition after every change while an ``async with`` block lasts.

        The block begins once the condition holds, and is cancelled at the first violation.

        Args:
            target: As in ``wait_for``.
            name: As in ``wait_for``.
            condition: As in ``wait_for``, but only one. A function that raises AssertionError
                counts as false.
            namespace: As in ``wait_for``.
            start_timeout_s: The longest wait for the condition to hold at first.

        Raises:
            InvariantViolation: With the time, the object and the active faults.
            ValueError: The target or the condition is invalid.
        """
        run = partial(self._current_run, "always")
        return always(
            run, *read_wait(target, name, condition), namespace, seconds_of(start_timeout_s)
        )

    @checked
    async def eventually(
        self,
        target: Kind | str | type,
        name: Condition = "",
        condition: Condition | None = None,
        namespace: str | None = None,
        *,
        timeout_s: Duration | None = 60.0,
    ) -> None:
        """Wait until a condition holds, however briefly. The arguments are those of ``always``.

        Raises:
            InvariantViolation: It did not hold within ``timeout_s`` seconds. The message quotes
                the object's latest warnings, as that of ``wait_for`` does.
            ValueError: The target or the condition is invalid.
        """
        run = self._current_run("eventually")
        await eventually(run, *read_wait(target, name, condition), namespace, seconds_of(timeout_s))

    def mirror(self) -> Mirror:
        """Create a ``Mirror``: an in-memory copy of all API objects, like an informer cache.

        The copy is kept up to date only inside ``async with mirror.following()``.
        """
        return self._current_run("mirror").mirror()

    @checked
    def spawn(
        self, name: str, function: ActorFunction, *, restart: RestartPolicy = Restart.TRANSIENT
    ) -> SpawnedActor:
        """Run an actor of your own until it returns, it is stopped or the cluster ends.

        If it raises, the traceback is logged and it is restarted with backoff.

        Args:
            name: Its address, such as "counter" or "worker/1". Faults can target this name.
            function: An ``async def function(actor, client)``. The client is the actor's own, and
                has an administrator's rights.
            restart: When it is restarted: "transient" (the default) after a crash, "permanent"
                after any exit, "temporary" never.

        Returns:
            A handle to send it messages and to stop it.

        Raises:
            ValueError: The name is invalid, reserved or in use.
        """
        run = self._current_run("spawn")
        run.spawned.start(user_actor(name, function, self.config.addresses("apiserver"), restart))
        return SpawnedActor(name, run.resources.root, run.actor)

    @checked
    def messages(
        self,
        *,
        actor: str | Sequence[str] = (),
        source: str | Sequence[str] = (),
        target: str | Sequence[str] = (),
        type: str | Sequence[str] = (),
        buffer: int = 10_000,
    ) -> "MessageStream":
        """Observe the messages between actors from now on, with ``async for`` or ``async with``.

        Each filter is a glob or a list of them. ``store`` matches ``store/1`` too.

        Args:
            actor: Matches the sender or the receiver.
            source: Matches the sender.
            target: Matches the receiver.
            type: Matches the message's tag, such as ``raft.*``.
            buffer: The number of unread messages that are kept.
        """
        from kube_actors.cluster.tracing import MessageStream

        system = self._current_run("messages").system
        return MessageStream(
            system, actor=actor, source=source, target=target, type=type, buffer=buffer
        )

    @property
    def http(self) -> "HttpClient":
        """An HTTP client for Services whose pods run the async functions or apps in ``images``.

        For example: ``await cluster.http.get("http://web")``.
        """
        if not self._plan.programs:
            raise InvalidConfig(
                "cluster.http reaches only coroutine pods, and this cluster has none: pass "
                "images={NAME: program}"
            )
        return self._last_run("http").program_wiring().http

    @property
    def namespace(self) -> str:
        """The namespace of calls that name none."""
        return self.client.namespace

    @property
    def kubeconfig(self) -> dict[str, Any]:
        """The administrator's kubeconfig for ``url``, as a dict."""
        authority = self.keys.authority.certificate_pem
        if self.url.startswith("http:"):  # On virtual time.
            return kubeconfig(self.url, authority, token=self.keys.admin_token)
        return kubeconfig(self.url, authority, client=self.keys.admin)

    @property
    def disk_errors(self) -> list[str]:
        """Messages about the store members that cannot use their disks, with the reasons."""
        return self.faults.troubles

    @checked
    def write_kubeconfig(self, path: str | Path) -> Path:
        """Add the cluster to a kubeconfig file as its current context, and return the path.

        Other clusters in the file stay, and only its owner can read it. If there are any when a
        cluster without ``data_dir`` stops, its entries are removed again.

        Raises:
            OSError: The file cannot be written or is not a kubeconfig, or the path is a list of
                files as in ``$KUBECONFIG``.
        """
        if self.config.data_dir is None:
            exits = self._last_run("kubeconfig").resources.exits
            return exits.enter_context(in_kubeconfig(Path(path), self.kubeconfig))
        return write_kubeconfig(Path(path), self.kubeconfig)

    async def snapshot(self) -> bytes:
        """Return a snapshot of the whole store, for ``Cluster(snapshot=…)``.

        It has every acknowledged write. Without a majority, it is the state of the most advanced
        member that responds: a warning is logged, and
        ``kube_actors.store.decode_saved(data).may_be_behind`` is true.

        Raises:
            ActorError: No store member responds.
            CorruptLog: A member's data is damaged.
        """
        return await self._last_run("snapshot").snapshot()

    @checked
    async def resolve(self, name: str, kind: str = "A") -> tuple[str, ...]:
        """Look up a name in cluster DNS. This also works in a fully simulated cluster.

        Args:
            name: A fully qualified domain name.
            kind: The record type.

        Returns:
            The records in zone file format; empty if there are none.

        Raises:
            ActorError: The ``dns`` actor is not running.
        """
        run = self._current_run("resolve")
        return await run.wiring.resolve(run.actor, Resolve(name, kind))

    async def status(self) -> dict[str, Any]:
        """Describe masters, store and nodes as plain JSON data; works without a quorum."""
        return await self._last_run("status").status()

    def _repr_html_(self) -> str | None:
        """Describe a running cluster in a notebook."""
        return self._run.html() if self._run and self._is_running else None

    @checked
    async def rebuild_store(self, master: int) -> int:
        """Discard a master's store data and replicate it again from the other members.

        Use it when a member's log is damaged. It waits up to ten seconds until the others have a
        quorum without it, and returns when the rebuild has started.

        Args:
            master: The master's number, from 1.

        Returns:
            The member's previous number.

        Raises:
            ValueError: There is no such master, the store runs on a ``protocol``, or the
                others cannot do without this member.
        """
        return await self._current_run("rebuild_store").rebuild_store(master)

    @property
    def protocol(self) -> "Protocol | None":
        """The protocol that the store runs on; None for the default store."""
        return self._plan.protocol

    @property
    def monitor(self) -> "StoreMonitor | None":
        """The checker of a store that runs on a ``protocol``."""
        return self._run.monitor if self._run else None

    @property
    def store_violations(self) -> list[Violation]:
        """The harm that a broken ``protocol`` has done so far, such as lost objects.

        Raises:
            InvalidConfig: The cluster has no protocol, so nothing checks its store.
        """
        if self.protocol is None:
            raise InvalidConfig('only a store on a protocol is checked: pass protocol="raft"')
        return list(self.monitor.violations) if self.monitor else []

    @property
    def properties(self) -> "Properties":
        """The assertions and the history that the pods of a ``PythonImage`` have reported.

        For example: ``cluster.properties.check()``. They can be read after the cluster's end too.
        """
        return self._memory.properties

    @checked
    def outside_host(self, address: str) -> "Host":
        """Return a simulated host beside the cluster, which faults know by ``address``.

        Unlike the host of ``cluster.http``, it is cut off from whatever a partition isolates.
        """
        return self._current_run("outside_host").program_wiring().outside_host(address)

    @checked
    def client_host(self, address: str, namespace: str) -> "Host":
        """Return a simulated host that reaches pods and Services, with a namespace's DNS names."""
        return self._current_run("client_host").program_wiring().add_client(address, namespace)

    def scripted_refusals(self) -> "list[Refusal]":
        """Return the ports of scripted containers to which a program has tried to connect."""
        programs = self._last_run("network").programs
        return list(programs.refusals.found.values()) if programs else []

    @checked
    def simulated_packets(self, *, first_only: bool = False) -> Counter[tuple[str, str]]:
        """Return the packets that programs have sent so far, by source and destination address.

        ``first_only`` counts only the first packet of each connection.
        """
        if not (programs := self._last_run("network").programs):
            return Counter()
        return (programs.flows if first_only else programs.packets).copy()
