"""Who may do what: RBAC from stored roles, reviews, what a process may act as."""

from typing import Any

import pytest

from kube_actors.api import BUILTIN
from tests.apiserver.samples import sample
from tests.apiserver.world import MASTERS, MERGE, config_map, world

MAPS = "/api/v1/namespaces/default/configmaps"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
REVIEWS = "/apis/authorization.k8s.io/v1"


def role(name: str, verbs: list[str]) -> dict[str, Any]:
    rule = {"apiGroups": [""], "resources": ["configmaps"], "verbs": verbs}
    return {"metadata": {"name": name}, "rules": [rule]}


def binding(name: str, to: str, kind: str = "Role", subject: str = "User") -> dict[str, Any]:
    group = "rbac.authorization.k8s.io"
    return {
        "metadata": {"name": name},
        "roleRef": {"apiGroup": group, "kind": kind, "name": name},
        "subjects": [{"kind": subject, "apiGroup": group, "name": to}],
    }


@pytest.mark.anyio
async def test_a_role_allows_what_it_says_where_it_is_and_no_more() -> None:
    async with world() as w:
        who: Any = {"user": "jane", "groups": ()}
        refused = await w.ask("GET", MAPS, **who)
        assert refused.status == 403
        assert refused.body["message"] == (
            'configmaps is forbidden: User "jane" cannot list resource "configmaps" in API group '
            '"" in the namespace "default"'
        )
        spaced = f"{RBAC}/namespaces/default"
        await w.ok("POST", f"{spaced}/roles", role("reader", ["get", "list"]))
        await w.ok("POST", f"{spaced}/rolebindings", binding("reader", "jane"))
        assert (await w.ask("GET", MAPS, **who)).status == 200
        assert (await w.ask("POST", MAPS, config_map("a"), **who)).status == 403
        assert (await w.ask("GET", "/api/v1/configmaps", **who)).status == 403
        other = "/api/v1/namespaces/kube-system/configmaps"
        assert (await w.ask("GET", other, **who)).status == 403
        await w.ok("DELETE", f"{spaced}/rolebindings/reader")
        assert (await w.ask("GET", MAPS, **who)).status == 403


@pytest.mark.anyio
async def test_a_person_may_ask_what_they_may_do() -> None:
    async with world() as w:
        asked = {"spec": {"resourceAttributes": {"verb": "create", "resource": "pods"}}}
        path = f"{REVIEWS}/selfsubjectaccessreviews"
        mine = await w.ask("POST", path, asked)
        assert (mine.status, mine.body["status"]["allowed"]) == (201, True)
        group = ("system:authenticated",)
        theirs = await w.ask("POST", path, asked, user="jane", groups=group)
        assert (theirs.status, theirs.body["status"]["allowed"]) == (201, False)
        about = {"spec": {"user": "jane", "nonResourceAttributes": {"verb": "get", "path": "/x"}}}
        answer = await w.ok("POST", f"{REVIEWS}/subjectaccessreviews", about)
        assert not answer["status"]["allowed"]
        rules = await w.ok(
            "POST", f"{REVIEWS}/selfsubjectrulesreviews", {"spec": {"namespace": "default"}}
        )
        assert rules["status"]["resourceRules"][0]["verbs"] == ["*"]


@pytest.mark.anyio
async def test_a_signing_request_says_who_made_it_and_stays_as_it_is() -> None:
    async with world() as w:
        path = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
        given = sample(BUILTIN.find("csr"))
        given["spec"].update(username="root", groups=["system:masters"], uid="0", extra={"a": []})
        made = await w.ok("POST", path, given, user="jane", groups=MASTERS)
        assert made["spec"]["username"] == "jane"
        assert made["spec"]["groups"] == ["system:masters", "system:authenticated"]
        assert not {"uid", "extra"} & set(made["spec"])
        edit = {"spec": {"username": "root"}, "metadata": {"labels": {"a": "b"}}}
        edited = await w.ok("PATCH", f"{path}/web", edit, content_type=MERGE)
        assert edited["spec"] == made["spec"]


