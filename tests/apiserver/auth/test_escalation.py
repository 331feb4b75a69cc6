"""Nobody gives away more than they hold, by whichever door a role or a binding comes."""

from typing import Any

import pytest

from tests.apiserver.world import JSON_PATCH, MERGE, STRATEGIC, Answered, World, world

GROUP = "rbac.authorization.k8s.io"
RBAC = f"/apis/{GROUP}/v1"
HERE = f"{RBAC}/namespaces/default"
JANE: Any = {"user": "jane", "groups": ("devs",)}


def rule(
    verbs: list[str], *resources: str, group: str = "", names: tuple[str, ...] = ()
) -> dict[str, Any]:
    found = {"apiGroups": [group], "resources": list(resources), "verbs": verbs}
    return {**found, "resourceNames": list(names)} if names else found


def role(name: str, *rules: dict[str, Any], **metadata: Any) -> dict[str, Any]:
    return {"metadata": {"name": name, **metadata}, "rules": list(rules)}


def binding(name: str, to: str, kind: str = "Role", who: str = "jane") -> dict[str, Any]:
    return {
        "metadata": {"name": name},
        "roleRef": {"apiGroup": GROUP, "kind": kind, "name": to},
        "subjects": [{"kind": "User", "apiGroup": GROUP, "name": who}],
    }


WRITES = rule(["create", "get", "update", "patch"], "roles", "rolebindings", group=GROUP)
CLUSTER_WRITES = rule(
    ["create", "get", "update", "patch"], "clusterroles", "clusterrolebindings", group=GROUP
)


async def grant(w: World, *rules: dict[str, Any], everywhere: bool = False, to: str = "r") -> None:
    """Give jane ``rules`` in the namespace default, or in the whole cluster."""
    if everywhere:
        await w.ok("POST", f"{RBAC}/clusterroles", role(to, *rules))
        await w.ok("POST", f"{RBAC}/clusterrolebindings", binding(to, to, "ClusterRole"))
    else:
        await w.ok("POST", f"{HERE}/roles", role(to, *rules))
        await w.ok("POST", f"{HERE}/rolebindings", binding(to, to))


def refused(answered: Answered, *lines: str) -> None:
    assert (answered.status, answered.body["reason"]) == (403, "Forbidden"), answered.body
    text = answered.body["message"]
    assert 'user "jane" (groups=["devs" "system:authenticated"]) is attempting to grant' in text
    assert tuple(text.split("currently held:\n")[1].split("\n")) == lines


@pytest.mark.anyio
async def test_a_role_holds_no_more_than_its_writer_where_it_applies() -> None:
    async with world() as w:
        await grant(w, WRITES, rule(["get", "list"], "pods"))
        wide = role("wide", rule(["get", "delete"], "pods"), rule(["get"], "secrets", names=("a",)))
        answered = await w.ask("POST", f"{HERE}/roles", wide, **JANE)
        refused(
            answered,
            '{APIGroups:[""], Resources:["pods"], Verbs:["delete"]}',
            '{APIGroups:[""], Resources:["secrets"], ResourceNames:["a"], Verbs:["get"]}',
        )
        assert answered.body["message"].startswith(
            f'roles.{GROUP} "wide" is forbidden: user "jane" (groups=["devs" '
        )
        assert answered.body["details"] == {"name": "wide", "group": GROUP, "kind": "roles"}
        narrow = role("narrow", rule(["get"], "pods", names=("a",)))
        assert (await w.ask("POST", f"{HERE}/roles", narrow, **JANE)).status == 201


async def put(w: World, path: str, body: Any) -> Answered:
    return await w.ask("PUT", path, body, **JANE)


async def merged(w: World, path: str, body: Any) -> Answered:
    return await w.ask("PATCH", path, {"rules": body["rules"]}, content_type=MERGE, **JANE)


async def strategic(w: World, path: str, body: Any) -> Answered:
    return await w.ask("PATCH", path, {"rules": body["rules"]}, content_type=STRATEGIC, **JANE)


async def patched(w: World, path: str, body: Any) -> Answered:
    operations = [{"op": "replace", "path": "/rules", "value": body["rules"]}]
    return await w.ask("PATCH", path, operations, content_type=JSON_PATCH, **JANE)


@pytest.mark.anyio
@pytest.mark.parametrize("door", [put, merged, strategic, patched])
async def test_no_way_of_changing_a_role_leads_around_it(door: Any) -> None:
    async with world() as w:
        await grant(w, WRITES, rule(["get"], "pods"))
        path = f"{HERE}/roles/small"
        await w.ok("POST", f"{HERE}/roles", role("small", rule(["get"], "pods")), **JANE)
        refused(
            await door(w, path, role("small", rule(["*"], "pods"))),
            '{APIGroups:[""], Resources:["pods"], Verbs:["*"]}',
        )
        assert (await door(w, path, role("small", rule(["get"], "pods")))).status == 200


