"""A node in a shared process obeys the address rules of a node in a process of its own."""

import pytest

from kube_actors import Cluster
from kube_actors.actor import ActorError, DeadlineExceeded, ForbiddenAddress
from kube_actors.client import ReadPods
from kube_actors.cluster.node import node_system
from kube_actors.cluster.processes.join import parse_join
from kube_actors.store import GetStatus

pytestmark = pytest.mark.anyio

OVER_TCP = parse_join(["m1=127.0.0.1:1"])


async def test_a_node_claims_the_same_addresses_as_over_tcp(forbidden_addresses):
    own = ["power/node-1/stop", "client/node-1", "kubelet/node-1/extra"]
    foreign = ["store/4", "kubelet/node-2", "kubelet/node-10", "helper/node-1", "power"]
    async with Cluster(masters=1, nodes=1, runtime="simulated") as cluster:
        system = node_system(cluster.system, "node-1")
        for address in own:
            assert OVER_TCP.may_hold("node-1", address)
            async with system.client(address):
                assert address in cluster.system.ports
        for address in foreign:
            assert not OVER_TCP.may_hold("node-1", address)
            with pytest.raises(ForbiddenAddress, match=address):
                system.open_port(address)
    assert len(forbidden_addresses) == len(foreign)
    forbidden_addresses.clear()


async def test_a_node_reaches_neither_the_store_nor_another_node(forbidden_addresses):
    async with (
        Cluster(masters=1, nodes=2, runtime="simulated") as cluster,
        node_system(cluster.system, "node-1").client("client/node-1") as actor,
    ):
        assert (await actor.call("kubelet/node-1", ReadPods(), timeout_s=1)).status == 200
        for target, request in (("store/1", GetStatus()), ("kubelet/node-2", ReadPods())):
            assert not OVER_TCP.may_send("node-1", actor.address, target)
            with pytest.raises(DeadlineExceeded):
                await actor.call(target, request, timeout_s=1)
            assert target in forbidden_addresses[0]
            forbidden_addresses.clear()


async def test_a_kubelet_answers_the_embedder_but_no_scheduler(forbidden_addresses):
    async with Cluster(masters=1, nodes=1, runtime="simulated") as cluster:
        async with cluster.system.client("mine") as actor:
            assert (await actor.call("kubelet/node-1", ReadPods(), timeout_s=1)).status == 200
        async with cluster.system.client("scheduler/1/extra") as actor:
            with pytest.raises(ActorError):
                await actor.call("kubelet/node-1", ReadPods(), timeout_s=1)
    assert "from kubelet/node-1 to scheduler/1/extra" in forbidden_addresses[0]
    forbidden_addresses.clear()
