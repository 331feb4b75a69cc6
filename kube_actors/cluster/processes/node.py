"""One node in a process of its own: its kubelet and proxy, joined to the masters over TCP.

Its IP address and pod CIDR are derived from a unique number issued with its certificate, so no two
nodes of a cluster collide. With the process runtime they are loopback addresses: pods can reach
each other only if their nodes run on the same host.
"""

import logging
import os
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Self

import anyio
import attrs
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.actor import (
    Actor,
    ActorError,
    ActorSystem,
    Address,
    Child,
    FaultyNetwork,
    Supervisor,
    TcpNetwork,
)
from kube_actors.actor.loop import HostClock
from kube_actors.api import DEFAULT_RELEASE, Release, StatusError, has_condition, release_of
from kube_actors.apiserver.faults import FaultRuleSet
from kube_actors.client import ApiRequest, Client
from kube_actors.cluster.addresses import SIMULATED_PLAN, probe_cluster_dns, real_plan
from kube_actors.cluster.assembly import RESTARTS_MAX
from kube_actors.cluster.config.nodes import CRI_SOCKET, Isolation, NodeSpec, RuntimeName
from kube_actors.cluster.config.timings import Timings
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.directory import cluster_directory, sweep_scratch
from kube_actors.cluster.faults import Machine, SharedFaults
from kube_actors.cluster.node import NodePlan, run_node
from kube_actors.cluster.processes.chaos import run_agent
from kube_actors.cluster.processes.discovery import KnownMasters, discovery_address
from kube_actors.cluster.processes.join import Join
from kube_actors.cluster.processes.pki_directory import MASTER_HOST, PkiDirectory, PkiError
from kube_actors.cluster.processes.rejections import refusals
from kube_actors.cluster.shutdown import ShutdownRecord, stopping_containers
from kube_actors.node.images import Image, ImagePolicy

READY_POLL_S = 0.05
_RETRY_S = 0.5


@frozen(kw_only=True)
class NodeOptions:
    """Options of a node process. Without ``data_dir`` the pods' files are deleted on exit."""

    name: str
    join: Join
    pki: PkiDirectory
    data_dir: Path | None = None
    runtime: RuntimeName = "process"
    cri_socket: str = attrs.field(default=CRI_SOCKET, kw_only=True)
    isolation: Isolation = "required"
    extra_mounts: Sequence[str] = ()
    eviction_hard: str = ""
    eviction_soft: str = ""
    eviction_soft_grace_period: str = ""
    eviction_max_pod_grace_period: int = 0
    timings: Timings = attrs.field(factory=Timings)
    images: Mapping[str, Image | tuple[str, ...]] = attrs.field(factory=dict, hash=False)
    local_images: bool = False


