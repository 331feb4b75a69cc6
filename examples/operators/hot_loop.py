"""Writes the current time into the status, which triggers its next reconcile."""

import asyncio
from datetime import UTC, datetime

from framework import MENDED, operate


async def reconcile(client, database):
    size = database["spec"]["size"]
    if not MENDED or database.get("status", {}).get("size") != size:
        database["status"] = {"size": size, "checked": datetime.now(UTC).isoformat()}
        await client.update_status(database)


if __name__ == "__main__":
    asyncio.run(operate(reconcile))