@pytest.mark.anyio
async def test_an_update_that_creates_is_a_creation() -> None:
    async with world() as w:
        await grant(w, WRITES)
        answered = await put(w, f"{HERE}/roles/new", role("new", rule(["get"], "secrets")))
        refused(answered, '{APIGroups:[""], Resources:["secrets"], Verbs:["get"]}')
        answered = await put(w, f"{HERE}/rolebindings/new", binding("new", "view", "ClusterRole"))
        assert answered.status == 403
        assert (await w.ask("GET", f"{HERE}/roles/new")).status == 404


@pytest.mark.anyio
async def test_a_dry_run_is_refused_like_the_write() -> None:
    async with world() as w:
        await grant(w, WRITES)
        wide = role("wide", rule(["get"], "secrets"))
        answered = await w.ask("POST", f"{HERE}/roles", wide, query={"dryRun": "All"}, **JANE)
        assert answered.status == 403


@pytest.mark.anyio
async def test_rules_held_in_one_namespace_are_not_held_in_the_cluster() -> None:
    async with world() as w:
        await grant(w, CLUSTER_WRITES, everywhere=True)
        await grant(w, rule(["get"], "pods"), to="here")
        answered = await w.ask(
            "POST", f"{RBAC}/clusterroles", role("c", rule(["get"], "pods")), **JANE
        )
        refused(answered, '{APIGroups:[""], Resources:["pods"], Verbs:["get"]}')


@pytest.mark.anyio
async def test_escalate_lifts_it_for_the_role_it_names() -> None:
    async with world() as w:
        named = rule(["escalate"], "roles", group=GROUP, names=("mine",))
        await grant(w, WRITES, named)
        await w.ok("POST", f"{HERE}/roles", role("mine"))
        await w.ok("POST", f"{HERE}/roles", role("other"))
        wide = rule(["*"], "secrets")
        assert (await put(w, f"{HERE}/roles/mine", role("mine", wide))).status == 200
        assert (await put(w, f"{HERE}/roles/other", role("other", wide))).status == 403
        # A create names nothing yet, so a name does not help it.
        answered = await w.ask("POST", f"{HERE}/roles", role("third", wide), **JANE)
        assert answered.status == 403


@pytest.mark.anyio
async def test_a_binding_gives_away_the_role_it_refers_to() -> None:
    async with world() as w:
        await grant(w, WRITES, rule(["get"], "pods"))
        await w.ok("POST", f"{HERE}/roles", role("reads", rule(["get"], "pods")))
        await w.ok("POST", f"{HERE}/roles", role("wipes", rule(["delete"], "pods")))
        path = f"{HERE}/rolebindings"
        assert (await w.ask("POST", path, binding("a", "reads", who="joe"), **JANE)).status == 201
        refused(
            await w.ask("POST", path, binding("b", "wipes", who="joe"), **JANE),
            '{APIGroups:[""], Resources:["pods"], Verbs:["delete"]}',
        )
        absent = await w.ask("POST", path, binding("c", "nobody", who="joe"), **JANE)
        assert (absent.status, absent.body["message"]) == (
            404,
            f'roles.{GROUP} "nobody" not found',
        )
        # Somebody else's binding: adding a subject gives the role away too.
        await w.ok("POST", path, binding("d", "wipes", who="joe"))
        more = {"subjects": [{"kind": "Group", "name": "devs", "apiGroup": GROUP}]}
        answered = await w.ask("PATCH", f"{path}/d", more, content_type=MERGE, **JANE)
        refused(answered, '{APIGroups:[""], Resources:["pods"], Verbs:["delete"]}')


@pytest.mark.anyio
async def test_bind_lifts_it_for_the_role_it_names() -> None:
    async with world() as w:
        bind = rule(["bind"], "clusterroles", group=GROUP, names=("view",))
        await grant(w, WRITES, bind)
        path = f"{HERE}/rolebindings"
        for name, status in (("view", 201), ("edit", 403)):
            answered = await w.ask("POST", path, binding(name, name, "ClusterRole"), **JANE)
            assert answered.status == status, answered.body
        # Bound in a namespace, ``bind`` does not reach the cluster.
        await grant(w, CLUSTER_WRITES, everywhere=True, to="cluster")
        everywhere = binding("view", "view", "ClusterRole")
        answered = await w.ask("POST", f"{RBAC}/clusterrolebindings", everywhere, **JANE)
        assert answered.status == 403


@pytest.mark.anyio
async def test_urls_and_wildcards_are_given_only_by_who_has_them() -> None:
    async with world() as w:
        urls = {"nonResourceURLs": ["/logs/*"], "verbs": ["get"]}
        scales = {"apiGroups": ["*"], "resources": ["*/scale"], "verbs": ["get"]}
        await grant(w, CLUSTER_WRITES, urls, scales, everywhere=True)
        path = f"{RBAC}/clusterroles"
        inside = {"nonResourceURLs": ["/logs/a"], "verbs": ["get"]}
        one = rule(["get"], "deployments/scale", group="apps")
        assert (await w.ask("POST", path, role("a", inside, one), **JANE)).status == 201
        outside = {"nonResourceURLs": ["/*"], "verbs": ["get"]}
        refused(
            await w.ask("POST", path, role("b", outside), **JANE),
            '{NonResourceURLs:["/*"], Verbs:["get"]}',
        )
        refused(
            await w.ask("POST", path, role("c", rule(["get"], "*", group="apps")), **JANE),
            '{APIGroups:["apps"], Resources:["*"], Verbs:["get"]}',
        )


