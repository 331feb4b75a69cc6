"""How fast pods have to leave lost nodes, by what is left of their zone."""

import pytest

from kube_actors.controllers.loop import RequeueAfter
from kube_actors.controllers.nodes import NODE_EVICTION, Grace, node_lifecycle
from kube_actors.controllers.nodes.zones import eviction_interval_s
from tests.controllers.objects import node
from tests.controllers.world import World

LIFECYCLE = node_lifecycle(Grace())


@pytest.mark.parametrize(
    ("well", "lost", "expected"),
    [
        (9, 1, 10.0),
        (1, 2, 10.0),
        (3, 3, 10.0),
        (2, 3, None),
        (20, 40, 100.0),
        (0, 5, 10.0),
    ],
)
def test_the_pace_follows_what_is_left_of_a_zone(well, lost, expected):
    assert eviction_interval_s(well, lost) == expected


def placed(name, zone, ready="True"):
    obj = node(name, ready=ready)
    obj["metadata"]["labels"] = {"topology.kubernetes.io/zone": zone}
    return obj


def emptied(world):
    return [
        one["metadata"]["name"]
        for one in world.all("nodes")
        if "NoExecute" in {taint["effect"] for taint in one["spec"].get("taints") or ()}
    ]


def test_each_zone_loses_one_node_after_the_other():
    lost = [placed(name, name[0], "Unknown") for name in ("a1", "a2", "a3", "b1", "b2")]
    world = World(*lost, *(placed(f"a{place}", "a") for place in range(4, 8)))
    world.settle(LIFECYCLE)
    assert emptied(world) == []
    seen = []
    for _ in range(3):
        for key in ("/a", "/b"):
            effects = world.decide(NODE_EVICTION, key)
            world.apply(NODE_EVICTION, key, effects)
        seen.append(emptied(world))
        world.now_s += 10
    assert seen == [["a1", "b1"], ["a1", "a2", "b1", "b2"], ["a1", "a2", "a3", "b1", "b2"]]


def test_between_two_nodes_it_waits():
    world = World(placed("a", "z", "Unknown"), placed("b", "z", "Unknown"), placed("c", "z"))
    world.apply(NODE_EVICTION, "/z", world.decide(NODE_EVICTION, "/z"))
    world.now_s += 4
    assert world.decide(NODE_EVICTION, "/z") == (RequeueAfter(6.0),)


def test_pods_may_stay_where_they_are_while_no_node_is_well():
    world = World(placed("a", "z", "Unknown"), placed("b", "y"))
    world.settle(LIFECYCLE, NODE_EVICTION)
    assert emptied(world) == ["a"]
    ill = world.get("Node", "b", "")["status"]["conditions"][0] | {"status": "Unknown"}
    world.edit("Node", "b", {"status": {"conditions": [ill]}}, "")
    world.settle(LIFECYCLE, NODE_EVICTION)
    assert emptied(world) == []


def test_a_node_that_is_excluded_from_disruption_says_nothing_of_how_all_are():
    aside = placed("b", "z")
    aside["metadata"]["labels"]["node.kubernetes.io/exclude-disruption"] = ""
    world = World(placed("a", "z", "Unknown"), aside)
    world.settle(LIFECYCLE, NODE_EVICTION)
    assert emptied(world) == []
