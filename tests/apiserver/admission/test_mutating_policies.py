"""MutatingAdmissionPolicy at the API: objects are stored as policies want them."""

from typing import Any

import pytest

from tests.apiserver.world import MERGE, World, world

pytestmark = pytest.mark.anyio
GROUP = "/apis/admissionregistration.k8s.io/v1"
PODS = "/api/v1/namespaces/default/pods"
MAPS = "/api/v1/namespaces/default/configmaps"
RULE = {
    "operations": ["CREATE", "UPDATE"],
    "apiGroups": [""],
    "apiVersions": ["v1"],
    "resources": ["configmaps", "pods"],
}


def merging(expression: str) -> dict[str, Any]:
    return {
        "patchType": "ApplyConfiguration",
        "applyConfiguration": {"expression": expression},
    }


def patching(expression: str) -> dict[str, Any]:
    return {"patchType": "JSONPatch", "jsonPatch": {"expression": expression}}


async def bind(world: World, name: str, *mutations: dict[str, Any], **policy: Any) -> None:
    """Put a policy in force and wait until the apiserver knows."""
    spec = {
        "matchConstraints": {"resourceRules": [RULE]},
        "reinvocationPolicy": "Never",
        "mutations": mutations,
        **policy,
    }
    named = {"metadata": {"name": name}}
    await world.ok("POST", f"{GROUP}/mutatingadmissionpolicies", {**named, "spec": spec})
    binding = {**named, "spec": {"policyName": name}}
    made = await world.ok("POST", f"{GROUP}/mutatingadmissionpolicybindings", binding)
    await world.server.cache.wait_revision(int(made["metadata"]["resourceVersion"]))


def pod(**spec: Any) -> dict[str, Any]:
    containers = [{"name": "c", "image": "web:1"}]
    return {"metadata": {"name": "a"}, "spec": {"containers": containers, **spec}}


async def test_a_configuration_is_merged_by_the_keys_of_lists() -> None:
    sidecar = """
    !has(object.spec.containers) ? Object{} : Object{
      metadata: Object.metadata{labels: {"app.io/by": request.userInfo.username}},
      spec: Object.spec{containers: [
        Object.spec.containers{name: "side", image: "side:1"},
        Object.spec.containers{name: "c", workingDir: "/work"}]}}
    """
    async with world() as plane:
        await bind(plane, "p", merging(sidecar))
        made = await plane.ok("POST", PODS, pod())
    assert made["metadata"]["labels"] == {"app.io/by": "admin"}
    found = {each["name"]: each for each in made["spec"]["containers"]}
    assert (found["c"]["image"], found["c"]["workingDir"]) == ("web:1", "/work")
    # What a policy adds is completed like anything else.
    assert found["side"]["terminationMessagePath"] == "/dev/termination-log"


async def test_operations_are_applied_one_after_the_other_unless_a_test_fails() -> None:
    key = "'/metadata/labels/' + jsonpatch.escapeKey('a/b')"
    add = f"[JSONPatch{{op: 'add', path: {key}, value: string(size(object.data))}}]"
    never = (
        "[JSONPatch{op: 'test', path: '/data/x', value: 'other'}, "
        "JSONPatch{op: 'remove', path: '/data/x'}]"
    )
    given = {"metadata": {"name": "a", "labels": {"c": "d"}}, "data": {"x": "y"}}
    async with world() as plane:
        await bind(plane, "p", patching(add), patching(never))
        made = await plane.ok("POST", MAPS, given)
        assert made["metadata"]["labels"] == {"c": "d", "a/b": "1"}
        assert made["data"] == {"x": "y"}
        made = await plane.ok("PATCH", f"{MAPS}/a", {"data": {"z": "1"}}, content_type=MERGE)
        assert made["metadata"]["labels"]["a/b"] == "2"