@pytest.mark.anyio
async def test_health_is_public_and_everything_else_is_not() -> None:
    async with world() as w:
        anonymous: Any = {"user": "", "groups": ()}
        assert (await w.ask("GET", "/version", **anonymous)).status == 200
        for path in ("/api", "/metrics", "/"):
            refused = await w.ask("GET", path, **anonymous)
            assert refused.status == 403, path
        text = 'forbidden: User "system:anonymous" cannot get path "/"'
        assert refused.body["message"] == text


@pytest.mark.anyio
async def test_what_comes_from_a_nodes_process_acts_for_that_node_only() -> None:
    async with world(node_of=lambda address: "n1") as w:
        node: Any = {"user": "system:node:n1", "groups": ("system:nodes",)}
        proxy: Any = {"user": "system:kube-proxy", "groups": ("system:authenticated",)}
        assert (await w.ask("GET", "/api/v1/nodes/n1", **node)).status == 404
        assert (await w.ask("GET", "/api/v1/services", **proxy)).status == 200
        for user, groups in (
            ("system:node:n1", MASTERS),
            ("system:node:n2", ("system:nodes",)),
            # What is granted to nodes, without what restricts them.
            ("system:kube-proxy", ("system:nodes",)),
            ("admin", MASTERS),
            ("", MASTERS),
        ):
            refused = await w.ask("GET", "/api/v1/nodes", user=user, groups=groups)
            assert (refused.status, refused.body["reason"]) == (403, "Forbidden")
            assert f"may act only for the node n1, not as {user!r}" in refused.body["message"]


@pytest.mark.anyio
async def test_one_name_may_be_listed_by_a_selector_but_not_be_deleted_so() -> None:
    async with world() as w:
        named = role("named", ["list", "deletecollection"])
        named["rules"][0]["resourceNames"] = ["a"]
        await w.ok("POST", f"{RBAC}/namespaces/default/roles", named)
        await w.ok("POST", f"{RBAC}/namespaces/default/rolebindings", binding("named", "jane"))
        how: Any = {"user": "jane", "groups": (), "query": {"fieldSelector": "metadata.name=a"}}
        assert (await w.ask("GET", MAPS, **how)).status == 200
        assert (await w.ask("DELETE", MAPS, **how)).status == 403


@pytest.mark.anyio
async def test_a_review_is_refused_for_a_name_or_a_selector_that_is_none() -> None:
    def review(**selectors: Any) -> dict[str, Any]:
        return {"spec": {"user": "jane", "resourceAttributes": {"verb": "list", **selectors}}}

    both = {"rawSelector": "a=b", "requirements": [{"key": "a", "operator": "In"}]}
    async with world() as w:
        path = f"{REVIEWS}/subjectaccessreviews"
        for body, fields in (
            ({**review(), "metadata": {"name": "x"}}, ["metadata"]),
            (review(labelSelector={}), ["requirements"]),
            (review(fieldSelector=both), ["rawSelector", "values"]),
        ):
            causes = (await w.ask("POST", path, body)).body["details"]["causes"]
            assert [each["field"].rpartition(".")[2] for each in causes] == fields
        status = (await w.ok("POST", path, review(labelSelector={"rawSelector": "&&"})))["status"]
        assert status["evaluationError"].endswith("labelSelector ignored due to parse error")


@pytest.mark.anyio
async def test_what_lives_in_no_namespace_is_not_served_below_one() -> None:
    async with world() as w:
        for kind in (each for each in BUILTIN.all() if not each.namespaced):
            root = f"/apis/{kind.api_version}" if kind.group else "/api/v1"
            for method, name in (("GET", ""), ("POST", ""), ("GET", "/default")):
                path = f"{root}/namespaces/default/{kind.plural}{name}"
                assert (await w.ask(method, path, {"metadata": {"name": "x"}})).status == 404, path
