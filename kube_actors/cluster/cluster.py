"""A whole Kubernetes cluster as an async context manager, on asyncio or trio.

``async with Cluster() as cluster:`` starts masters and nodes inside the caller's event loop.
Leaving the block, or cancelling it at any moment, ends every actor, process and socket. Nothing is
global: several clusters live in one process.
"""

import logging
import os
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

from kube_actors._base.compat_hooks import OldAttribute
from kube_actors.actor import (
    Address,
    Clock,
    MemoryNetwork,
    Restart,
)
from kube_actors.admin_api import REQUESTS, ChaosVerb, ClusterStatus, FaultChange, Nothing
from kube_actors.apiserver import EVENT_TTL_S, AdmissionFunction
from kube_actors.apiserver.audit import AuditConfig
from kube_actors.apiserver.auth import kubeconfig
from kube_actors.apiserver.oidc import TokenIssuer
from kube_actors.client import Client, PodHandle, PodStreaming, Predicate, wait_for
from kube_actors.cluster.addresses import dns_endpoint
from kube_actors.cluster.assembly import Assembly
from kube_actors.cluster.checks import Checks
from kube_actors.cluster.config import (
    QUOTA_BYTES,
    ClusterConfig,
    InvalidConfig,
    IpFamily,
    Isolation,
    NodeSpec,
    PodNetworkName,
    RuntimeName,
    Timings,
    check_argument,
    node_specs,
    scheduler_with,
    split_images,
)
from kube_actors.cluster.config_file import cluster_arguments
from kube_actors.cluster.dashboard import InspectionHandler
from kube_actors.cluster.disks import StoreDisks
from kube_actors.cluster.faults import cached, change_faults, run_verb
from kube_actors.cluster.keys import (
    ADMIN_GROUP,
    ADMIN_USER,
)
from kube_actors.cluster.kubeconfig_file import in_kubeconfig, write_kubeconfig
from kube_actors.cluster.master import Engine
from kube_actors.cluster.node import kwok_child
from kube_actors.cluster.readiness import (
    master_states,
    node_state,
    node_states,
)
from kube_actors.cluster.simulated import DEFAULT_LISTEN, DEFAULT_RUNTIME, resolve_defaults
from kube_actors.cluster.spawning import ActorFunction, RestartPolicy, SpawnedActor, user_actor
from kube_actors.controllers import CustomController
from kube_actors.dns import Resolve
from kube_actors.node.images import Image, ImagePolicy
from kube_actors.raft import RaftOptions
from kube_actors.scheduler import SchedulerConfiguration, SchedulerPlugin
from kube_actors.store import Disk, MajorityClient, backup, disks_from_snapshot

if TYPE_CHECKING:
    from kube_actors.cluster.tracing import MessageStream
    from kube_actors.consensus import Node, Protocol
    from kube_actors.node.runtimes.programs import HttpClient, Program


