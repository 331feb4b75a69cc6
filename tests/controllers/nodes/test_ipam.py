"""Nodes that come without pods' addresses get a block that nobody else has."""

from ipaddress import IPv4Network
from itertools import combinations

import anyio
import pytest
from attrs import evolve

from kube_actors.api import Object
from kube_actors.controllers.loop import Round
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


def test_a_block_that_may_have_been_given_is_nobody_elses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ipam, "first_block", lambda name: 0)
    a, b = (ipam.NodeBlocks("", name, name, 1, ("none",)) for name in "ab")
    first = ipam.node_blocks(node("leaves", "10.128.0.0/24")).held
    round_ = Round(0.0, "")
    kept, sent = ipam.reconcile(ipam.Allocation([a], first.count, False, False), round_)
    # No answer came, and the view shows as yet only that the first block is free again.
    _, again = ipam.reconcile(
        ipam.Allocation([a, b], ().count, False, False), evolve(round_, memory=kept.value)
    )
    assert again.effects[0] == sent.effects[0]
    assert again.effects[1].body["spec"]["podCIDR"] == "10.128.0.0/24"
