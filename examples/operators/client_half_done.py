"""With kubernetes_asyncio: assumes that both of its objects exist if the first one does."""

import asyncio

from framework import MENDED, part
from kubernetes_asyncio import client, config, watch


async def reconcile(core, database):
    for name in ("settings", "schema"):
        try:
            namespace = database["metadata"]["namespace"]
            await core.create_namespaced_config_map(namespace, part(database, name))
        except client.ApiException as error:
            if error.status != 409:
                raise
            if not MENDED:
                return


async def main():
    await config.load_kube_config()
    async with client.ApiClient() as api, watch.Watch() as watcher:
        listing = client.CustomObjectsApi(api).list_cluster_custom_object
        async for event in watcher.stream(listing, "example.com", "v1", "databases"):
            if event["type"] != "DELETED":
                await reconcile(client.CoreV1Api(api), event["object"])


if __name__ == "__main__":
    asyncio.run(main())