class Cluster(Assembly, PodStreaming, Checks):
    """A Kubernetes cluster in the caller's event loop.

    Use it with ``async with``, or call ``start`` and ``stop``.

    Args:
        masters: Number of control-plane nodes: 1, 3 or 5.
        nodes: Number of worker nodes, or one ``NodeSpec`` per node.
        runtime: Container runtime when ``nodes`` is a number: "process" (real processes),
            "simulated", or "oci" or "cri" (container images).
        isolation: Process isolation when ``nodes`` is a number; see ``NodeSpec``.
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
        admission_plugins: Plugins to enable that are off by default: "PodNodeSelector".
        scheduler: A KubeSchedulerConfiguration, as parsed by ``read_scheduler``, or False for no
            scheduler.
        check_references: Keep a scripted pod from starting while a ConfigMap, Secret or key that
            it needs is missing. Pods that run a program always wait for those.
        dns: Whether to serve cluster DNS.
        pod_network: "loopback", "namespaces" for separate network namespaces, or "auto" for
            namespaces where the machine and the nodes allow them.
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

    Raises:
        InvalidConfig: An argument is invalid.
        CorruptLog: ``snapshot`` is damaged.
        NotReady: On startup, if the cluster is not ready within ``ready_timeout_s``.
    """

    page = OldAttribute()
    troubles = OldAttribute()

    def __init__(
        self,
        masters: int = 3,
        nodes: int | Sequence[NodeSpec] = 3,
        *,
        runtime: RuntimeName = DEFAULT_RUNTIME,
        isolation: Isolation = "auto",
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
        pod_network: PodNetworkName = "loopback",
        ip_family: IpFamily = "ipv4",
        stages: Any = None,
        controllers: Sequence[CustomController | str] = (),
        scheduler_plugins: Sequence[SchedulerPlugin] = (),
        admission: Sequence[AdmissionFunction] = (),
        raft: RaftOptions | Mapping[str, Any] | None = None,
        event_ttl_s: float = EVENT_TTL_S,
        check_references: bool = False,
        allow_host_ports: Sequence[int] = (),
        protocol: "type[Node] | Protocol | str | None" = None,
        local_images: bool | ImagePolicy | None = None,
    ) -> None:
        runtime, listen, seed, clock = resolve_defaults(nodes, runtime, listen, seed, clock)
        specs = node_specs(nodes, runtime, isolation)
        commands, self._by_image = split_images(images, specs)
        self.config = ClusterConfig(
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
            pod_network=pod_network,
            ip_family=ip_family,
            controllers=controllers,
            admission=admission,
            raft=raft,
            event_ttl_s=event_ttl_s,
            check_references=check_references,
            schedules=scheduler is not False,
            allow_host_ports=allow_host_ports,
            local_images=local_images,
        )
        _check_arguments(ready_timeout_s, snapshot, engine, disk, raft)
        self._seed = seed if seed is not None else int.from_bytes(os.urandom(8))
        self._network, self._clock, self._ready_timeout_s = network, clock, ready_timeout_s
        self._choose_parts(stages, protocol, engine, disk, snapshot)

    def _choose_parts(
        self,
        stages: Any,
        protocol: object,
        engine: Engine | None,
        disk: Callable[[int], Disk] | None,
        snapshot: bytes | None,
    ) -> None:
        config = self.config
        self._kwok = stages and kwok_child(stages, self._every("apiserver"), config.timings)
        if protocol is not None:
            from kube_actors.cluster.custom_consensus import choose_protocol

            if engine is not None:
                raise InvalidConfig("a protocol runs under the embedded store: omit it or engine")
            self.protocol, self._order = choose_protocol(protocol, config)
        others = (config.data_dir, disk, engine)
        restored = _restore(snapshot, config.masters, self._seed, others=others)
        self._keeps_store = engine is None and disk is None
        self._disks, self._engine = StoreDisks(config.data_dir, disk, restored), engine

    @classmethod
    def from_file(cls, path: str | Path, **overrides: Any) -> Self:
        """Create a cluster from a YAML or JSON cluster file, as ``up --config`` does.

        Args:
            path: The file. ``kube-actors schema`` prints its JSON Schema.
            **overrides: Arguments of ``Cluster``, which take precedence over the file.

        Raises:
            ValueError: The file is unreadable or invalid; the message names the line.
        """
        return cls(**cluster_arguments(Path(path), overrides))

    def pod(self, name: str, namespace: str | None = None) -> PodHandle:
        """Return a handle for a pod's logs, commands and files; see ``Client.pod``."""
        return self.client.pod(name, namespace)

    async def wait_for(
        self,
        target: str,
        condition: str | Predicate | Sequence[str | Predicate] = "",
        *,
        timeout_s: float = 30.0,
        namespace: str | None = None,
    ) -> dict[str, Any] | None:
        """Wait until an object meets a condition, like ``kubectl wait``.

        Args:
            target: The object as kind/name, e.g. ``deployment/web``.
            condition: A condition type (``Available``), ``Type=Status``, "create", "delete",
                ``jsonpath={.path}=value`` or a predicate. Several are awaited in order.
            timeout_s: How long to wait; 0 checks once.
            namespace: Defaults to the client's.

        Returns:
            The object when it met the condition, or None if it is deleted.

        Raises:
            TimeoutError: Time ran out; the message describes the last observed state.
        """
        return await wait_for(
            self.client, target, condition, timeout_s=timeout_s, namespace=namespace
        )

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
        actor = self.actor
        self._spawned.start(user_actor(name, function, self._every("apiserver"), restart))
        return SpawnedActor(name, self._root, actor)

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

        return MessageStream(
            self.system, actor=actor, source=source, target=target, type=type, buffer=buffer
        )

    @property
    def http(self) -> "HttpClient":
        """An HTTP client for Services whose pods run the async functions or apps in ``images``.

        For example: ``await cluster.http.get("http://web")``.
        """
        if not self._by_image:
            raise InvalidConfig(
                "cluster.http reaches only coroutine pods, and this cluster has none: pass "
                "images={NAME: program}"
            )
        return self._programs_wiring().http

    @property
    def _api(self) -> Client:
        return self.client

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

    def write_kubeconfig(self, path: str | Path) -> Path:
        """Add the cluster to a kubeconfig file as its current context, and return the path.

        Other clusters in the file stay, and only its owner can read it. If there are any when a
        cluster without ``data_dir`` stops, its entries are removed again.

        Raises:
            OSError: The file cannot be written, or is not a kubeconfig.
        """
        if self.config.data_dir is None:
            config = self.kubeconfig
            return self._kubeconfigs.enter_context(in_kubeconfig(Path(path), config))
        return write_kubeconfig(Path(path), self.kubeconfig)

    async def snapshot(self) -> bytes:
        """Return a snapshot of the whole store, for ``Cluster(snapshot=…)``.

        It has every acknowledged write. Without a majority, it is the state of the most advanced
        member that responds: a warning is logged, and ``decode_saved(data).may_be_behind`` is true.

        Raises:
            ActorError: No store member responds.
            CorruptLog: A member's data is damaged.
        """
        async with MajorityClient(self.actor, self._every("store")).snapshot() as parts:
            data = b"".join([bytes(part.data) async for part in parts])
        if backup.may_be_behind(data):
            logging.getLogger(__name__).warning("the snapshot may be behind: no majority answers")
        return data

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
        return await self.wiring.resolve(self.actor, Resolve(name, kind))

    async def status(self) -> dict[str, Any]:
        """Describe masters, store and nodes as plain JSON data; works without a quorum."""
        await self.health.refresh()
        masters = master_states(self.faults, self.health.serving)
        # The best master's own list: one that is cut off would report the past.
        best = [Address(f"apiserver/{number}") for number in self.app.masters()[:1]]
        apiservers = best or self._every("apiserver")
        client = Client(self.actor, apiservers, user=ADMIN_USER, groups=(ADMIN_GROUP,))
        nodes = await node_states(client, self.faults, self.faults.is_up)
        return ClusterStatus(
            self.health.describe(),
            masters,
            nodes,
            dns_endpoint(self.wiring.dns),
            self.faults.partitions,
            self.faults.describe(),
        ).plain()

    def _repr_html_(self) -> str | None:
        """Describe a running cluster in a notebook, from the last health check."""
        if self._block is None and self._aside is None:
            return None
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
        if self.protocol is not None:
            raise ValueError(
                f"a store on {self.protocol.name} cannot replace a member; to restart one with an "
                "empty disk, inject the fault disk-loss"
            )
        if master not in range(1, self.config.masters + 1):
            raise ValueError(f"there is no master {master!r}: use 1 to {self.config.masters}")
        is_damaged = bool(self.faults.machines[f"master/{master}"].trouble)
        return await self._administration.rebuild(master, is_damaged=is_damaged)

    async def _debug(self, what: str, asked: object) -> dict[str, Any] | AsyncIterator[bytes]:
        """Handle a debug API request: ``status``, fault injection or store administration."""
        if what.startswith("store/"):
            if self._engine is not None:
                raise ValueError("the store is an external engine: use its own tools (etcdctl)")
            return await self._administration.answer(what.removeprefix("store/"), asked)
        if what == "status":
            REQUESTS.read(Nothing, asked)
            return await self.status()
        if what in InspectionHandler.QUESTIONS:
            return await self._lookout.answer(what, asked)
        if what == "chaos/faults":
            return change_faults(self.faults, REQUESTS.read(FaultChange, asked))
        if what == "chaos":
            said = REQUESTS.read(ChaosVerb, asked)
            return self.chaos(said.verb, said.targets)
        raise ValueError(f"unknown path {what!r}: use status or chaos")

    def chaos(self, verb: str, targets: str | Sequence[str] = ()) -> dict[str, Any]:
        """Inject or heal a fault.

        Args:
            verb: The action, such as "kill" or "partition".
            targets: One or more names such as ``store/1``; ``leader`` means the store's leader. A
                target may list several comma-separated names, which form one group in a partition.

        Returns:
            The verb and the resolved targets, as JSON data.

        Raises:
            ValueError: The verb is unknown or targets are missing.
            UnknownTarget: A name is unknown.
        """
        return run_verb(self.faults, verb, targets)


