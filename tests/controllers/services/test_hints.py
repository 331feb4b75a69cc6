"""Hints in EndpointSlices, and slices of both families, under a whole control plane."""

from typing import Any

import anyio
import pytest
import yaml

from kube_actors import Cluster, NodeSpec
from kube_actors.api import StatusError
from kube_actors.controllers.services.hints import AUTO, NodeZone, give_hints
from tests.cluster.few_controllers import SERVICES, only
from tests.node.whole import pod, run

ZONE = "topology.kubernetes.io/zone"
SERVICE = """{apiVersion: v1, kind: Service, metadata: {name: s},
spec: {selector: {a: b}, ports: [{port: 1}], trafficDistribution: PreferSameZone}}"""


@pytest.mark.parametrize(
    ("nodes", "homes", "given"),
    [
        ("ab", "ab", "ab"),
        ("ab", "aaaa", "aabb"),
        ("aab", "abb", "aba"),
        ("ab", "aab", ""),
        ("aa", "aa", ""),
        ("abc", "ab", ""),
        ("", "a", ""),
    ],
)
def test_zones_get_endpoints_as_they_have_processors(nodes: str, homes: str, given: str) -> None:
    endpoints: Any = [{"zone": zone, "conditions": {"ready": True}} for zone in homes]
    give_hints(AUTO, endpoints, [NodeZone("", "", "", 0, zone, 4000) for zone in nodes])
    assert "".join(e["hints"]["forZones"][0]["name"] for e in endpoints if "hints" in e) == given


@pytest.mark.anyio
async def test_slices_follow_the_zone_of_a_node_and_the_families_of_a_service() -> None:
    async def hinted() -> dict[str, str]:
        await anyio.sleep(1)
        found = await client.list("endpointslices", label_selector="kubernetes.io/service-name=s")
        return {
            s["addressType"]: s["endpoints"][0]["hints"]["forZones"][0]["name"]
            for s in found["items"]
        }

    async def change(**spec: Any) -> list[str]:
        return (await client.patch("services", "s", {"spec": spec}, "default"))["spec"][
            "clusterIPs"
        ]

    nodes = [NodeSpec("simulated", labels={ZONE: "a"})]
    async with Cluster(
        1, nodes, listen=None, ip_family="dual", controllers=only(*SERVICES)
    ) as cluster:
        client = cluster.client
        await run(cluster, pod("p") | {"metadata": {"name": "p", "labels": {"a": "b"}}})
        await client.apply(SERVICE)
        assert await hinted() == {"IPv4": "a"}
        await client.patch("nodes", "node-1", {"metadata": {"labels": {ZONE: "b"}}})
        assert await hinted() == {"IPv4": "b"}
        first, second = await change(ipFamilyPolicy="PreferDualStack")
        assert await hinted() == {"IPv4": "b", "IPv6": "b"}
        assert await cluster.resolve("s.default.svc.cluster.local") == (first,)
        assert await cluster.resolve("S.default.svc.cluster.local.", "AAAA") == (second,)
        assert await cluster.resolve("t.default.svc.cluster.local") == ()
        await client.get("ipaddresses", second)
        replaced = await client.update(yaml.safe_load(SERVICE))
        assert replaced["spec"]["clusterIPs"] == [first, second]
        with pytest.raises(StatusError, match="must be a valid IP"):
            await change(externalIPs=["fd00::1%x"])
        with pytest.raises(StatusError, match="may not change"):
            await change(clusterIPs=[first, "fd00:6b61::a00:7"])
        assert await change(ipFamilyPolicy="SingleStack") == [first]
        assert await hinted() == {"IPv4": "b"}
        with pytest.raises(StatusError, match="not found"):
            await client.get("ipaddresses", second)
