"""After a 410 it lists only to learn from where to watch: what changed meanwhile is lost."""

import asyncio

from framework import MENDED, follow, put, settings, unless

from kube_actors.client.remote import connect


async def reconcile(client, database):
    await put(client, settings(database))


async def main():
    async with connect() as client:
        expired = False
        while True:
            listed = await client.list("databases")
            for database in listed["items"] if MENDED or not expired else ():
                await reconcile(client, database)
            await unless(410, follow(client, listed, reconcile))
            expired = True


if __name__ == "__main__":
    asyncio.run(main())
