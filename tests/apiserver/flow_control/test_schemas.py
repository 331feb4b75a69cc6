"""Which level and which flow a request belongs to, with the objects that every cluster has."""

from typing import Any

import pytest

from kube_actors.api import BUILTIN
from kube_actors.api.defaults import flow_control_objects
from kube_actors.apiserver.flow_control.configuration import FlowControlConfig, configured
from kube_actors.apiserver.request import ANONYMOUS, User
from kube_actors.apiserver.target import parse_target

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
PODS = "/api/v1/namespaces/web/pods"
MASTER = User("admin", ("system:masters", "system:authenticated"))
NODE = User("system:node:n1", ("system:nodes", "system:authenticated"))
JANE = User("jane", ("system:authenticated",))


def account(namespace: str, name: str = "bot") -> User:
    groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}")
    return User(f"system:serviceaccount:{namespace}:{name}", (*groups, "system:authenticated"))


def component(name: str) -> User:
    return User(f"system:{name}", ("system:authenticated",))


def of_every_cluster(*more: dict[str, Any], seats: int = 600) -> FlowControlConfig:
    objects = [*flow_control_objects(), *more]
    levels = [each for each in objects if each["kind"] != "FlowSchema"]
    return configured(levels, [each for each in objects if each["kind"] == "FlowSchema"], seats)


@pytest.mark.parametrize(
    ("user", "method", "path", "schema", "level"),
    [
        (MASTER, "GET", PODS, "exempt", "exempt"),
        (MASTER, "GET", "/version", "exempt", "exempt"),
        (ANONYMOUS, "GET", "/livez/ping", "probes", "exempt"),
        (JANE, "GET", "/readyz", "probes", "exempt"),
        (JANE, "GET", "/readyzz", "global-default", "global-default"),
        (JANE, "POST", PODS, "global-default", "global-default"),
        (ANONYMOUS, "GET", "/version", "global-default", "global-default"),
        (NODE, "PUT", "/api/v1/nodes/n1/status", "system-node-high", "node-high"),
        (NODE, "PUT", f"{LEASES}/n1", "system-node-high", "node-high"),
        (NODE, "GET", PODS, "system-nodes", "system"),
        (NODE, "GET", "/version", "system-nodes", "system"),
        (component("kube-scheduler"), "PUT", f"{LEASES}/s", "system-leader-election", None),
        (component("kube-scheduler"), "DELETE", f"{LEASES}/s", "kube-scheduler", "workload-high"),
        (component("kube-controller-manager"), "GET", PODS, "kube-controller-manager", None),
        (account("kube-system"), "GET", f"{LEASES}/s", "system-leader-election", None),
        (account("kube-system"), "GET", PODS, "kube-system-service-accounts", "workload-high"),
        (account("kube-system-2"), "GET", PODS, "service-accounts", "workload-low"),
        (account("web"), "GET", "/version", "service-accounts", "workload-low"),
        (User("nobody"), "GET", PODS, "catch-all", "catch-all"),
    ],
)
def test_a_request_is_served_by_the_first_schema_that_matches(
    user: User, method: str, path: str, schema: str, level: str | None
) -> None:
    flow = of_every_cluster().flow(user, parse_target(BUILTIN, method, path))
    assert flow.schema == schema
    assert level in (None, flow.level)


def test_flows_are_told_apart_by_user_or_namespace() -> None:
    found = of_every_cluster()

    def hand(user: User, path: str) -> tuple[int, ...]:
        return found.flow(user, parse_target(BUILTIN, "GET", path)).hand

    other = "/api/v1/namespaces/other/pods"
    assert hand(JANE, PODS) == hand(JANE, other) != hand(User("joe", JANE.groups), PODS)
    scheduler = component("kube-scheduler")
    assert hand(scheduler, PODS) != hand(scheduler, other)
    assert len(hand(JANE, PODS)) == 6


def test_levels_divide_all_seats_by_their_shares() -> None:
    limits = of_every_cluster().limits
    assert {name: each.nominal for name, each in limits.items()} == {
        "exempt": 0,
        "catch-all": 13,
        "system": 74,
        "node-high": 98,
        "leader-election": 25,
        "workload-high": 98,
        "workload-low": 245,
        "global-default": 49,
    }
    low = limits["workload-low"]
    assert (low.least, low.most, low.widest, low.length) == (24, 845, 10, 50)
    assert of_every_cluster(seats=8).limits["workload-low"].widest == 1


def schema(name: str, level: str, precedence: int, **rule: Any) -> dict[str, Any]:
    every = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["web"]}
    subjects = [{"kind": "User", "user": {"name": "*"}}]
    rules = [{"subjects": subjects, "resourceRules": [{**every, **rule}]}]
    spec = {
        "priorityLevelConfiguration": {"name": level},
        "matchingPrecedence": precedence,
        "rules": rules,
    }
    return {"kind": "FlowSchema", "metadata": {"name": name}, "spec": spec}


def test_a_schema_without_its_level_is_left_out() -> None:
    found = of_every_cluster(schema("lost", "none", 5), schema("web", "system", 6))
    assert found.flow(JANE, parse_target(BUILTIN, "GET", PODS)).schema == "web"


def test_of_schemas_with_one_precedence_the_first_by_name_counts() -> None:
    found = of_every_cluster(schema("b", "system", 5), schema("a", "system", 5))
    assert found.flow(JANE, parse_target(BUILTIN, "GET", PODS)).schema == "a"


@pytest.mark.parametrize(
    ("rule", "method", "path", "meant"),
    [
        ({"resources": ["pods"]}, "GET", f"{PODS}/a/log", False),
        ({"resources": ["pods/log"]}, "GET", f"{PODS}/a/log", True),
        ({"verbs": ["list"]}, "GET", f"{PODS}/a", False),
        ({"apiGroups": ["apps"]}, "GET", PODS, False),
        ({"namespaces": ["other"]}, "GET", PODS, False),
        ({}, "GET", "/api/v1/pods", False),
        ({"clusterScope": True}, "GET", "/api/v1/pods", True),
    ],
)
def test_a_rule_means_all_that_it_names(
    rule: dict[str, Any], method: str, path: str, meant: bool
) -> None:
    found = of_every_cluster(schema("web", "system", 5, **rule))
    flow = found.flow(JANE, parse_target(BUILTIN, method, path))
    assert (flow.schema == "web") is meant


def test_without_any_object_the_mandatory_ones_serve() -> None:
    found = configured([], [], 600)
    target = parse_target(BUILTIN, "GET", PODS)
    assert found.flow(MASTER, target).level == "exempt"
    assert found.flow(JANE, target).level == "catch-all"
    assert found.limits["catch-all"].nominal == 600
