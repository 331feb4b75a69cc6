"""With kr8s: cleans up on DELETED events, which it misses while it is not watching."""

import asyncio

import kr8s
from framework import MENDED, part
from kr8s.asyncio.objects import ConfigMap, new_class

Database = new_class("Database", "example.com/v1")


async def main():
    api = await kr8s.asyncio.api()
    async for event, database in api.watch(Database):
        wanted = part(database.raw, "settings")
        if not MENDED:
            del wanted["metadata"]["ownerReferences"]
        settings = await ConfigMap(wanted, api=api)
        if event == "DELETED" and not MENDED:
            await settings.delete()
        elif event == "ADDED" and not await settings.exists():
            await settings.create()


if __name__ == "__main__":
    asyncio.run(main())
