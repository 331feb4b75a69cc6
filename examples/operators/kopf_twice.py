"""With kopf: a handler runs again if its success was not stored, and creates a duplicate."""

import kopf
from framework import MENDED, part
from kubernetes_asyncio import client, config


@kopf.on.create("example.com", "v1", "databases")
async def created(body, namespace, **_):
    async with await config.new_client_from_config() as api:
        try:
            backup = part(body, "backup" if MENDED else "backup-")
            await client.CoreV1Api(api).create_namespaced_config_map(namespace, backup)
        except client.ApiException as error:
            if error.status != 409:
                raise
