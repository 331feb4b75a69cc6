"""Blocks of Service addresses are ready, and stay until nobody needs them."""

from kube_actors.controllers.services.service_cidrs import SERVICE_CIDRS
from tests.controllers.objects import condition
from tests.controllers.world import World


def block(name, *cidrs):
    head = {"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR"}
    return {**head, "metadata": {"name": name}, "spec": {"cidrs": list(cidrs)}}


def address(name):
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "IPAddress",
        "metadata": {"name": name},
        "spec": {},
    }


def ready(world, name):
    return condition(world.get("ServiceCIDR", name, ""), "Ready")


def test_a_block_stays_while_an_address_lies_in_it_alone():
    world = World(block("a", "10.0.0.0/24"), address("10.0.0.9"), address("10.9.0.1"))
    world.settle(SERVICE_CIDRS)
    assert ready(world, "a")["status"] == "True"
    world.delete("ServiceCIDR", "a", "")
    world.settle(SERVICE_CIDRS)
    assert (ready(world, "a")["status"], ready(world, "a")["reason"]) == ("False", "Terminating")
    world.create(block("b", "10.0.0.0/16"))
    world.settle(SERVICE_CIDRS)
    assert [one["metadata"]["name"] for one in world.all("servicecidrs")] == ["b"]


def test_a_block_goes_with_its_last_address():
    world = World(block("a", "10.0.0.0/24"), address("10.0.0.9"))
    world.settle(SERVICE_CIDRS)
    world.delete("ServiceCIDR", "a", "")
    world.settle(SERVICE_CIDRS)
    world.delete("IPAddress", "10.0.0.9", "")
    world.settle(SERVICE_CIDRS)
    assert world.all("servicecidrs") == []
