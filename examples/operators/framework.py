"""A correct list-and-watch loop over Databases, which this folder's operators share.

Each has one bug, and with MENDED=1 in its environment it has none. They run against any cluster.
"""

import json
import os
from contextlib import suppress

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.client.remote import connect

MENDED = bool(os.environ.get("MENDED"))


async def operate(reconcile, version=""):
    """List, watch, and after any failure begin again; version "0" lists as client-go does."""
    async with connect() as client:
        while True:
            with suppress(StatusError, ActorError):
                listed = await client.list("databases", resource_version=version)
                for database in listed["items"]:
                    await reconcile(client, database)
                await follow(client, listed, reconcile)
            await anyio.sleep(0.5)


async def follow(client, listed, reconcile):
    since = listed["metadata"]["resourceVersion"]
    async with client.watch("databases", resource_version=since) as events:
        async for event in events:
            if event.type != "DELETED":
                await reconcile(client, json.loads(bytes(event.object)))


def part(database, suffix, kind="ConfigMap", **fields):
    """An object that belongs to a Database, and is collected with it."""
    meta = database["metadata"]
    owner = {"apiVersion": "example.com/v1", "kind": "Database"}
    metadata = {
        "generateName" if suffix.endswith("-") else "name": f"{meta['name']}-{suffix}",
        "namespace": meta["namespace"],
        "ownerReferences": [{**owner, "name": meta["name"], "uid": meta["uid"]}],
    }
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields}


def settings(database):
    return part(database, "settings", data={"size": str(database["spec"]["size"])})


async def unless(code, request):
    """Return the response, or None if the request fails with that status code."""
    try:
        return await request
    except StatusError as error:
        if error.code != code:
            raise
    return None


async def read(client, obj):
    meta = obj["metadata"]
    return await unless(404, client.get(obj["kind"], meta["name"], meta.get("namespace")))


async def put(client, obj):
    """Create or update. The resourceVersion keeps a delayed request from undoing a later one."""
    if found := await read(client, obj):
        obj["metadata"]["resourceVersion"] = found["metadata"]["resourceVersion"]
    await (client.update if found else client.create)(obj)


async def delete(client, obj):
    """Delete an object, with its UID as a precondition if it has one."""
    meta = obj["metadata"]
    await client.delete(obj["kind"], meta["name"], meta.get("namespace"), uid=meta.get("uid"))


async def hold(client, database, held):
    """Add or remove our finalizer."""
    if held != bool(database["metadata"].get("finalizers")):
        database["metadata"]["finalizers"] = ["example.com/clean-up"] if held else []
        await client.update(database)
