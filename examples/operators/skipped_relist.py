"""After a 410, resumes its watch without reconciling the list, and so misses changes."""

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
