"""ValidatingAdmissionPolicy at the API: who writes a policy and a binding changes what is taken."""

from typing import Any

import pytest

from kube_actors.apiserver.worker_thread import WorkerThread
from tests.apiserver.world import MERGE, World, world

pytestmark = pytest.mark.anyio
GROUP = "/apis/admissionregistration.k8s.io/v1"
POLICIES = f"{GROUP}/validatingadmissionpolicies"
BINDINGS = f"{GROUP}/validatingadmissionpolicybindings"
MAPS = "/api/v1/namespaces/default/configmaps"
RULE = {
    "operations": ["CREATE", "UPDATE", "DELETE"],
    "apiGroups": [""],
    "apiVersions": ["v1"],
    "resources": ["configmaps"],
}


async def bind(world: World, policy: dict[str, Any], **binding: Any) -> None:
    """Put a policy in force and wait until the apiserver knows."""
    spec = {"matchConstraints": {"resourceRules": [RULE]}, **policy}
    await world.ok("POST", POLICIES, {"metadata": {"name": "p"}, "spec": spec})
    bound = {"policyName": "p", "validationActions": ["Deny"], **binding}
    made = await world.ok("POST", BINDINGS, {"metadata": {"name": "b"}, "spec": bound})
    await world.server.cache.wait_revision(int(made["metadata"]["resourceVersion"]))


def config(name: str = "a", **data: str) -> dict[str, Any]:
    return {"metadata": {"name": name}, "data": data}


DENIED = "ValidatingAdmissionPolicy 'p' with binding 'b' denied request: "


async def test_what_a_policy_forbids_is_refused_with_its_message_and_reason() -> None:
    validations = [
        {"expression": "!has(object.data.secret)", "message": "no secrets", "reason": "Forbidden"},
        {
            "expression": "size(variables.long) == 0",
            "messageExpression": "'too long: ' + variables.long.join(', ')",
        },
        {"expression": "object.data.all(k, k != 'c')"},
    ]
    variables = [
        {"name": "keys", "expression": "object.data.map(k, k)"},
        {"name": "long", "expression": "variables.keys.filter(k, size(object.data[k]) > 3)"},
    ]
    async with world() as plane:
        await bind(plane, {"validations": validations, "variables": variables})
        await plane.ok("POST", MAPS, config("fine", a="b"))
        refused = await plane.ask("POST", MAPS, config(secret="x"))
        assert refused.status == 403
        assert refused.body == {
            "kind": "Status",
            "apiVersion": "v1",
            "metadata": {},
            "status": "Failure",
            "message": f'configmaps "a" is forbidden: {DENIED}no secrets',
            "reason": "Forbidden",
            "details": {
                "name": "a",
                "kind": "configmaps",
                "causes": [{"message": f"{DENIED}no secrets"}],
            },
            "code": 403,
        }
        refused = await plane.ask("POST", MAPS, config(x="long"))
        assert (refused.status, refused.body["reason"]) == (422, "Invalid")
        assert refused.body["message"].endswith(f"{DENIED}too long: x")
        refused = await plane.ask("PATCH", f"{MAPS}/fine", {"data": {"c": "d"}}, content_type=MERGE)
        told = f"{DENIED}failed expression: object.data.all(k, k != 'c')"
        assert refused.body["message"].endswith(told)


async def test_a_warning_lets_the_request_pass() -> None:
    validations = [{"expression": "request.operation != 'DELETE'", "message": "kept"}]
    async with world() as plane:
        await bind(plane, {"validations": validations}, validationActions=["Warn", "Audit"])
        await plane.ok("POST", MAPS, config())
        gone = await plane.ask("DELETE", f"{MAPS}/a")
        assert gone.status == 200
        told = "Validation failed for ValidatingAdmissionPolicy 'p' with binding 'b': kept"
        assert gone.warnings == (told,)


