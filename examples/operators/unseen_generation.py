"""Reports the newest generation as observed, although it reconciled an older one."""

import asyncio

from framework import MENDED, operate, put, read, settings


async def reconcile(client, database):
    database = await read(client, database)
    if database and database.get("status", {}).get("done") != database["metadata"]["generation"]:
        await put(client, settings(database))
        # Read anew to be spared a conflict: which was there to say just this.
        database = database if MENDED else await read(client, database)
        database["status"] = {"done": database["metadata"]["generation"]}
        await client.update_status(database)


if __name__ == "__main__":
    asyncio.run(operate(reconcile))
