"""Starts the masters and nodes of a one-process cluster."""

from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING

import attrs

from kube_actors.actor import (
    Actor,
    Child,
)
from kube_actors.api import BUILTIN
from kube_actors.apiserver import ApiServerConfig
from kube_actors.client import LazyLeases
from kube_actors.cluster.config.nodes import NodeSpec
from kube_actors.cluster.faults import Machine
from kube_actors.cluster.master import MasterPlan, api_config, run_master
from kube_actors.cluster.node import plan_node, run_node
from kube_actors.cluster.readiness import (
    start_in_batches,
)
from kube_actors.cluster.running import RunningCluster

if TYPE_CHECKING:
    from kube_actors.store.member.pluggable import ProtocolGroup


def start_machines(run: RunningCluster, lazy_leases: LazyLeases | None) -> Iterator[None]:
    """Start the masters and the first wave of nodes; return the waves that are left."""
    plan, config = run.plan, run.config
    api = api_config(config, run.wiring, run.keys)
    api = attrs.evolve(api, lazy_leases=lazy_leases, **plan.api_settings)
    if plan.programs:
        api = attrs.evolve(api, coroutine_pods=run.program_wiring())
    group = None
    if plan.protocol and run.monitor:
        from kube_actors.store.member.pluggable import ProtocolGroup

        group = ProtocolGroup(plan.protocol, plan.order, run.monitor)
    for number in range(1, config.masters + 1):
        _start_master(run, number, api, group)
    start = partial(_start_node, run, lazy_leases, config.runs_controller("attachdetach"))
    waves = start_in_batches([partial(start, *each) for each in enumerate(config.nodes, 1)])
    next(waves, None)
    if plan.kwok:
        run.resources.root.start(plan.kwok)
    return waves


def plan_lazy_leases(run: RunningCluster) -> LazyLeases | None:
    """Return the Lease renewals that may stay unwritten, if the cluster allows any."""
    config = run.config
    leases = BUILTIN.find("leases")
    admission = any(each.matches("UPDATE", leases, "") for each in config.admission)
    # Each of these sees every renewal.
    if not config.timings.lazy_leases or config.audit or admission or run.plan.engine:
        return None
    from kube_actors.cluster.calm import Calm

    return Calm(config, run.faults, run.actor).leases


async def _fail(error: Exception) -> None:
    raise error


def _start_master(
    run: RunningCluster, number: int, api: ApiServerConfig, group: "ProtocolGroup | None"
) -> None:
    config, resources = run.config, run.resources
    plan = MasterPlan(
        number=number,
        masters=config.masters,
        timings=config.timings,
        disk=lambda: run.faults.disks.wrap(number, run.plan.disks.open(number)),
        api=api,
        authority=run.keys.authority,
        engine=run.plan.engine,
        quota_bytes=config.quota_bytes,
        scheduler=config.scheduler,
        controllers=config.controllers,
        raft=config.raft,
        schedules=config.schedules,
        group=group,
        livelocked=lambda error: resources.tasks.start_soon(_fail, error),
    )
    machine = run.faults.machines[plan.name] = Machine(plan.name)

    async def serve(actor: Actor) -> None:
        await run_master(resources.system, plan, machine, run.app)

    resources.root.start(Child(plan.name, serve))


def _start_node(
    run: RunningCluster, lazy_leases: LazyLeases | None, attaches: bool, number: int, spec: NodeSpec
) -> None:
    config, resources = run.config, run.resources
    node = attrs.evolve(
        plan_node(spec, number, run.wiring, config.addresses("apiserver"), config.timings),
        lazy_leases=lazy_leases,
        awaits_attachments=attaches,
        image_policy=config.image_policy,
        release=config.release,
    )
    if run.plan.programs and not node.real:
        node = attrs.evolve(node, programs=run.program_wiring())
    machine = Machine(node.name, labels=spec.labels, uses_cri=spec.runtime == "cri")
    machine.is_simulated = not node.real
    run.memory.shutdown.inform(machine)
    machine.has_own_network = node.network is not None
    run.faults.machines[node.name] = machine
    serve = partial(run_node, resources.system, node, machine, resources.files, config.images)
    resources.root.start(Child(node.name, serve, passivates=node.programs is None))
