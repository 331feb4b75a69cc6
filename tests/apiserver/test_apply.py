"""Server-side apply and managed fields through the whole pipeline."""

from functools import partial
from typing import Any

import pytest

from kube_actors.api import BUILTIN
from kube_actors.apiserver.transaction import change, read
from kube_actors.apiserver.verbs.field_manager import program
from tests.apiserver.world import MAPS, MERGE, Answered, World, config_map, world

APPLY = "application/apply-patch+yaml"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"


async def apply(
    w: World, path: str, body: Any, manager: str = "one", user: str = "admin", **query: str
) -> Answered:
    groups = ("system:masters",) if user == "admin" else ()
    asked = {"fieldManager": manager, **query}
    return await w.ask(
        "PATCH", path, body, query=asked, content_type=APPLY, user=user, groups=groups
    )


def typed_map(**data: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "ConfigMap", **config_map("a", **data)}


def deployment(**spec: Any) -> dict[str, Any]:
    container = {"name": "c", "image": "web:1", "ports": [{"containerPort": 80}]}
    template = {"metadata": {"labels": {"app": "d"}}, "spec": {"containers": [container]}}
    spec = {"selector": {"matchLabels": {"app": "d"}}, "template": template, **spec}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "d"}, "spec": spec}


def managers(obj: dict[str, Any]) -> list[tuple[str, str, str]]:
    return [
        (each["manager"], each["operation"], each.get("subresource", ""))
        for each in obj["metadata"].get("managedFields", ())
    ]


@pytest.mark.anyio
async def test_apply_creates_changes_and_leaves_alone() -> None:
    async with world() as w:
        made = await apply(w, f"{DEPLOYMENTS}/d", deployment(replicas=2))
        assert (made.status, managers(made.body)) == (201, [("one", "Apply", "")])
        again = await apply(w, f"{DEPLOYMENTS}/d", deployment(replicas=2))
        assert (again.status, again.body) == (200, made.body), "no change is no write"
        dry = await apply(w, f"{DEPLOYMENTS}/d", deployment(replicas=3), dryRun="All")
        assert dry.body["spec"]["replicas"] == 3
        assert (await w.ok("GET", f"{DEPLOYMENTS}/d")) == made.body
        given_up = await apply(w, f"{DEPLOYMENTS}/d", deployment())
        assert given_up.body["spec"]["replicas"] == 1, "the default comes back"


@pytest.mark.anyio
async def test_every_write_says_who_holds_what() -> None:
    async with world() as w:
        await w.ok("POST", DEPLOYMENTS, deployment(), query={"fieldManager": "maker"})
        path = f"{DEPLOYMENTS}/d"
        scaled = {"spec": {"replicas": 4}}
        await w.ok("PATCH", f"{path}/scale", scaled, content_type=MERGE)
        status = {"status": {"replicas": 4, "observedGeneration": 1}}
        await w.ok("PATCH", f"{path}/status", status, content_type=MERGE)
        found = await w.ok("GET", path)
        assert managers(found) == [
            ("kube-actors", "Update", "scale"),
            ("kube-actors", "Update", "status"),
            ("maker", "Update", ""),
        ]
        held = {each.get("subresource"): each for each in found["metadata"]["managedFields"]}
        assert held["scale"]["fieldsV1"] == {"f:spec": {"f:replicas": {}}}
        refused = await apply(w, path, deployment(replicas=1))
        assert refused.body["message"] == (
            'Apply failed with 1 conflict: conflict with "kube-actors" with subresource "scale" '
            "using apps/v1: .spec.replicas"
        )


@pytest.mark.parametrize(
    ("user_agent", "manager"),
    [
        ("kubectl/v1.36.0 (linux/amd64) kubernetes/abc", "kubectl"),
        ("curl", "curl"),
        ("bad\x07bell/1", "badbell"),
        ("ü" * 100, "ü" * 64),
        ("", ""),
    ],
)
def test_who_names_no_manager_is_known_by_its_program(user_agent: str, manager: str) -> None:
    assert program(user_agent) == manager


@pytest.mark.anyio
async def test_a_scale_is_applied_as_an_object_of_its_own() -> None:
    async with world() as w:
        path = f"{DEPLOYMENTS}/d"
        await apply(w, path, deployment(replicas=1))
        scale = {"apiVersion": "autoscaling/v1", "kind": "Scale", "spec": {"replicas": 3}}
        refused = await apply(w, f"{path}/scale", scale, "scaler")
        assert refused.body["message"] == (
            'Apply failed with 1 conflict: conflict with "one": .spec.replicas'
        )
        assert (await apply(w, f"{path}/scale", scale, "scaler", force="true")).status == 200
        found = await w.ok("GET", path)
        assert found["spec"]["replicas"] == 3
        assert managers(found) == [("scaler", "Apply", "scale"), ("one", "Apply", "")]
        assert "f:replicas" not in found["metadata"]["managedFields"][1]["fieldsV1"]["f:spec"]
        again = await apply(w, f"{path}/scale", scale, "scaler")
        assert again.body["metadata"]["resourceVersion"] == found["metadata"]["resourceVersion"]


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("body", "query", "code", "text"),
    [
        ({}, {"fieldManager": ""}, 422, "fieldManager: Required value: is required for apply"),
        ({}, {"fieldManager": "a\n"}, 422, "invalid character"),
        ({}, {}, 400, "invalid object type: /, Kind="),
        (typed_map() | {"metadata": {"name": "b"}}, {}, 400, "does not match the name on the URL"),
        (
            typed_map() | {"metadata": {"managedFields": []}},
            {},
            400,
            "metadata.managedFields must be nil",
        ),
        (typed_map() | {"more": 1}, {}, 500, ".more: field not declared in schema"),
        (typed_map() | {"metadata": {"name": "a", "uid": "u"}}, {}, 409, "uid mismatch"),
        (b"a: [", {}, 400, "error decoding patch"),
        (
            b"apiVersion: v1\nkind: ConfigMap\ndata: {a: '1', a: '2'}",
            {"fieldValidation": "Strict"},
            400,
            "error strict decoding patch",
        ),
    ],
)
async def test_what_cannot_be_applied_is_refused(
    body: Any, query: dict[str, str], code: int, text: str
) -> None:
    async with world() as w:
        asked = {"fieldManager": "one", **query}
        got = await w.ask("PATCH", f"{MAPS}/a", body, query=asked, content_type=APPLY)
        assert (got.status, text in got.body["message"]) == (code, True), got.body
        assert (await w.ask("GET", f"{MAPS}/a")).status == 404


