"""Graceful stop: containers get their preStop hooks and stop signals before their nodes end."""

from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, suppress

import anyio

from kube_actors.actor import ActorError, ActorSystem
from kube_actors.client import StopContainers
from kube_actors.cluster.faults import Machine
from kube_actors.node.runtimes import RunsPrograms

_MARGIN_S = 2.0
"""A container whose preStop hook uses up the grace period still gets this long after its signal."""


@asynccontextmanager
async def stopping_containers(
    system: ActorSystem, machines: Iterable[Machine], grace_s: float
) -> AsyncIterator[None]:
    """Stop the machines' containers within ``grace_s`` when the block ends, unless cancelled."""
    try:
        yield
    except (Exception, KeyboardInterrupt, SystemExit):
        await _stop_all(system, machines, grace_s)
        raise
    await _stop_all(system, machines, grace_s)


async def _stop_all(system: ActorSystem, machines: Iterable[Machine], grace_s: float) -> None:
    if nodes := [machine.name.removeprefix("node/") for machine in filter(_runs_code, machines)]:
        async with anyio.create_task_group() as tasks:
            for node in nodes:
                tasks.start_soon(_stop_node, system, node, grace_s)


def _runs_code(machine: Machine) -> bool:
    runtime = machine.runtime
    if runtime is None or not runtime.sandboxes():
        return False
    return runtime.uses_files or isinstance(runtime, RunsPrograms)


async def _stop_node(system: ActorSystem, node: str, grace_s: float) -> None:
    # This address is on the node's own machine, so no partition separates it from the kubelet.
    async with system.client(f"power/{node}/stop") as actor:
        with suppress(ActorError):
            request = StopContainers(float(grace_s))
            await actor.call(f"kubelet/{node}", request, timeout_s=grace_s + _MARGIN_S)