def _restore(
    snapshot: bytes | None, masters: int, seed: int, *, others: Sequence[object]
) -> dict[int, Disk]:
    """Return the store members' disks, restored from a snapshot if there is one.

    ``others`` are the arguments that would keep the store elsewhere than in memory.
    """
    if snapshot is None:
        return {}
    if any(each is not None for each in others):
        raise InvalidConfig(
            "snapshot cannot be combined with data_dir, disk or engine: a snapshot is restored "
            "into memory"
        )
    # Two clusters from one snapshot are two groups; one seed makes the same twice.
    return {**disks_from_snapshot(snapshot, masters, token=str(seed))}


def _check_arguments(
    timeout_s: object, snapshot: object, engine: object, disk: object, raft: object
) -> None:
    """Raise InvalidConfig for a wrong argument of ``Cluster`` that its config does not hold."""
    if raft is not None and engine is not None:
        raise InvalidConfig("raft configures the embedded store: omit it or engine")
    is_number, is_bytes = isinstance(timeout_s, int | float), isinstance(snapshot, bytes | None)
    check_argument(is_number, "ready_timeout_s", "a number of seconds", timeout_s)
    check_argument(is_bytes, "snapshot", "the bytes returned by snapshot()", snapshot)
    check_argument(engine is None or callable(engine), "engine", "a function of an actor", engine)
    check_argument(disk is None or callable(disk), "disk", "a function of a member's number", disk)
