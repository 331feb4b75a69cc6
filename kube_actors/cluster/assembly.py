"""Opens what a one-process cluster needs, runs it, and ends its parts in the right order."""

import os
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import (
    AbstractContextManager,
    ExitStack,
    asynccontextmanager,
    contextmanager,
    nullcontext,
)
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

import anyio

from kube_actors._base.invariants import Livelock
from kube_actors.actor import (
    ActorSystem,
    Clock,
    MemoryNetwork,
    Supervisor,
)
from kube_actors.actor.loop import HelperWatch, HostClock, run_in_thread_or_inline, serving
from kube_actors.api import with_port
from kube_actors.apiserver.auth import server_context
from kube_actors.apiserver.http import serve
from kube_actors.cluster.addresses import open_pod_network
from kube_actors.cluster.config.cluster import ClusterConfig
from kube_actors.cluster.data_layout import check_store_layout, record_nodes
from kube_actors.cluster.directory import cluster_directory, record_master_count
from kube_actors.cluster.host_loop import CheckedLibrary, HostLoop
from kube_actors.cluster.keys import (
    ClusterKeys,
    keys_for,
)
from kube_actors.cluster.launch import plan_lazy_leases, start_machines
from kube_actors.cluster.load_balancer import advertised_address, listen
from kube_actors.cluster.plan import ClusterPlan
from kube_actors.cluster.readiness import (
    wait_ready,
)
from kube_actors.cluster.running import Memory, Resources, RunningCluster
from kube_actors.cluster.shutdown import stopping_containers
from kube_actors.cluster.simulated import (
    is_simulating,
    serving_embedder,
)
from kube_actors.host import tracer_process
from kube_actors.node import HEARTBEAT_SLOTS
from kube_actors.node.images import PythonImage
from kube_actors.serialization import remove_tree

_REPORTING_MAX = 64
RESTARTS_MAX = 1000
"""High enough that a crashing machine keeps being restarted and never stops the others."""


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


