"""Whoever is found by a label is whoever would be found by asking everybody."""

from random import Random

from kube_actors.controllers.services.backends import pods_of, service_keys_of_pod
from kube_actors.controllers.services.endpointslice import ENDPOINTSLICE
from tests.controllers.objects import pod
from tests.controllers.world import World, WorldView

KEYS = ("app", "tier", "pod-template-hash", "app.kubernetes.io/part-of")


def test_services_and_pods_find_each_other_by_any_labels():
    random = Random(5)

    def some(least):
        keys = random.sample(KEYS, random.randint(least, 3))
        return {key: random.choice("ab") for key in keys}

    world = World()
    for place in range(12):
        meta = {"name": f"s{place}", "namespace": random.choice(["x", "y"])}
        spec = {"selector": some(1), "ports": []}
        world.create({"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": spec})
    for place in range(40):
        obj = pod(f"p{place}", ip="10.0.0.1")
        obj["metadata"] |= {"labels": some(0), "namespace": random.choice(["x", "y"])}
        world.create(obj)
    view = WorldView(world, ENDPOINTSLICE)
    services, pods = view.values("services"), view.values("pods")
    pairs = 0
    for service in services:
        wanted = [
            one for one in pods if one.namespace == service.namespace and service.selects(one)
        ]
        assert pods_of(view, service) == wanted
        key = f"{service.namespace}/{service.name}"
        assert [one for one in pods if key in service_keys_of_pod(view, None, one)] == wanted
        pairs += len(wanted)
    assert pairs > 5
