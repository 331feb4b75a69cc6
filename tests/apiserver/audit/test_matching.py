"""What a policy decides: the first rule that fits, and never the body of a secret."""

from typing import Any

import pytest

from kube_actors.apiserver.audit import AuditAttributes, decide, read_policy
from kube_actors.serialization import parse_json

POD = AuditAttributes(
    verb="get", path="/p", user="ann", groups=("dev", "all"), resource="pods",
    namespace="shop", name="web",
)  # fmt: skip
LOG = AuditAttributes(
    verb="get", path="/p", resource="pods", subresource="log", namespace="shop", name="web"
)
NODE = AuditAttributes(verb="get", path="/p", resource="nodes", name="n")
PAGE = AuditAttributes(verb="get", path="/healthz/etcd")


def rule_fits(rule: str, asked: AuditAttributes) -> bool:
    text = f'{{"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": [{rule}]}}'
    return decide(read_policy(text.encode()), asked).level == "Metadata"


@pytest.mark.parametrize(
    ("rule", "asked", "fits"),
    [
        ("", POD, True),
        ("", PAGE, True),
        ('"users": ["ann"]', POD, True),
        ('"users": ["bob"]', POD, False),
        ('"users": ["ann"]', LOG, False),
        ('"userGroups": ["all", "x"]', POD, True),
        ('"userGroups": ["x"]', POD, False),
        ('"verbs": ["get"]', POD, True),
        ('"verbs": ["list"]', POD, False),
        ('"namespaces": ["shop"]', POD, True),
        ('"namespaces": ["other"]', POD, False),
        ('"namespaces": [""]', NODE, True),
        ('"namespaces": [""]', PAGE, False),
        ('"resources": [{"group": ""}]', LOG, True),
        ('"resources": [{"group": "apps"}]', POD, False),
        ('"resources": [{"group": "", "resources": ["pods"]}]', POD, True),
        ('"resources": [{"group": "", "resources": ["pods"]}]', LOG, False),
        ('"resources": [{"group": "", "resources": ["pods/log"]}]', LOG, True),
        ('"resources": [{"group": "", "resources": ["pods/*"]}]', LOG, True),
        ('"resources": [{"group": "", "resources": ["pods/*"]}]', POD, True),
        ('"resources": [{"group": "", "resources": ["*/log"]}]', LOG, True),
        ('"resources": [{"group": "", "resources": ["*/log"]}]', POD, False),
        ('"resources": [{"group": "", "resources": ["*"]}]', LOG, True),
        ('"resources": [{"resources": ["pods"], "resourceNames": ["web"]}]', POD, True),
        ('"resources": [{"resources": ["pods"], "resourceNames": ["db"]}]', POD, False),
        ('"resources": [{"group": ""}]', PAGE, False),
        ('"nonResourceURLs": ["/healthz*"]', PAGE, True),
        ('"nonResourceURLs": ["/healthz"]', PAGE, False),
        ('"nonResourceURLs": ["*"]', PAGE, True),
        ('"nonResourceURLs": ["*"]', POD, False),
    ],
)
def test_a_rule_fits_as_in_kubernetes(rule: str, asked: AuditAttributes, fits: bool) -> None:
    level = '{"level": "Metadata"' + (f", {rule}}}" if rule else "}")
    assert rule_fits(level, asked) is fits


def decision(policy: str, asked: AuditAttributes) -> Any:
    parse_json(policy)
    head = '{"apiVersion": "audit.k8s.io/v1", "kind": "Policy", '
    return decide(read_policy((head + policy[1:]).encode()), asked)


def test_the_first_rule_that_fits_decides_and_without_one_nothing_is_logged() -> None:
    policy = (
        '{"omitStages": ["Panic"], "omitManagedFields": true, "rules": ['
        '{"level": "None", "verbs": ["watch"]},'
        '{"level": "Request", "users": ["ann"], "omitStages": ["RequestReceived"],'
        ' "omitManagedFields": false},'
        '{"level": "Metadata", "resources": [{"group": "", "resources": ["nodes"]}]}]}'
    )
    first = decision(policy, POD)
    assert (first.level, first.omit_managed_fields) == ("Request", False)
    assert first.omit_stages == {"Panic", "RequestReceived"}
    second = decision(policy, NODE)
    assert (second.level, second.omit_managed_fields, second.omit_stages) == (
        "Metadata", True, {"Panic"},
    )  # fmt: skip
    assert decision(policy, PAGE).level == "None"


@pytest.mark.parametrize(
    ("group", "resource", "subresource", "level"),
    [
        ("", "secrets", "", "Metadata"),
        ("", "configmaps", "", "Metadata"),
        ("", "serviceaccounts", "token", "Metadata"),
        ("authentication.k8s.io", "tokenreviews", "", "Metadata"),
        ("", "serviceaccounts", "", "RequestResponse"),
        ("example.com", "secrets", "", "RequestResponse"),
        ("", "pods", "", "RequestResponse"),
    ],
)
def test_bodies_that_may_be_secret_are_never_logged_whatever_a_policy_says(
    group: str, resource: str, subresource: str, level: str
) -> None:
    asked = AuditAttributes(
        verb="create", path="/", group=group, resource=resource, subresource=subresource
    )  # fmt: skip
    assert decision('{"rules": [{"level": "RequestResponse"}]}', asked).level == level
