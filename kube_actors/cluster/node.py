"""One node: a supervised kubelet and proxy, and a container runtime that outlives both."""

import logging
import shutil
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import anyio
import attrs

from kube_actors._base.frozen import frozen
from kube_actors.actor import (
    Actor,
    ActorError,
    ActorSystem,
    Address,
    Child,
    RestrictedNetwork,
    Supervisor,
)
from kube_actors.api import CNI_LABEL, DEFAULT_RELEASE, Release, StatusError
from kube_actors.client import Client, LazyLeases, ShutDown, read_manifest
from kube_actors.cluster.address_rules import node_may_reach, node_of
from kube_actors.cluster.addresses import PodNetwork, pods_dns
from kube_actors.cluster.config.nodes import NodeSpec
from kube_actors.cluster.config.timings import Timings
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.faults import Machine, machine_of
from kube_actors.net.namespaces import NodeNetwork
from kube_actors.node import ExtraMount, KubeletConfig, run_kubelet
from kube_actors.node.images import Image, ImagePolicy
from kube_actors.node.runtimes import ContainerRuntime, ProvidesDisks, SimulatedRuntime
from kube_actors.proxy import ProxyConfig, run_proxy

if TYPE_CHECKING:
    from kube_actors.cluster.programs import ProgramWiring
    from kube_actors.simulation.network import Host

logger = logging.getLogger(__name__)

_HANDLERS = ("process", "runc", "crun")
_SHUTDOWN_S = 60.0
"""How long a node's graceful shutdown waits for its kubelet."""


@frozen
class NodePlan:
    """The configuration of one node.

    ``address`` and ``pod_cidr`` come from the address plan; ``dns`` lists its pods' nameservers,
    and ``hosts`` the addresses of further names in their /etc/hosts.
    """

    spec: NodeSpec
    address: str
    pod_cidr: str
    apiservers: Sequence[Address]
    timings: Timings
    real: bool
    dns: tuple[str, ...] = ()
    network: NodeNetwork | None = None
    dual_stack: bool = False
    programs: "ProgramWiring | None" = None
    lazy_leases: LazyLeases | None = None
    awaits_attachments: bool = True
    hosts: Mapping[str, str] = attrs.field(factory=dict)
    image_policy: ImagePolicy | None = None
    release: Release = DEFAULT_RELEASE

    @property
    def name(self) -> str:
        """The node's name, ``node/NAME``, as used in fault targets and in the cluster status."""
        return f"node/{self.spec.name}"


def plan_node(
    spec: NodeSpec,
    number: int,
    wiring: PodNetwork,
    apiservers: tuple[Address, ...],
    timings: Timings,
) -> NodePlan:
    """Build the configuration of node ``number`` (from 1), including its IP address and pod CIDR.

    A simulated node gets addresses that are never bound on the host.
    """
    real = spec.runtime != "simulated"
    plan = wiring.plan_of(spec)
    first = number % len(apiservers)
    return NodePlan(
        spec=spec,
        address=plan.node_address(number),
        pod_cidr=plan.pod_cidr(number),
        apiservers=(*apiservers[first:], *apiservers[:first]),
        timings=timings,
        real=real,
        dns=pods_dns(wiring.dns) if real else (),
        network=wiring.nodes.get(spec.name),
        dual_stack=wiring.dual_stack,
        hosts=wiring.hosts,
    )


def node_system(system: ActorSystem, node: str) -> ActorSystem:
    """Return the system for a node's actors, which enforces the rules of a separate process.

    The node may also answer the embedder's own actors, which exist only in one process.
    """

    def may_send(source: str, target: str) -> bool:
        return node_may_reach(target) or not machine_of(target)

    def may_hold(address: str) -> bool:
        return node_of(address) == node

    return system.through(RestrictedNetwork(system.network, f"node/{node}", may_hold, may_send))


