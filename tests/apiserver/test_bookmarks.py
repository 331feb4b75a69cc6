"""A bookmark has the type that its watch asked for, or client-go cannot decode it."""

import anyio
import orjson
import pytest

from kube_actors import Cluster
from kube_actors.client import ApiRequest, Watch
from tests.cluster.few_controllers import only

DEFINITION = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gears.a.test}
spec:
  group: a.test
  scope: Cluster
  names: {plural: gears, kind: Gear}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
  - {name: v2, served: true, storage: false, schema: {openAPIV3Schema: {type: object}}}
"""
AS = "application/json;g=meta.k8s.io;v=v1;as="
TYPES = {
    ("a.test/v1/gears", ""): "a.test/v1 Gear",
    ("a.test/v2/gears", ""): "a.test/v2 Gear",
    ("a.test/v2/gears", f"{AS}PartialObjectMetadata"): "meta.k8s.io/v1 PartialObjectMetadata",
    ("a.test/v2/gears", f"{AS}Table"): "meta.k8s.io/v1 Table",
    ("events.k8s.io/v1/events", ""): "events.k8s.io/v1 Event",
    ("autoscaling/v1/horizontalpodautoscalers", ""): "autoscaling/v1 HorizontalPodAutoscaler",
    ("autoscaling/v2/horizontalpodautoscalers", ""): "autoscaling/v2 HorizontalPodAutoscaler",
}


@pytest.mark.anyio
async def test_periodic_bookmarks_have_the_watched_version_and_kind() -> None:
    seen = {}

    async def watch(path: str, accept: str) -> None:
        query = (("watch", "true"), ("allowWatchBookmarks", "true"))
        request = ApiRequest("GET", f"/apis/{path}", query, accept=accept)
        async with Watch(cluster.client.transport, request) as events:
            while (event := await anext(events)).type != "BOOKMARK":
                pass
        bookmark = orjson.loads(event.object)
        assert bookmark["metadata"]["resourceVersion"] == str(event.resource_version)
        seen[path, accept] = f"{bookmark['apiVersion']} {bookmark['kind']}"

    async with (
        Cluster(1, 0, listen=None, controllers=only()) as cluster,
        anyio.create_task_group() as tasks,
    ):
        await cluster.client.apply(DEFINITION)
        await cluster.wait_for("crd/gears.a.test", "Established")
        for path, accept in TYPES:
            tasks.start_soon(watch, path, accept)
    assert seen == TYPES
