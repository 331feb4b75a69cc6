"""Keeps generated passwords only in memory, so every restart changes them."""

import asyncio
import secrets
from collections import defaultdict

from framework import MENDED, operate, part, read

passwords = defaultdict(secrets.token_hex)


async def reconcile(client, database):
    data = {"password": passwords[database["metadata"]["uid"]]}
    login = part(database, "login", "Secret", stringData=data)
    if not (MENDED and await read(client, login)):
        await client.apply(login)


if __name__ == "__main__":
    asyncio.run(operate(reconcile))
