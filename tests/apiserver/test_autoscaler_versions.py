"""A write through autoscaling/v1 keeps what only autoscaling/v2 can show."""

import pytest

from tests.apiserver.world import MERGE, world

pytestmark = pytest.mark.anyio

V1, V2 = (f"/apis/autoscaling/v{n}/namespaces/default/horizontalpodautoscalers" for n in (1, 2))
SPEC = {
    "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"},
    "maxReplicas": 3,
}


def utilization(resource, percentage):
    target = {"type": "Utilization", "averageUtilization": percentage}
    return {"type": "Resource", "resource": {"name": resource, "target": target}}


@pytest.mark.parametrize(
    ("method", "path", "body", "added"),
    [
        ("PATCH", "/a", {"spec": {"maxReplicas": 5}}, []),
        ("PATCH", "/a", {"spec": {"targetCPUUtilizationPercentage": 9}}, [utilization("cpu", 9)]),
        ("PATCH", "/a/status", {"status": {"desiredReplicas": 2}}, []),
        ("DELETE", "/a", None, []),
    ],
)
async def test_other_metrics_and_the_behavior_survive(method, path, body, added):
    spec = SPEC | {"metrics": [utilization("memory", 50)], "behavior": {}}
    async with world() as w:
        metadata = {"name": "a", "finalizers": ["a.b/held"]}
        before = await w.ok("POST", V2, {"metadata": metadata, "spec": spec})
        await w.ok(method, V1 + path, body, content_type=MERGE)
        after = await w.ok("GET", f"{V2}/a")
    assert after["metadata"]["resourceVersion"] != before["metadata"]["resourceVersion"]
    assert after["spec"]["metrics"] == [*spec["metrics"], *added]
    assert after["spec"]["behavior"] == before["spec"]["behavior"]


async def test_an_autoscaler_without_a_target_gets_the_default_one():
    async with world() as w:
        await w.ok("POST", V1, {"metadata": {"name": "a"}, "spec": SPEC})
        assert (await w.ok("GET", f"{V2}/a"))["spec"]["metrics"] == [utilization("cpu", 80)]
