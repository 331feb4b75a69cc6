"""Counts its shards in a cache, which may not show its own latest writes yet."""

import asyncio
import json
from contextlib import suppress

from framework import MENDED, operate, part, unless

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.client.remote import connect

shards = set()


async def keep_cache():
    async with connect() as client:
        while True:
            with suppress(StatusError, ActorError):
                async with client.watch("secrets", "default", initial_events=True) as events:
                    async for event in events:
                        if event.type == "ADDED":
                            shards.add(json.loads(bytes(event.object))["metadata"]["name"])
            await asyncio.sleep(0.5)


async def reconcile(client, database):
    for number in range(0 if MENDED else len(shards), database["spec"]["size"]):
        # A name that says which it is cannot be made twice.
        name = f"shard-{number}" if MENDED else "shard-"
        await unless(409, client.create(part(database, name, "Secret")))


async def main():
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(keep_cache())
        await asyncio.sleep(0.5)
        await operate(reconcile)


if __name__ == "__main__":
    asyncio.run(main())
