"""Nodes that come without pods' addresses get a block that nobody else has."""

from ipaddress import IPv4Network
from itertools import combinations

import anyio
import pytest

from kube_actors.api import Object
from kube_actors.controllers.nodes import ipam
from tests.node.whole import cluster_of, events

pytestmark = pytest.mark.anyio


def node(name: str, *blocks: str) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name},
        "spec": {"podCIDRs": blocks},
    }


async def test_no_two_overlap_and_who_finds_none_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ipam, "_BLOCKS", 16)
    async with cluster_of() as cluster:
        client = cluster.client
        await client.apply([node("wide", "10.128.0.0/22"), node("narrow", "10.128.9.64/26")])
        async with anyio.create_task_group() as tasks:
            for number in range(11):
                tasks.start_soon(client.create, node(f"n{number}"))
        await anyio.sleep(2)
        blocks = [IPv4Network(n["spec"]["podCIDR"]) for n in (await client.list("nodes"))["items"]]
        assert not any(a.overlaps(b) for a, b in combinations(blocks, 2))
        await client.create(node("late"))
        await anyio.sleep(2)
        assert await events(cluster, "CIDRNotAvailable")
        await client.delete("nodes", "narrow")
        await cluster.wait_for("node/late", "jsonpath={.spec.podCIDR}=10.128.9.0/24", timeout_s=2)
