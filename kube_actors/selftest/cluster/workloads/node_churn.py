"""Workload that adds and removes Nodes without kubelets, whose names all map to the same
pod CIDR.
"""

from contextlib import suppress
from itertools import count, islice
from random import Random

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.client import Client
from kube_actors.controllers.nodes import first_block
from kube_actors.selftest.cluster.simulator import ClusterSimulation

NODES = 3


async def churn_nodes(simulation: ClusterSimulation) -> None:
    """Add and remove each node repeatedly during the fault phase."""
    with anyio.move_on_after(simulation.plan.shape.faults_s):
        await simulation.run_clients("guest", NODES, _churn_node)


async def _churn_node(client: Client, number: int, random: Random) -> None:
    """Create and delete one Node at random, until cancelled."""
    colliding_names = (name for name in map("guest-{}".format, count()) if first_block(name) == 0)
    name = next(islice(colliding_names, number - 1, None))
    while True:
        await anyio.sleep(random.uniform(0.05, 1.0))
        with suppress(StatusError, ActorError):
            if random.random() < 0.4:
                await client.delete("nodes", name)
            else:
                await client.create(
                    {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}}
                )
