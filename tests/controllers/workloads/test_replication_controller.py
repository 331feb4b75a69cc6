"""A ReplicationController on a real API server."""

import pytest

from tests.controllers.objects import template
from tests.controllers.plane import plane

pytestmark = pytest.mark.anyio


async def test_it_scales_down_when_it_has_an_owner():
    async with plane() as p:
        p.start_controllers(only=("replication", "serviceaccount"))
        await p.until(lambda: p.client.get("sa", "default", "default"))
        owner = {"apiVersion": "a.b/v1", "kind": "App", "name": "a", "uid": "1", "controller": True}
        meta = {"name": "web", "namespace": "default", "ownerReferences": [owner]}
        spec = {"replicas": 2, "selector": {"app": "web"}, "template": template("web", "v1")}
        await p.client.create(
            {"apiVersion": "v1", "kind": "ReplicationController", "metadata": meta, "spec": spec}
        )

        async def has(replicas):
            return (await p.client.get("rc", "web", "default"))["status"].get(
                "replicas"
            ) == replicas

        await p.until(lambda: has(2))
        await p.client.patch("rc", "web", {"spec": {"replicas": 1}}, "default")
        await p.until(lambda: has(1))
        assert len(await p.client.items("pods", "default")) == 1
