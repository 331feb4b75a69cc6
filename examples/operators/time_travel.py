"""Deletes data by name, so a stale view of an earlier Database destroys the new one's."""

import asyncio

from framework import MENDED, delete, hold, operate, part, read, unless


async def reconcile(client, database):
    if MENDED and not (database := await read(client, database)):
        return
    if "deletionTimestamp" in database["metadata"]:
        data = part(database, "data")
        if not MENDED or (data := await read(client, data)):
            await unless(404, delete(client, data))
        await hold(client, database, False)
    else:
        await hold(client, database, True)
        await unless(409, client.create(part(database, "data")))


if __name__ == "__main__":
    asyncio.run(operate(reconcile, version="0"))
