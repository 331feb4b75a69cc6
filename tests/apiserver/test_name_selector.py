"""A selector on the name hides other objects, also across all namespaces."""

import orjson
import pytest

from kube_actors import Cluster
from tests.cluster.few_controllers import only


@pytest.mark.anyio
async def test_a_watch_of_one_name_in_all_namespaces_begins_with_only_that_name():
    async with Cluster(1, 0, listen=None, controllers=only()) as cluster:
        for namespace in ("default", "kube-system"):
            for name in ("other", "wanted"):
                metadata = {"name": name, "namespace": namespace}
                secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata}
                await cluster.client.create(secret)
        async with cluster.client.watch("secrets", field_selector="metadata.name=wanted") as watch:
            first = [orjson.loads((await anext(watch)).object) for _ in range(2)]
    assert [secret["metadata"]["name"] for secret in first] == ["wanted", "wanted"]
