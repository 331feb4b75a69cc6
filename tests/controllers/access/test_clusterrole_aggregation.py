"""A ClusterRole with an aggregationRule has the rules of those it chooses, and no others."""

from typing import Any

import pytest

from kube_actors.controllers.access.clusterrole_aggregation import CLUSTERROLE_AGGREGATION
from tests.controllers.plane import plane
from tests.controllers.world import World


def rule(*resources: str, verb: str = "get") -> dict[str, Any]:
    return {"apiGroups": [""], "resources": list(resources), "verbs": [verb]}


def role(name: str, *rules: dict[str, Any], **labels: str) -> dict[str, Any]:
    return {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "ClusterRole",
        "metadata": {"name": name, "labels": labels},
        "rules": list(rules),
    }


def gathering(name: str, *chosen: dict[str, str], **labels: str) -> dict[str, Any]:
    selectors = [{"matchLabels": each} for each in chosen]
    return {**role(name, **labels), "aggregationRule": {"clusterRoleSelectors": selectors}}


def rules(world: World, name: str) -> list[Any]:
    found: list[Any] = world.get("ClusterRole", name, "").get("rules") or []
    return found


def test_rules_come_by_selector_then_by_name_and_each_once():
    pods, nodes, maps = rule("pods"), rule("nodes"), rule("configmaps")
    world = World(
        gathering("all", {"to": "all"}, {"more": "yes"}),
        role("b", pods, nodes, to="all"),
        role("a", nodes, to="all"),
        role("c", maps, nodes, more="yes", to="none"),
        role("other", rule("secrets")),
    )
    world.settle(CLUSTERROLE_AGGREGATION)
    assert rules(world, "all") == [nodes, pods, maps]
    assert rules(world, "other") == [rule("secrets")]


def test_what_is_written_into_it_is_replaced_and_what_goes_is_taken_out():
    world = World(gathering("all", {"to": "all"}), role("a", rule("pods"), to="all"))
    world.edit("ClusterRole", "all", {"rules": [rule("secrets")]}, namespace="")
    world.settle(CLUSTERROLE_AGGREGATION)
    assert rules(world, "all") == [rule("pods")]
    world.edit("ClusterRole", "a", {"metadata": {"labels": {"to": None}}}, namespace="")
    world.settle(CLUSTERROLE_AGGREGATION)
    assert rules(world, "all") == []


def test_what_gathers_may_be_gathered_and_never_gathers_itself():
    world = World(
        gathering("top", {"to": "top"}, to="top"),
        gathering("middle", {"to": "middle"}, to="top"),
        role("a", rule("pods"), to="middle"),
    )
    world.settle(CLUSTERROLE_AGGREGATION)
    assert rules(world, "top") == rules(world, "middle") == [rule("pods")]


@pytest.mark.anyio
async def test_a_new_cluster_has_it_done_and_a_labelled_role_reaches_whoever_has_view():
    async with plane() as p:
        before = await p.client.get("ClusterRole", "admin")
        p.start_controllers(only=("clusterrole-aggregation",))

        async def has(name: str, wanted: dict[str, Any]) -> bool:
            return wanted in ((await p.client.get("ClusterRole", name)).get("rules") or [])

        await p.client.create(gathering("mine", {"to": "mine"}))
        await p.client.create(role("part", rule("gadgets"), to="mine"))
        await p.until(lambda: has("mine", rule("gadgets")))
        assert await p.client.get("ClusterRole", "admin") == before
        label = {"rbac.authorization.k8s.io/aggregate-to-view": "true"}
        await p.client.create(role("extra", rule("widgets"), **label))
        await p.until(lambda: has("admin", rule("widgets")))
        after = await p.client.get("ClusterRole", "admin")
        assert [each for each in after["rules"] if each != rule("widgets")] == before["rules"]