@pytest.mark.anyio
async def test_who_may_only_patch_creates_nothing() -> None:
    async with world() as w:
        rules = [{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["patch"]}]
        group = "rbac.authorization.k8s.io"
        here = f"/apis/{group}/v1/namespaces/default"
        await w.ok("POST", f"{here}/roles", {"metadata": {"name": "patches"}, "rules": rules})
        binding = {
            "metadata": {"name": "patches"},
            "roleRef": {"apiGroup": group, "kind": "Role", "name": "patches"},
            "subjects": [{"apiGroup": group, "kind": "User", "name": "jane"}],
        }
        await w.ok("POST", f"{here}/rolebindings", binding)
        refused = await apply(w, f"{MAPS}/a", typed_map(x="1"), user="jane")
        assert (refused.status, "cannot create" in refused.body["message"]) == (403, True)
        await w.ok("POST", MAPS, config_map("a"))
        assert (await apply(w, f"{MAPS}/a", typed_map(x="1"), user="jane")).status == 200


@pytest.mark.anyio
async def test_other_patch_types_are_told() -> None:
    async with world() as w:
        got = await w.ask("PATCH", f"{MAPS}/a", {}, content_type="application/apply-patch+cbor")
        assert (got.status, got.body["message"]) == (
            415,
            "the body of the request was in an unknown format - accepted media types include: "
            "application/json-patch+json, application/merge-patch+json, "
            "application/strategic-merge-patch+json, application/apply-patch+yaml",
        )


@pytest.mark.anyio
async def test_what_changed_nothing_is_read_again_only_when_somebody_wrote() -> None:
    async with world() as w:
        path = f"{DEPLOYMENTS}/d"
        made = await apply(w, path, deployment(replicas=2))
        for _ in range(3):
            assert (await apply(w, path, deployment(replicas=2))).body == made.body
        await w.ok("PATCH", path, {"spec": {"paused": True}}, content_type=MERGE)
        assert (await apply(w, path, deployment(replicas=2))).body["spec"]["paused"] is True
        await apply(w, path, deployment(replicas=3), manager="two", force="true")
        refused = await apply(w, path, deployment(replicas=2))
        assert refused.status == 409, "another holds what it states now"
        shared = await apply(w, path, deployment(replicas=3), manager="three")
        assert ("three", "Apply", "") in managers(shared.body), "another manager's intent"
        await w.ok("DELETE", path)
        assert (await apply(w, path, deployment(replicas=2))).status == 201


@pytest.mark.anyio
async def test_admission_is_asked_about_an_apply_that_changes_nothing() -> None:
    async with world() as w:
        for _ in range(2):
            await apply(w, f"{MAPS}/a", typed_map(colour="red"))
        rule = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"]}
        hook = {
            "name": "no.example.com",
            "clientConfig": {"url": "https://127.0.0.1:1/"},
            "rules": [{**rule, "operations": ["UPDATE"]}],
            "admissionReviewVersions": ["v1"],
            "sideEffects": "None",
        }
        body = {"metadata": {"name": "no"}, "webhooks": [hook]}
        hooks = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
        await w.ok("POST", hooks, body)
        refused = await apply(w, f"{MAPS}/a", typed_map(colour="red"))
        assert refused.status == 500
        assert "no.example.com" in refused.body["message"]


@pytest.mark.anyio
@pytest.mark.parametrize("is_deleted", [False, True])
async def test_an_apply_gets_no_warning_about_what_only_the_stale_cache_has(
    is_deleted, monkeypatch
):
    path = "/api/v1/namespaces/default/services/a"
    spec = {"clusterIP": "None", "ports": [{"port": 80}]}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "a"}, "spec": spec}
    async with world() as w:
        ignored = service | {"spec": spec | {"externalName": "b"}}
        assert (await apply(w, path, ignored, "other")).warnings
        stale = await read(w.server, BUILTIN.find("services"), "default", "a")
        await (w.ok("DELETE", path) if is_deleted else apply(w, path, service, "other"))
        monkeypatch.setattr("kube_actors.apiserver.call.change", partial(change, known=stale))
        assert (await apply(w, path, service)).warnings == ()
