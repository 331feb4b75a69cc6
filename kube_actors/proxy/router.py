"""Routes to Services for programs that run in the network namespace of the cluster's router."""

import anyio
from anyio.abc import TaskStatus

from kube_actors.api import stacked
from kube_actors.client import Client
from kube_actors.net.namespaces import NodeNetwork
from kube_actors.proxy.nftables import Nftables
from kube_actors.proxy.table import RoutingTable


async def route_services(
    client: Client, router: NodeNetwork, service_cidr: str, task_status: TaskStatus[None]
) -> None:
    """Keep the router's rules for cluster IPs up to date, until cancelled. Raises OSError.

    A connection then goes straight to its pod, so it survives the loss of every other node.
    """
    fabric = router.fabric
    both = (stacked(each, fabric.dual_stack) for each in (service_cidr, router.address))
    # The kernel needs a route before it lets the rules change the destination.
    routes = (f"route replace {cidr} dev lo src {own}" for cidr, own in zip(*both, strict=True))
    await fabric.run(router.number, "ip -batch -", routes)
    table, kernel = RoutingTable(client, "", "", apart=False), Nftables(router)
    async with anyio.create_task_group() as tasks:
        await table.start(tasks)
        await kernel.apply(table.routes())
        task_status.started()
        while True:
            await table.changed()
            await kernel.apply(table.routes())
