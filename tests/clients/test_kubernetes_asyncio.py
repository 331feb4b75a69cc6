"""kubernetes_asyncio, the official client's sibling on aiohttp, against a real `kube-actors up`."""

import pytest
from kubernetes_asyncio import client, config, watch

from tests.kubectl.conftest import Kubectl

pytestmark = [pytest.mark.real_time, pytest.mark.system("kubectl")]


@pytest.fixture
def anyio_backend() -> tuple[str, dict[str, object]]:
    """It knows asyncio only."""
    return "asyncio", {}


@pytest.mark.anyio
async def test_objects_live(kubectl: Kubectl, widgets: None) -> None:
    space = kubectl.namespace
    async with await config.new_client_from_config(str(kubectl.kubeconfig)) as api:
        core, custom = client.CoreV1Api(api), client.CustomObjectsApi(api)
        made = await core.create_namespaced_config_map(
            space, client.V1ConfigMap(metadata=client.V1ObjectMeta(name="a"), data={"k": "1"})
        )
        await core.patch_namespaced_config_map("a", space, {"data": {"k": "2"}})
        await core.delete_namespaced_config_map("a", space)
        seen = []
        version = made.metadata.resource_version
        async with watch.Watch().stream(
            core.list_namespaced_config_map, space, resource_version=version
        ) as stream:
            async for event in stream:
                seen.append((event["type"], event["object"].data))
                if event["type"] == "DELETED":
                    break
        assert seen == [("MODIFIED", {"k": "2"}), ("DELETED", {"k": "2"})]

        where = ("clients.example.com", "v1", space, "widgets")
        body = {"apiVersion": "clients.example.com/v1", "kind": "Widget"}
        await custom.create_namespaced_custom_object(
            *where, {**body, "metadata": {"name": "w"}, "spec": {"size": 1}}
        )
        await custom.patch_namespaced_custom_object_status(
            *where, "w", {"status": {"ready": True}}, _content_type="application/merge-patch+json"
        )
        listed = await custom.list_namespaced_custom_object(*where)
        (found,) = listed["items"]
        assert found["spec"] == {"size": 1, "color": "grey"}
        assert found["status"] == {"ready": True}
        await custom.delete_namespaced_custom_object(*where, "w")
        assert (await custom.list_namespaced_custom_object(*where))["items"] == []
