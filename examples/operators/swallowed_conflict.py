"""Ignores a conflict, as if another writer had made the same change."""

import asyncio

from framework import MENDED, operate, read, settings, unless


async def reconcile(client, database):
    wanted = settings(database)
    found = await read(client, wanted) or await client.create(wanted)
    if found["data"] != wanted["data"]:
        update = client.update({**found, "data": wanted["data"]})
        await (update if MENDED else unless(409, update))


if __name__ == "__main__":
    asyncio.run(operate(reconcile))