@asynccontextmanager
async def run_cluster(
    plan: ClusterPlan, memory: Memory, loop: HostLoop, created: Callable[[RunningCluster], None]
) -> AsyncIterator[None]:
    """Run a cluster while the block lasts, which begins once the cluster is ready.

    ``created`` gets the run before that, so that another task can look at a start that hangs.
    """
    config = plan.config
    # Heartbeats come in slots; in a rollout many nodes report at the same time.
    at_once = max(len(config.nodes) // HEARTBEAT_SLOTS, min(len(config.nodes), _REPORTING_MAX))
    with (
        HelperWatch() as helpers,
        _raising_livelock(),
        cluster_directory(config.data_dir) as files,
        ExitStack() as exits,
        memory.shutdown.kept_in(config.data_dir),
        serving(at_once),
        _following_processes(config, memory, files),
    ):
        _record_layout(plan)
        # On virtual time, waiting for a real descriptor could change the run.
        if not is_simulating() and (tracer := tracer_process()):
            helpers.add(tracer)
        listener, host, port = await listen(config.listen)
        async with (
            listener or nullcontext(),
            _opened(plan, files, exits, listener, host, port) as resources,
        ):
            system = resources.system
            embedder = system.ports[resources.embedder.address]
            embedder.library = CheckedLibrary(system.library, loop)
            helpers.interrupt(resources.tasks, embedder.abort)
            created(run := RunningCluster(plan, memory, resources))
            exits.callback(run.faults.ended)
            async with _serving(run, listener):
                with serving_embedder(
                    run.app, lambda: run.program_wiring().client_host, resources.tasks
                ) as url:
                    run.url = url or run.url
                    yield
        if config.data_dir is None:
            # Nearly all of the temporary directory: on the loop, this could take seconds.
            for roots in list(files.glob("nodes/*/pods/*/containers")):
                await run_in_thread_or_inline(partial(remove_tree, roots.parent))


def _record_layout(plan: ClusterPlan) -> None:
    config, protocol = plan.config, plan.protocol.name if plan.protocol else ""
    if plan.keeps_store:
        check_store_layout(config.data_dir)
        record_master_count(config.data_dir, config.masters, str(config.quorum), protocol)
    record_nodes(config.data_dir, {node.name for node in config.nodes})


def _following_processes(
    config: ClusterConfig, memory: Memory, files: Path
) -> AbstractContextManager[None]:
    if not (real := [spec.name for spec in config.nodes if spec.runtime != "simulated"]):
        return nullcontext()
    return memory.properties.following([files / "nodes" / name for name in real])


@asynccontextmanager
async def _opened(
    plan: ClusterPlan, files: Path, exits: ExitStack, listener: Any, host: str, port: int
) -> AsyncIterator[Resources]:
    started_s = anyio.current_time()
    clock, network = plan.clock or HostClock(), plan.network or MemoryNetwork(plan.seed)
    api_at = (host, port) if listener is None else advertised_address(listener)
    async with open_pod_network(plan.config, plan.seed, api_at) as wiring:
        # Pods connect to the Service's address, and to the advertised one that `jwks_uri` names.
        keys = _keys(plan, (host, wiring.plan.api_address, wiring.api[0]), clock)
        async with (
            ActorSystem(network, clock, plan.seed) as system,
            Supervisor(system, name="cluster", intensity=RESTARTS_MAX) as root,
            system.client("client/embedder") as embedder,
            anyio.create_task_group() as tasks,
        ):
            yield Resources(
                files=files,
                exits=exits,
                url=f"https://{with_port(host, port)}" if listener is not None else "",
                started_s=started_s,
                wiring=wiring,
                keys=keys,
                network=network,
                system=system,
                root=root,
                embedder=embedder,
                tasks=tasks,
            )
            tasks.cancel_scope.cancel()
            # Kill all at once: one by one, each would wait on a loop the rest keep busy.
            for spec in plan.config.nodes:
                root.kill(f"node/{spec.name}")


def _keys(plan: ClusterPlan, hosts: tuple[str, ...], clock: Clock) -> ClusterKeys:
    entropy: Callable[[int], bytes] = (
        os.urandom if plan.config.seed is None else Random(f"{plan.seed}/keys").randbytes
    )
    return keys_for(plan.config.data_dir, hosts, now_s=clock.certificate_time(), entropy=entropy)


@asynccontextmanager
async def _serving(run: RunningCluster, listener: Any) -> AsyncIterator[None]:
    tasks, lazy = run.resources.tasks, plan_lazy_leases(run)
    waves = start_machines(run, lazy)
    run.faults.connect(tasks, run.client, lambda: run.health.leader)
    for each in filter(None, (listener, run.wiring.listener)):
        tls = server_context(run.keys.server, run.keys.authority.certificate_pem)
        tasks.start_soon(partial(serve, run.app, each, tls=tls))
    await wait_ready(
        run.config,
        run.client,
        run.health,
        run.faults,
        run.app,
        waves,
        timeout_s=run.plan.ready_timeout_s,
        engine=run.plan.engine is not None,
        hint=_why_no_restart(run),
    )
    tasks.start_soon(run.health.run, lazy.is_active_for_masters if lazy else bool)
    has_python = any(isinstance(image, PythonImage) for image in run.config.images.values())
    if has_python and any(spec.runtime != "simulated" for spec in run.config.nodes):
        tasks.start_soon(run.memory.properties.watch)
    run.wiring.start(tasks, run.resources.root, run.client, run.faults)
    async with _across_restarts(run):
        yield
        run.faults.stopping()


def _why_no_restart(run: RunningCluster) -> str:
    protocol = run.plan.protocol
    if protocol and not protocol.node.recovers and (run.memory.has_run or run.config.data_dir):
        return f"{protocol.name} does not survive a stop of all its nodes"
    return ""


@asynccontextmanager
async def _across_restarts(run: RunningCluster) -> AsyncIterator[None]:
    """Outlast the previous run's statuses; stop containers gracefully if a next may follow."""
    plan, machines, timings = run.plan, run.faults.machines, run.config.timings
    if plan.is_durable or plan.disks.is_restored or run.memory.has_run:
        from kube_actors.cluster.restart import wait_for_current_status

        # The controllers may first have to wait for the previous leader's Lease to expire.
        patience_s = timings.lease_duration_s + timings.renew_deadline_s
        await wait_for_current_status(
            run.client,
            machines,
            patience_s,
            run.config.runs_controller,
            owns_store=plan.engine is None,
        )
    run.memory.has_run = True
    system, stopped = run.resources.system, machines.values() if plan.is_durable else ()
    grace_s, is_recorded = timings.shutdown_grace_s, run.config.data_dir is not None
    async with stopping_containers(system, stopped, grace_s, is_recorded=is_recorded):
        try:
            yield
        finally:
            run.memory.shutdown.note_stop(machines.values(), run.faults.powered_off)
            if run.programs is not None:
                run.programs.programs.storage.is_closing = True
