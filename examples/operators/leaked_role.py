"""Leaves a ClusterRole to the garbage collector, but a namespaced object cannot own one."""

import asyncio

from framework import MENDED, delete, hold, operate, part, unless


async def reconcile(client, database):
    role = part(database, "reader", "ClusterRole", apiVersion="rbac.authorization.k8s.io/v1")
    del role["metadata"]["namespace"]
    if "deletionTimestamp" in database["metadata"]:
        await unless(404, delete(client, role))
        await hold(client, database, False)
    else:
        await hold(client, database, MENDED)
        await client.apply(role)


if __name__ == "__main__":
    asyncio.run(operate(reconcile))
