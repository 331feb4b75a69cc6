"""Treats a 404 during clean-up as an error, so a retry never removes the finalizer."""

import asyncio

from framework import MENDED, delete, hold, operate, settings, unless


async def reconcile(client, database):
    if "deletionTimestamp" in database["metadata"]:
        deletion = delete(client, settings(database))
        await (unless(404, deletion) if MENDED else deletion)
        await hold(client, database, False)
    else:
        await hold(client, database, True)
        await client.apply(settings(database))


if __name__ == "__main__":
    asyncio.run(operate(reconcile))