class NodeProcess(anyio.AsyncContextManagerMixin):
    """A node that runs in its own process.

    Use ``async with NodeProcess(options) as node: await node.ready()``.
    """

    def __init__(self, options: NodeOptions) -> None:
        if options.name in options.join.masters:
            raise InvalidConfig(
                f"{options.name} is a master's name: every process needs its own certificate"
            )
        self.options = options
        self._spec = NodeSpec(
            options.runtime,
            options.name,
            isolation=options.isolation,
            cri_socket=options.cri_socket,
            eviction_hard=options.eviction_hard,
            eviction_soft=options.eviction_soft,
            eviction_soft_grace_period=options.eviction_soft_grace_period,
            eviction_max_pod_grace_period=options.eviction_max_pod_grace_period,
            extra_mounts=options.extra_mounts,
        )
        self._spec.check_machine()
        self._spec.check_isolation()
        self.network: TcpNetwork
        self.client: Client
        self._machine: Machine

    async def ready(self) -> None:
        """Wait until the cluster says that this node is Ready."""
        while not await self._is_ready():  # noqa: ASYNC110
            await anyio.sleep(READY_POLL_S)

    def missing(self) -> str:
        """Return why the node is not ready."""
        masters = len({*self.options.join.names, *self.network.connected})
        connected = len(self.network.connected)
        reason = f"the node is not Ready: connected to {connected} of {masters} masters"
        return "; ".join((reason, *refusals(self.network)))

    async def _is_ready(self) -> bool:
        if not self._machine.kubelet_started:
            return False  # The stored status may be that of the previous process.
        try:
            node = await self.client.get("nodes", self.options.name)
        except StatusError, ActorError:
            return False
        return has_condition(node, "Ready")

    @asynccontextmanager
    async def __asynccontextmanager__(self) -> AsyncIterator[Self]:
        options = self.options
        incarnation = int.from_bytes(os.urandom(4)) >> 1
        seed = int.from_bytes(os.urandom(8))
        name = options.name
        tls = options.pki.tls(name)
        if MASTER_HOST in options.pki.hosts(name):
            raise PkiError(
                f"{name} has a master's certificate, whose key gives access to the store: issue it "
                "again with `kube-actors pki issue --node`"
            )
        if options.data_dir is None and options.runtime != "simulated":
            logging.getLogger(__name__).warning(
                "%s has no --data-dir: the files in its pods' volumes and claims are deleted when "
                "this process stops",
                name,
            )
        masters = KnownMasters(options.join, options.pki.number(name))
        plan = self._plan(masters.apiservers)
        sweep_scratch()
        shutdown, data_dir = ShutdownRecord(), options.data_dir
        with cluster_directory(data_dir) as directory, shutdown.kept_in(data_dir):
            async with (
                TcpNetwork(
                    name,
                    peers=options.join.masters,
                    tls=tls,
                    incarnation=incarnation,
                    seed=seed,
                    may_hold=masters.join.may_hold,
                    may_send=masters.join.may_send,
                ) as self.network,
                ActorSystem(
                    links := FaultyNetwork(self.network, seed),
                    HostClock(),
                    seed,
                    first_number=(incarnation << 32) + 1,
                ) as system,
                Supervisor(system, name=name, intensity=RESTARTS_MAX) as root,
                system.client(f"client/{name}") as actor,
                system.client(discovery_address(name)) as discovery,
            ):
                self.client = Client(
                    actor, plan.apiservers, user=f"system:node:{name}", groups=("system:nodes",)
                )
                machine = Machine(plan.name, uses_cri=options.runtime == "cri")
                shutdown.inform(machine)
                faults = SharedFaults(root, links, FaultRuleSet(anyio.current_time), machine)
                actor.spawn(run_agent, system, name, faults)
                discovery.spawn(masters.follow, discovery, self.network)

                async def run(actor: Actor) -> None:
                    await self.network.wait_for(*plan.apiservers)
                    # A master binds the DNS port before it connects to its peers.
                    block = real_plan(options.pki.block())
                    dns = await probe_cluster_dns(block) if plan.real else ()
                    known = attrs.evolve(plan, dns=dns, release=await self._release())
                    await run_node(system, known, machine, directory, options.images, actor)

                root.start(Child(plan.name, run, passivates=True))
                self._machine = machine
                grace_s, is_recorded = options.timings.shutdown_grace_s, data_dir is not None
                async with stopping_containers(system, [machine], grace_s, is_recorded=is_recorded):
                    try:
                        yield self
                    finally:
                        shutdown.note_stop([machine], faults.powered_off)

    async def _release(self) -> Release:
        """Wait until an API server responds, and return its version of Kubernetes."""
        while True:
            with suppress(ActorError):
                response = await self.client.transport.request(ApiRequest("GET", "/version"))
                if response.status == 200:
                    break
            await anyio.sleep(_RETRY_S)
        try:
            return release_of(orjson.loads(response.body)["gitVersion"])
        except ValueError:
            return DEFAULT_RELEASE  # During an upgrade, a master can be newer than this process.

    def _plan(self, apiservers: Sequence[Address]) -> NodePlan:
        options = self.options
        number = options.pki.number(options.name)
        real = options.runtime != "simulated"
        addresses = real_plan(options.pki.block()) if real else SIMULATED_PLAN
        return NodePlan(
            spec=self._spec,
            address=addresses.node_address(number),
            pod_cidr=addresses.pod_cidr(number),
            apiservers=apiservers,
            timings=options.timings,
            real=real,
            image_policy=ImagePolicy(options.local_images),
        )
