"""Endpoints written by hand are mirrored into slices while their Service selects nothing."""

import pytest

from kube_actors.controllers.services.endpoints import ENDPOINTS
from kube_actors.controllers.services.endpointslice import ENDPOINTSLICE
from kube_actors.controllers.services.mirroring import ENDPOINTSLICE_MIRRORING
from tests.controllers.world import World

ALL = (ENDPOINTS, ENDPOINTSLICE, ENDPOINTSLICE_MIRRORING)


def service(**spec):
    meta = {"name": "db", "namespace": "default"}
    ports = [{"port": 5432, "protocol": "TCP"}]
    return {"apiVersion": "v1", "kind": "Service", "metadata": meta} | {
        "spec": {"ports": ports, **spec}
    }


def endpoints(*subsets, **meta):
    meta = {"name": "db", "namespace": "default", **meta}
    return {"apiVersion": "v1", "kind": "Endpoints", "metadata": meta, "subsets": list(subsets)}


def subset(*ips, late=(), port=5432):
    return {
        "addresses": [{"ip": ip} for ip in ips],
        "notReadyAddresses": [{"ip": ip} for ip in late],
        "ports": [{"port": port, "protocol": "TCP"}],
    }


def mirrored(world):
    found = []
    for one in world.all("endpointslices"):
        for entry in one["endpoints"]:
            port, ready = one["ports"][0]["port"], entry["conditions"]["ready"]
            found.append((one["addressType"], entry["addresses"][0], port, ready))
    return sorted(found)


def test_each_family_and_each_set_of_ports_has_its_slices():
    hand = endpoints(subset("1.2.3.4", "2001:db8::1", late=["1.2.3.5"]), subset("1.2.3.4", port=1))
    world = World(service(), hand)
    world.settle(*ALL)
    assert mirrored(world) == [
        ("IPv4", "1.2.3.4", 1, True),
        ("IPv4", "1.2.3.4", 5432, True),
        ("IPv4", "1.2.3.5", 5432, False),
        ("IPv6", "2001:db8::1", 5432, True),
    ]
    meta = world.all("endpointslices")[0]["metadata"]
    assert meta["labels"]["endpointslice.kubernetes.io/managed-by"] == (
        "endpointslicemirroring-controller.k8s.io"
    )
    assert meta["ownerReferences"][0]["kind"] == "Endpoints"


@pytest.mark.parametrize(
    "meta",
    [
        {"labels": {"endpointslice.kubernetes.io/skip-mirror": "true"}},
        {"annotations": {"control-plane.alpha.kubernetes.io/leader": "{}"}},
    ],
)
def test_what_asks_to_be_left_alone_is_not_mirrored(meta):
    world = World(service(), endpoints(subset("1.2.3.4"), **meta))
    world.settle(*ALL)
    assert mirrored(world) == []


def test_slices_go_with_the_need_for_them():
    world = World(service(), endpoints(subset("1.2.3.4")))
    world.settle(*ALL)
    world.edit("Endpoints", "db", {"subsets": [subset("1.2.3.9")]})
    world.settle(*ALL)
    assert [one[1] for one in mirrored(world)] == ["1.2.3.9"]
    world.edit("Service", "db", {"spec": {"selector": {"app": "db"}}})
    world.settle(*ALL)
    assert mirrored(world) == []


def test_of_very_many_addresses_a_thousand_are_mirrored_and_the_rest_is_told():
    many = subset(*(f"10.0.{place // 250}.{place % 250}" for place in range(1001)))
    world = World(service(), endpoints(many))
    world.settle(*ALL)
    assert len(mirrored(world)) == 1000
    assert any("TooManyAddressesToMirror" in event and " 1 addr" in event for event in world.events)