@pytest.mark.anyio
async def test_gathering_other_roles_needs_everything_or_escalate() -> None:
    async with world() as w:
        everything = {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}
        path = f"{RBAC}/clusterroles"
        gathers = role("gathers")
        gathers["aggregationRule"] = {"clusterRoleSelectors": [{"matchLabels": {"a": "b"}}]}
        await grant(w, CLUSTER_WRITES, everywhere=True)
        answered = await w.ask("POST", path, gathers, **JANE)
        assert answered.body["message"] == (
            f'clusterroles.{GROUP} "gathers" is forbidden: must have cluster-admin privileges to '
            "use the aggregationRule"
        )
        await w.ok("POST", path, gathers)
        emptied: Any = {"aggregationRule": None, "rules": []}
        answered = await w.ask("PATCH", f"{path}/gathers", emptied, content_type=MERGE, **JANE)
        assert answered.status == 403, "taking the rule away changes it too"
        # All resources without all URLs is not everything; with ``escalate`` it need not be.
        await grant(
            w, rule(["escalate"], "clusterroles", group=GROUP), everywhere=True, to="escalates"
        )
        answered = await w.ask("PATCH", f"{path}/gathers", emptied, content_type=MERGE, **JANE)
        assert answered.status == 200, answered.body
        assert everything not in (answered.body["rules"] or ())


@pytest.mark.anyio
async def test_the_collectors_fields_change_nothing_that_is_given() -> None:
    async with world() as w:
        await grant(w, WRITES)
        path = f"{HERE}/roles/wide"
        owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "o", "uid": "u"}
        wide = role("wide", rule(["*"], "secrets"), ownerReferences=[owner], finalizers=["a.b/c"])
        stored = await w.ok("POST", f"{HERE}/roles", wide)
        for field in ("ownerReferences", "finalizers"):
            change = {"metadata": {field: None}}
            answered = await w.ask("PATCH", path, change, content_type=MERGE, **JANE)
            assert answered.status == 200, answered.body
        stored["metadata"].pop("resourceVersion")
        assert (await put(w, path, stored)).status == 200
        labelled = {"metadata": {"labels": {"a": "b"}}}
        answered = await w.ask("PATCH", path, labelled, content_type=MERGE, **JANE)
        assert answered.status == 403, "a label may make another role gather this one"


@pytest.mark.anyio
async def test_a_binding_keeps_its_role() -> None:
    async with world() as w:
        path = f"{HERE}/rolebindings"
        await w.ok("POST", path, binding("b", "view", "ClusterRole"))
        answered = await w.ask("PUT", f"{path}/b", binding("b", "edit", "ClusterRole"))
        assert (answered.status, answered.body["reason"]) == (422, "Invalid")
        assert "field is immutable" in answered.body["message"]


@pytest.mark.anyio
@pytest.mark.parametrize(("group", "plural"), [("coordination.k8s.io", "leases"), (GROUP, "roles")])
async def test_an_update_that_creates_takes_the_right_to_create(group: str, plural: str) -> None:
    async with world() as w:
        path = f"/apis/{group}/v1/namespaces/default/{plural}/new"
        await grant(w, rule(["update"], plural, group=group))
        answered = await w.ask("PUT", path, {"metadata": {"name": "new"}}, **JANE)
        assert answered.status == 403
        text = f'User "jane" cannot create resource "{plural}" in API group "{group}"'
        assert text in answered.body["message"]
        await grant(w, rule(["create"], plural, group=group), to="s")
        assert (await w.ask("PUT", path, {"metadata": {"name": "new"}}, **JANE)).status == 201


@pytest.mark.anyio
async def test_rules_that_multiply_are_refused_without_being_spelled_out() -> None:
    words = [f"w{number}" for number in range(50)]
    cube = {"apiGroups": words, "resources": words, "verbs": words}
    async with world() as w:
        await grant(w, WRITES)
        await w.ok("POST", f"{HERE}/roles", role("there", cube))
        for path, body in (("roles", role("new", cube)), ("rolebindings", binding("b", "there"))):
            answered = await w.ask("POST", f"{HERE}/{path}", body, **JANE)
            assert answered.status == 403
            assert "125000 permissions" in answered.body["message"]
        # Few permissions, each of which repeats a long word.
        long = role("long", rule(["get"], *words, group="g" * 100_000))
        answered = await w.ask("POST", f"{HERE}/roles", long, **JANE)
        assert answered.status == 403
        assert len(answered.body["message"]) < 300_000
        await grant(w, rule(["escalate"], "roles", group=GROUP), to="more")
        await w.ok("POST", f"{HERE}/roles", role("new", cube), **JANE)