async def run_node(
    system: ActorSystem,
    plan: NodePlan,
    machine: Machine,
    directory: Path,
    images: Mapping[str, Image | tuple[str, ...]],
    actor: Actor,
) -> None:
    """Run a node's kubelet and proxy until cancelled, with its files under ``directory``.

    Containers survive restarts of the kubelet, and are killed only when the node stops. While idle,
    the node need not hold an event loop task.
    """
    system = node_system(system, plan.spec.name)
    children: list[Child] = []
    host = None
    if plan.programs is None:
        runtime = await _open_runtime(plan, actor, directory, images)
    else:
        runtime, host = _program_runtime(plan, plan.programs, machine, actor, children)
    try:
        async with Supervisor(
            system, name=plan.name, intensity=20, window_s=30.0, within=actor
        ) as supervisor:
            machine.supervisor, machine.runtime = supervisor, runtime
            if machine.volume_faults and isinstance(runtime, ProvidesDisks):
                runtime.follow_volume_faults(machine.volume_faults)
            machine.shut_down = partial(actor.spawn, _shut_down, system, plan)
            try:
                name = plan.spec.name
                supervisor.start(Child(f"proxy/{name}", partial(_run_proxy, plan), passivates=True))
                kubelet = partial(_run_kubelet, plan, runtime, machine)
                supervisor.start(Child(f"kubelet/{name}", kubelet, passivates=True))
                for child in children:
                    supervisor.start(child)
                # A kubelet plans heartbeats, probes and token renewals in wall time. A new one
                # plans them again and adopts the running containers.
                restart = partial(supervisor.restart, f"kubelet/{name}")
                with system.clock.on_step(partial(_soon, system, restart)):
                    while True:
                        await actor.resting.wait()
            finally:
                machine.supervisor = machine.shut_down = machine.runtime = None
    finally:
        if host is not None:
            host.power_off()
        with anyio.CancelScope(shield=True):
            await runtime.aclose()


def _soon(system: ActorSystem, action: Callable[[], None]) -> None:
    system.timers.after(0, action)


async def _shut_down(system: ActorSystem, plan: NodePlan, switch_off: Callable[[], None]) -> None:
    address = Address(f"power/{plan.spec.name}")
    if address in system.ports:
        return  # It is under way.
    async with system.client(address) as actor:
        with suppress(ActorError):
            await actor.call(f"kubelet/{plan.spec.name}", ShutDown(), timeout_s=_SHUTDOWN_S)
    if plan.programs is not None:
        plan.programs.programs.storage.power_off(plan.address, None)
    switch_off()


async def _open_runtime(
    plan: NodePlan, actor: Actor, directory: Path, images: Mapping[str, Image | tuple[str, ...]]
) -> ContainerRuntime:
    """Open the node's container runtime, with its files under ``directory``."""
    spec = plan.spec
    if spec.runtime == "simulated":
        return SimulatedRuntime(lambda: actor.random, spec.script, spec.image_scripts)
    root = directory / "nodes" / spec.name
    if spec.runtime == "cri":
        from kube_actors.node.runtimes.cri import CriRuntime

        return await CriRuntime.open(root, spec.cri_socket)
    from kube_actors.node.runtimes import ProcessRuntime

    if plan.network is not None:
        await plan.network.silence(False)
    return ProcessRuntime(
        root,
        images=images,
        isolation=spec.isolation,
        handler=spec.runtime,
        network=plan.network,
        policy=plan.image_policy,
    )


def _program_runtime(
    plan: NodePlan, wiring: "ProgramWiring", machine: Machine, actor: Actor, children: list[Child]
) -> "tuple[ContainerRuntime, Host]":
    """Make a runtime for programs and the node's host, and add the actor that watches Services."""
    from kube_actors.node.runtimes.programs import ProgramRuntime

    spec = plan.spec
    host = wiring.add_node(spec, plan.address, actor)

    async def watch(actor: Actor) -> None:
        groups = ("system:authenticated",)
        client = Client(actor, plan.apiservers, user="system:kube-proxy", groups=groups)
        await host.services.run(client)

    children.append(Child(f"routes/{spec.name}", watch))
    runtime = ProgramRuntime(
        lambda: actor.random,
        spec.script,
        spec.image_scripts,
        programs=wiring.programs,
        supervisor=lambda: machine.supervisor,
        host=host,
        add_host=partial(wiring.add_pod, host),
    )
    return runtime, host