@pytest.mark.parametrize(("policy", "labels"), [("Never", "1"), ("IfNeeded", "2")])
async def test_a_policy_sees_later_changes_if_it_asks_for_them(policy: str, labels: str) -> None:
    count = "string(size(object.metadata.?labels.orValue({})))"
    first = f"Object{{metadata: Object.metadata{{annotations: {{'labels': {count}}}}}}}"
    second = "Object{metadata: Object.metadata{labels: {'late': 'yes'}}}"
    given = {"metadata": {"name": "a", "labels": {"early": "yes"}}}
    async with world() as plane:
        await bind(plane, "a", merging(first), reinvocationPolicy=policy)
        await bind(plane, "b", merging(second))
        made = await plane.ok("POST", MAPS, given)
    assert made["metadata"]["annotations"] == {"labels": labels}


@pytest.mark.parametrize(
    ("mutation", "told"),
    [
        (
            merging("Object{spec: Object.spec{nodeSelector: {'a': 'b'}}}"),
            "error applying patch: invalid ApplyConfiguration: may not mutate atomic arrays, maps "
            "or structs: .spec.nodeSelector",
        ),
        (
            merging("Object{spec: Object.status{phase: 'x'}}"),
            'type mismatch: unexpected type name "Object.status", expected "Object.spec", which '
            "matches field name path from root Object type",
        ),
        (
            patching("[JSONPatch{op: 'remove', path: '/spec/missing'}]"),
            "JSON Patch: error in remove for path: '/spec/missing': Unable to remove nonexistent "
            "key: missing: missing value",
        ),
        (
            merging("Object{metadata: Object.metadata{name: object.spec.missing}}"),
            "expression 'Object{metadata: Object.metadata{name: object.spec.missing}}' resulted in "
            "error: no such key: missing",
        ),
    ],
    ids=["atom", "type", "patch", "error"],
)
async def test_what_cannot_be_done_refuses_the_request(mutation: dict[str, Any], told: str) -> None:
    async with world() as plane:
        await bind(plane, "p", mutation)
        refused = await plane.ask("POST", PODS, pod(nodeSelector={"x": "y"}))
    text = f"policy 'p' with binding 'p' denied request: {told}"
    assert (refused.status, refused.body["reason"]) == (403, "Invalid")
    assert refused.body["message"] == text
    assert refused.body["details"]["causes"] == [{"message": text}]


SCALES = {**RULE, "apiGroups": ["apps"], "resources": ["deployments/scale"]}


async def test_a_scale_is_changed_before_it_changes_its_workload() -> None:
    async with world() as plane:
        most = patching("""
        object.spec.replicas <= 3 ? [] :
          [JSONPatch{op: "replace", path: "/spec/replicas", value: 3}]
        """)
        await bind(plane, "most", most, matchConstraints={"resourceRules": [SCALES]})
        template = {"metadata": {"labels": {"a": "b"}}, "spec": pod()["spec"]}
        spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template, "replicas": 5}
        path = "/apis/apps/v1/namespaces/default/deployments"
        await plane.ok("POST", path, {"metadata": {"name": "web"}, "spec": spec})
        for wanted, given in ((7, 3), (2, 2)):
            body = {"spec": {"replicas": wanted}}
            scale = await plane.ok("PATCH", f"{path}/web/scale", body, content_type=MERGE)
            assert scale["spec"]["replicas"] == given
            assert (await plane.ok("GET", f"{path}/web"))["spec"]["replicas"] == given


async def test_what_a_subresource_is_sent_is_changed_before_it_is_done() -> None:
    async with world() as plane:
        told = 'Object{metadata: Object.metadata{labels: {"on": object.target.name}}}'
        rule = {**RULE, "resources": ["pods/binding"]}
        await bind(plane, "told", merging(told), matchConstraints={"resourceRules": [rule]})
        await plane.ok("POST", PODS, pod())
        name = pod()["metadata"]["name"]
        binding = {"metadata": {"name": name}, "target": {"name": "n"}}
        await plane.ok("POST", f"{PODS}/{name}/binding", binding)
        bound = await plane.ok("GET", f"{PODS}/{name}")
        assert bound["metadata"]["labels"]["on"] == bound["spec"]["nodeName"] == "n"
