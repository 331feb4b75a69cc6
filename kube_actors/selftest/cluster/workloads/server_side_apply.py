"""Workload of server-side appliers that share one object, vary their fields and never force.

``applied_fields_kept`` checks the result.
"""

from random import Random

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.client import Client
from kube_actors.selftest.cluster.simulator import ClusterSimulation

APPLIERS = 2
_FIELDS = "abcd"
_VALUES = "xyz"


async def apply_concurrently(simulation: ClusterSimulation) -> None:
    """Run the appliers, each through its own apiserver, until cancelled."""
    async with anyio.create_task_group() as appliers:
        for number in range(1, APPLIERS + 1):
            appliers.start_soon(_run_client, simulation, number)


async def _run_client(simulation: ClusterSimulation, number: int) -> None:
    client_name = f"client/applier-{number}"
    async with simulation.client(client_name, number) as client:
        await _apply(client, f"applier-{number}", Random(f"{simulation.seed}/{client_name}"))


async def _apply(client: Client, manager: str, random: Random) -> None:
    """Keep applying up to two random fields of the shared ConfigMap, as ``manager``."""
    while True:
        await anyio.sleep(random.uniform(0.05, 0.4))
        names = random.sample(_FIELDS, random.randint(0, 2))
        configmap = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": "shared"},
            "data": {name: random.choice(_VALUES) for name in names},
        }
        try:
            await client.patch("configmaps", "shared", configmap, type="apply", manager=manager)
        except (StatusError, ActorError):
            # A conflict, or a fault interfered.
            continue
