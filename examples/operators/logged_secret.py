"""Logs the Secret that it failed to create, password included."""

import asyncio
import secrets

from framework import MENDED, operate, part, unless

from kube_actors.api import StatusError


async def reconcile(client, database):
    login = part(database, "login", "Secret", stringData={"password": secrets.token_hex()})
    try:
        await unless(409, client.create(login))
    except StatusError:
        print("could not make", login["metadata"]["name"] if MENDED else login)
        raise


if __name__ == "__main__":
    asyncio.run(operate(reconcile))
