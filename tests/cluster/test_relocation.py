"""A cluster that begins with another's store hands out only addresses of its own."""

import re
from ipaddress import ip_network
from itertools import count
from typing import Any

import anyio
import attrs
import orjson
import pytest

from kube_actors import Cluster
from kube_actors.apiserver.bootstrap import relocation
from kube_actors.apiserver.bootstrap.former_addresses import (
    Move,
    cleared_node,
    cleared_pod,
    moved_endpoints,
    moved_service,
    moved_slice,
)
from kube_actors.cluster.addresses import real_plan

MOVE = Move("127.20.0.0/20", ("127.30.0.0/20",), added=("192.168.0.0/24", "127.5.0.0/24"))
APP = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: web}]}
"""
KINDS = ("services", "ipaddresses", "servicecidrs", "nodes", "pods", "endpoints", "endpointslices")


def service(*ips: str, **spec: Any) -> dict[str, Any]:
    families = ["IPv6" if ":" in ip else "IPv4" for ip in ips]
    return {"spec": {"clusterIP": ips[0], "clusterIPs": list(ips), "ipFamilies": families, **spec}}


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (service("127.20.3.7"), service("127.30.3.7")),
        (service("240.20.0.10"), service("127.30.0.10")),
        (service("127.20.0.99"), service("127.30.5.188")),
        (service("10.0.200.1"), service("127.30.4.56")),
        (service("127.5.0.7"), service("127.30.0.7")),
        (service("fd00:6b61::a00:107"), service("127.30.1.7")),
        (
            service("fd00:6b61::a00:107", "10.0.0.40", ipFamilyPolicy="RequireDualStack"),
            service("127.30.0.40", ipFamilyPolicy="PreferDualStack"),
        ),
        (
            service("127.30.0.5", externalIPs=["127.20.16.1", "10.1.0.1"]),
            service("127.30.0.5", externalIPs=["127.30.16.1", "10.1.0.1"]),
        ),
        (
            service("127.20.0.5") | {"status": {"loadBalancer": {"ingress": [{"ip": "a"}]}}},
            service("127.30.0.5") | {"status": {"loadBalancer": {}}},
        ),
        (service("192.168.0.7"), None),
        (service("None"), None),
        ({"spec": {"type": "ExternalName"}}, None),
    ],
)
def test_a_service_keeps_its_offset_where_that_is_free(before: Any, after: Any) -> None:
    assert moved_service(before, MOVE, {"127.30.0.99"}) == after
    assert moved_service(after or before, MOVE, ()) is None


def test_services_that_do_not_fit_are_an_error() -> None:
    taken = set(map(str, ip_network("127.30.0.0/20")))
    with pytest.raises(ValueError, match=r"do not fit into 127\.30\.0\.0/20"):
        moved_service(service("10.0.0.7"), MOVE, taken)


@pytest.mark.parametrize(
    ("ip", "stale"),
    [("127.20.32.2", True), ("10.64.0.2", True), ("127.30.32.2", False), ("10.130.0.2", False)],
)
def test_what_a_former_kubelet_gave_out_is_taken_back(ip: str, stale: bool) -> None:
    ready = [{"type": "Ready", "status": "True"}]
    unready = [{"type": "Ready", "status": "False", "lastTransitionTime": "now"}]
    of_pod = {"targetRef": {"kind": "Pod"}}
    named = {"metadata": {"name": "gone"}}
    node = {**named, "spec": {"podCIDRs": [f"{ip}/32"]}, "status": {"conditions": ready}}
    pod = {"status": {"podIP": ip, "podIPs": [{"ip": ip}], "conditions": ready}}
    found = [
        cleared_node(node, MOVE),
        cleared_pod(pod, MOVE, "now"),
        moved_slice({"endpoints": [{"addresses": [ip], **of_pod}]}, MOVE),
        moved_endpoints({"subsets": [{"addresses": [{"ip": ip, **of_pod}]}]}, MOVE),
    ]
    cleared = [
        {**named, "spec": {}, "status": {"conditions": []}},
        {"status": {"conditions": unready}},
        {"endpoints": []},
        {"subsets": []},
    ]
    assert found == (cleared if stale else [None] * 4)


def test_a_users_endpoints_leave_only_the_former_block() -> None:
    def endpoints(*ips: str) -> dict[str, Any]:
        return {"subsets": [{"addresses": [{"ip": ip} for ip in ips], "ports": [{"port": 1}]}]}

    others = ("127.0.0.1", "10.64.0.2")
    moved = moved_endpoints(endpoints("127.20.0.7", *others), MOVE)
    assert moved == endpoints("127.30.0.7", *others)


async def addresses_of(cluster: Cluster) -> set[str]:
    listed = [(await cluster.client.list(kind))["items"] for kind in KINDS]
    for each in (each for items in listed for each in items):
        each["metadata"].pop("managedFields", None)
    return set(re.findall(r'"(\d+\.\d+)\.\d+\.\d+[/"]', orjson.dumps(listed).decode()))


@pytest.mark.system
@pytest.mark.anyio
async def test_a_snapshot_is_moved_whole_though_its_apiservers_race_and_crash(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def plan(block: int) -> None:
        unbound = attrs.evolve(real_plan(block), real=False)
        for module in ("claiming", "wiring"):
            monkeypatch.setattr(f"kube_actors.cluster.addresses.{module}.SIMULATED_PLAN", unbound)

    async def commit(*arguments: Any) -> bool:
        if next(commits) in (4, 7):
            raise RuntimeError("interrupted")
        return await real_commit(*arguments)

    names, ports = [f"s{number}" for number in range(20)], [{"port": 80}]
    plan(20)
    async with Cluster(1, 2, runtime="simulated", listen=None, seed=1) as first:
        await first.client.apply(APP)
        for name in names:
            spec = {"ports": ports, "selector": {"app": "web"} if name == "s0" else {}}
            made = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}
            await first.client.apply(made)
        await first.wait_for("deployment/web", "Available")
        await first.resolve("s0.default.svc.cluster.local")
        assert await addresses_of(first) == {"127.0", "127.20"}
        saved = await first.snapshot()
    plan(30)
    commits, real_commit = count(), relocation._commit
    monkeypatch.setattr(relocation, "_commit", commit)
    async with Cluster(3, 1, runtime="simulated", listen=None, seed=1, snapshot=saved) as second:
        assert "127.20" not in await addresses_of(second)
        node = await second.client.get("nodes", "node-1")
        assert node["spec"]["podCIDRs"] == ["127.30.32.0/25"]
        services = (await second.client.list("services"))["items"]
        reserved = (await second.client.list("ipaddresses"))["items"]
        held = {each["metadata"]["name"]: each["spec"]["clusterIP"] for each in services}
        assert held == {
            each["spec"]["parentRef"]["name"]: each["metadata"]["name"] for each in reserved
        }
        assert (len(held), held["kubernetes"], held["kube-dns"]) == (
            22,
            "127.30.0.1",
            "127.30.0.10",
        )
        assert await second.resolve("s0.default.svc.cluster.local") == (held["s0"],)
        await anyio.sleep(5)
        [subset] = (await second.client.get("endpoints", "s0", "default"))["subsets"]
        assert [each["ip"][:10] for each in subset["addresses"]] == ["127.30.32."]
