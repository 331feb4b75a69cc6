"""The published CAs are those of the running cluster."""

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.api import Object
from tests.cluster.few_controllers import only

pytestmark = pytest.mark.anyio
CONFIG_MAP = ("configmaps", "extension-apiserver-authentication")


async def published(cluster: Cluster) -> Object:
    await anyio.sleep(2)
    return (await cluster.client.get(*CONFIG_MAP, "kube-system"))["data"]


async def test_a_restore_replaces_the_former_cas() -> None:
    async with Cluster(1, 0, listen=None, seed=1, controllers=only()) as first:
        former, snapshot = await published(first), await first.snapshot()
    async with Cluster(1, 0, listen=None, seed=2, snapshot=snapshot, controllers=only()) as second:
        current, authority = await published(second), second.keys.authority.certificate_pem.decode()
        bundles = await second.client.items("clustertrustbundles")
    assert current["client-ca-file"] == authority != former["client-ca-file"]
    assert former["requestheader-client-ca-file"] not in current["requestheader-client-ca-file"]
    assert [bundle["spec"]["trustBundle"] for bundle in bundles] == [authority]


async def test_a_deleted_or_overwritten_ca_is_published_again() -> None:
    async with Cluster(1, 0, listen=None, controllers=only()) as cluster:
        original = await published(cluster)
        await cluster.client.delete(*CONFIG_MAP, "kube-system")
        assert await published(cluster) == original
        patch = {"data": {"client-ca-file": "other", "requestheader-client-ca-file": None}}
        await cluster.client.patch(*CONFIG_MAP, patch, "kube-system")
        both = original["client-ca-file"] + "other"
        assert await published(cluster) == original | {"client-ca-file": both}