def _disk_size(directory: Path | None) -> str:
    """Return the size of the file system that holds the node's pods, as a kubelet reports it."""
    if directory is None:
        return "100Gi"
    there = next(each for each in (directory, *directory.parents) if each.exists())
    return f"{shutil.disk_usage(there).total >> 10}Ki"


async def _run_proxy(plan: NodePlan, actor: Actor) -> None:
    config = ProxyConfig(
        node=plan.spec.name,
        pod_cidr=plan.pod_cidr,
        apiservers=plan.apiservers,
        node_address=plan.address,
        bind=plan.real,
        network=plan.network,
    )
    await run_proxy(actor, config)


async def _run_kubelet(
    plan: NodePlan, runtime: ContainerRuntime, machine: Machine, actor: Actor
) -> None:
    spec, timings, ours = plan.spec, plan.timings, plan.spec.runtime not in ("simulated", "cri")
    handlers = ("process",) if spec.isolation == "none" else _HANDLERS
    config = KubeletConfig(
        node_name=spec.name,
        runtime=runtime,
        apiservers=plan.apiservers,
        pod_cidr=plan.pod_cidr,
        node_ip=plan.address,
        dual_stack=plan.dual_stack,
        release=plan.release,
        cluster_dns=plan.dns,
        hosts=plan.hosts,
        extra_mounts=tuple(map(ExtraMount.parse, spec.extra_mounts)),
        labels={CNI_LABEL: "true", **spec.labels} if spec.runtime == "cri" else spec.labels,
        handlers=tuple(filter(runtime.handles, handlers)) if ours else (),
        capacity={
            "cpu": spec.cpu,
            "memory": spec.memory,
            "pods": str(spec.pods),
            "ephemeral-storage": _disk_size(runtime.root_dir),
        },
        thresholds=spec.thresholds(),
        lease_duration_s=timings.node_lease_duration_s,
        lazy_leases=plan.lazy_leases,
        awaits_attachments=plan.awaits_attachments,
        follows_shutdown=machine.was_shut_down and not machine.kubelet_started,
        earlier_exits=machine.earlier_exits,
        lease_renew_s=timings.node_heartbeat_s,
        restart_backoff_s=timings.restart_backoff_s,
        restart_backoff_max_s=timings.restart_backoff_max_s,
    )

    def started() -> None:
        machine.kubelet_started = True

    await run_kubelet(actor, config, machine.pods, on_start=started)


def kwok_child(manifest: Any, apiservers: Sequence[Address], timings: Timings) -> Child:
    """Return the actor that runs KWOK Stages for nodes without a kubelet; raises InvalidConfig."""
    try:
        from kube_actors.controllers import kwok
    except ImportError:
        raise InvalidConfig("stages need an extra: pip install 'kube-actors[kwok]'") from None
    try:
        found = read_manifest(manifest)
    except (TypeError, OSError, StatusError) as error:
        raise InvalidConfig(f"stages: {error}") from None
    objects = [each.value for each in found]
    stages: dict[str, Any] = {}
    for one in found:
        try:
            stages |= kwok.read_stages([one.value])
        except (ValueError, TypeError) as error:
            where = ": ".join(filter(None, ("stages", one.location())))
            raise InvalidConfig(f"{where}: {error}") from None
    # KWOK's directories have a kustomization, which says nothing to kwok either.
    others = {
        each["kind"]: None for each in objects if each["kind"] not in ("Stage", "Kustomization")
    }
    if others:
        raise InvalidConfig(f"stages: only Stages are played; leave out {', '.join(others)}")
    play = partial(kwok.run_stages, stages=stages, heartbeat_s=timings.node_grace_s / 4)
    return Child("kwok", partial(play, apiservers=apiservers))