async def test_parameters_are_found_by_name_or_labels() -> None:
    policy = {
        "paramKind": {"apiVersion": "v1", "kind": "ConfigMap"},
        "validations": [{"expression": "size(object.data) <= int(params.data.most)"}],
        "matchConditions": [{"name": "others", "expression": "object.metadata.name != 'limits'"}],
    }
    ref = {"selector": {"matchLabels": {"for": "limits"}}, "parameterNotFoundAction": "Deny"}
    async with world() as plane:
        await bind(plane, policy, paramRef=ref)
        refused = await plane.ask("POST", MAPS, config(a="1"))
        told = "no params found for policy binding with `Deny` parameterNotFoundAction"
        assert refused.body["message"].endswith(f"{DENIED}failed to configure binding: {told}")
        # Who must write the parameter first is not held up by its absence.
        await plane.ok("DELETE", f"{BINDINGS}/b")
        limits = config("limits", most="1")
        limits["metadata"]["labels"] = {"for": "limits"}
        await plane.ok("POST", MAPS, limits)
        made = await plane.ok(
            "POST",
            BINDINGS,
            {
                "metadata": {"name": "b"},
                "spec": {"policyName": "p", "validationActions": ["Deny"], "paramRef": ref},
            },
        )
        await plane.server.cache.wait_revision(int(made["metadata"]["resourceVersion"]))
        await plane.ok("POST", MAPS, config(a="1"))
        refused = await plane.ask("POST", MAPS, config("b", a="1", b="2"))
        assert refused.status == 422


@pytest.mark.parametrize("failure_policy", ["Fail", "Ignore"])
async def test_what_fails_counts_by_the_failure_policy(failure_policy: str) -> None:
    validations = [{"expression": "object.data.missing == 'x'"}]
    async with world() as plane:
        await bind(plane, {"validations": validations, "failurePolicy": failure_policy})
        answered = await plane.ask("POST", MAPS, config(a="b"))
    if failure_policy == "Ignore":
        assert answered.status == 201
        return
    told = "expression 'object.data.missing == 'x'' resulted in error: no such key: missing"
    assert answered.body["message"].endswith(f"{DENIED}{told}")


async def test_a_policy_may_ask_what_the_user_may_do() -> None:
    mine = "authorizer.requestResource.check('update').allowed()"
    other = "authorizer.serviceAccount('default', 'robot').group('').resource('pods')"
    expression = f"{mine} && !{other}.check('get').allowed()"
    async with world() as plane:
        await bind(plane, {"validations": [{"expression": expression}]})
        await plane.ok("POST", MAPS, config())


@pytest.mark.parametrize(("questions", "aside"), [(1, 0), (2, 1)])
async def test_expressions_that_take_long_do_so_beside_the_loop_from_the_first_time(
    questions: int, aside: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    # By Kubernetes' count a question about rights costs as much as some 17 ms of anything else.
    expression = " && ".join(["authorizer.path('/x').check('get').allowed()"] * questions)
    async with world() as plane:
        await bind(plane, {"validations": [{"expression": expression}]})
        done, run = [], WorkerThread.run

        async def noted(side: WorkerThread, work: Any) -> Any:
            done.append(work)
            return await run(side, work)

        monkeypatch.setattr(WorkerThread, "run", noted)
        await plane.ok("POST", MAPS, config())
        assert len(done) == aside


async def test_policies_cannot_forbid_their_own_removal() -> None:
    everything = {**RULE, "apiGroups": ["*"], "resources": ["*"], "apiVersions": ["*"]}
    constraints = {"resourceRules": [everything]}
    validations = [{"expression": "false"}]
    async with world() as plane:
        await bind(plane, {"validations": validations, "matchConstraints": constraints})
        assert (await plane.ask("POST", MAPS, config())).status == 422
        await plane.ok("DELETE", f"{BINDINGS}/b")
        await plane.ok("DELETE", f"{POLICIES}/p")


async def test_a_subresource_is_judged_by_what_it_takes() -> None:
    rules = [
        {**RULE, "apiGroups": ["apps"], "resources": ["deployments/scale"]},
        {**RULE, "resources": ["pods/eviction"]},
    ]
    expression = "object.kind == 'Scale' && object.spec.replicas < 3"
    template = {
        "metadata": {"labels": {"app": "web"}},
        "spec": {"containers": [{"name": "c", "image": "web:1"}]},
    }
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template, "replicas": 5}
    deployments = "/apis/apps/v1/namespaces/default/deployments"
    async with world() as plane:
        policy = {"matchConstraints": {"resourceRules": rules}}
        await bind(plane, {**policy, "validations": [{"expression": expression}]})
        await plane.ok("POST", deployments, {"metadata": {"name": "web"}, "spec": spec})
        scale = f"{deployments}/web/scale"
        await plane.ok("PATCH", scale, {"spec": {"replicas": 2}}, content_type=MERGE)
        refused = await plane.ask("PATCH", scale, {"spec": {"replicas": 4}}, content_type=MERGE)
        assert refused.status == 422
        await plane.ok(
            "POST", "/api/v1/namespaces/default/pods", {**template, "metadata": {"name": "a"}}
        )
        body = {"metadata": {"name": "a"}}
        refused = await plane.ask("POST", "/api/v1/namespaces/default/pods/a/eviction", body)
        assert refused.status == 422
