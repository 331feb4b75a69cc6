"""What a kubelet may ask for, through the door of our own actors and in reviews."""

from typing import Any

import pytest

from tests.apiserver.auth.node.kubelets import LEASES, PODS, SPACE, as_node, pod, refused, secret
from tests.apiserver.world import World, world

pytestmark = pytest.mark.anyio
REVIEWS = "/apis/authorization.k8s.io/v1/subjectaccessreviews"
SECRETS = f"{SPACE}/secrets"
MAPS = f"{SPACE}/configmaps"
UNRELATED = "node: no relationship found between node '{}' and this object"


async def furnish(w: World) -> None:
    """Pods p1 on n1 and p2 on n2, each with a secret and a config map of its own."""
    for number in "12":
        await w.ok("POST", "/api/v1/nodes", {"metadata": {"name": f"n{number}"}})
        await w.ok("POST", SECRETS, {"metadata": {"name": f"s{number}"}})
        await w.ok("POST", MAPS, {"metadata": {"name": f"c{number}"}})
        volume = {"name": "c", "configMap": {"name": f"c{number}"}}
        bound = pod(f"p{number}", f"n{number}", volumes=[secret(f"s{number}"), volume])
        await w.ok("POST", PODS, bound)


async def test_a_node_reads_what_its_pods_refer_to_and_nothing_else() -> None:
    async with world() as w:
        await furnish(w)
        for path, kind in ((SECRETS, "secrets"), (MAPS, "configmaps")):
            mine, theirs = f"{path}/{kind[0]}1", f"{path}/{kind[0]}2"
            assert (await as_node(w, "n1", "GET", mine)).status == 200
            message = await refused(w, "n1", "GET", theirs)
            assert message == (
                f'{kind} "{kind[0]}2" is forbidden: User "system:node:n1" cannot get resource '
                f'"{kind}" in API group "" in the namespace "default": {UNRELATED.format("n1")}'
            )
            assert UNRELATED.format("n2") in await refused(w, "n2", "GET", mine)
            for method in ("PUT", "DELETE", "PATCH"):
                said = await refused(w, "n1", method, mine, {})
                assert said.endswith(": can only read resources of this type")
        await w.ok("DELETE", f"{PODS}/p1", {"gracePeriodSeconds": 0})
        assert UNRELATED.format("n1") in await refused(w, "n1", "GET", f"{SECRETS}/s1")


async def test_secrets_are_listed_and_watched_one_by_one() -> None:
    async with world() as w:
        await furnish(w)
        for query in ({}, {"watch": "1"}):
            one = {**query, "fieldSelector": "metadata.name=s1"}
            if not query:
                found = await as_node(w, "n1", "GET", SECRETS, query=one)
                assert [each["metadata"]["name"] for each in found.body["items"]] == ["s1"]
            assert UNRELATED.format("n2") in await refused(w, "n2", "GET", SECRETS, query=one)
            said = await refused(w, "n1", "GET", SECRETS, query=query)
            assert said.endswith("No Object name found")
            other = {**query, "fieldSelector": "metadata.name!=s2"}
            assert "No Object name found" in await refused(w, "n1", "GET", SECRETS, query=other)
            broken = {**query, "fieldSelector": "metadata.name=s1,x"}
            assert "No Object name found" in await refused(w, "n1", "GET", SECRETS, query=broken)
        everywhere = {"fieldSelector": "metadata.name=s1"}
        said = await refused(w, "n1", "GET", "/api/v1/secrets", query=everywhere)
        assert said.endswith("can only read namespaced object of this type")


async def test_pods_are_read_by_the_node_they_are_bound_to() -> None:
    async with world() as w:
        await furnish(w)
        path, own = "/api/v1/pods", {"fieldSelector": "spec.nodeName=n1"}
        found = await as_node(w, "n1", "GET", path, query=own)
        assert [each["metadata"]["name"] for each in found.body["items"]] == ["p1"]
        assert (await as_node(w, "n1", "GET", f"{PODS}/p1")).status == 200
        assert UNRELATED.format("n1") in await refused(w, "n1", "GET", f"{PODS}/p2")
        for query in ({}, {"fieldSelector": "spec.nodeName=n2"}, {"labelSelector": "a=b"}):
            for how in ({}, {"watch": "1"}):
                said = await refused(w, "n1", "GET", path, query={**query, **how})
                assert said.endswith("can only list/watch pods with spec.nodeName field selector")
        await refused(w, "n1", "DELETE", PODS, query=own)
        await refused(w, "n1", "POST", f"{PODS}/p1/binding", {"target": {"name": "n1"}})
        await refused(w, "n1", "PUT", f"{PODS}/p1", pod("p1", "n1"))


async def test_a_node_sees_its_own_node_and_lease_only() -> None:
    async with world() as w:
        await furnish(w)
        assert (await as_node(w, "n1", "GET", "/api/v1/nodes/n1")).status == 200
        own = {"fieldSelector": "metadata.name=n1"}
        assert (await as_node(w, "n1", "GET", "/api/v1/nodes", query=own)).status == 200
        said = await refused(w, "n1", "GET", "/api/v1/nodes/n2")
        assert said.endswith("node 'n1' cannot read 'n2', only its own Node object")
        said = await refused(w, "n1", "GET", "/api/v1/nodes")
        assert said.endswith("node 'n1' cannot read all nodes, only its own Node object")
        await refused(w, "n1", "DELETE", "/api/v1/nodes/n1")
        assert (await as_node(w, "n1", "GET", f"{LEASES}/n1")).status == 404
        said = await refused(w, "n1", "GET", f"{LEASES}/n2")
        assert said.endswith("can only access node lease with the same name as the requesting node")
        said = await refused(w, "n1", "GET", LEASES)
        assert said.endswith("can only get, create, update, patch, or delete a node lease")
        elsewhere = "/apis/coordination.k8s.io/v1/namespaces/default/leases/n1"
        said = await refused(w, "n1", "GET", elsewhere)
        assert said.endswith('can only access leases in the "kube-node-lease" system namespace')


async def test_volumes_are_read_through_the_claims_of_ones_own_pods() -> None:
    async with world() as w:
        mounted = {"name": "d", "persistentVolumeClaim": {"claimName": "data"}}
        await w.ok("POST", PODS, pod("p1", "n1", volumes=[mounted]))
        claim = {
            "metadata": {"name": "data"},
            "spec": {
                "accessModes": ["ReadWriteOnce"],
                "resources": {"requests": {"storage": "1Gi"}},
                "storageClassName": "",
            },
        }
        claims = f"{SPACE}/persistentvolumeclaims"
        await w.ok("POST", claims, claim)
        volume = {
            "metadata": {"name": "pv"},
            "spec": {
                "accessModes": ["ReadWriteOnce"],
                "capacity": {"storage": "1Gi"},
                "claimRef": {"namespace": "default", "name": "data"},
                "csi": {"driver": "d", "volumeHandle": "v"},
            },
        }
        await w.ok("POST", "/api/v1/persistentvolumes", volume)
        for path in (f"{claims}/data", "/api/v1/persistentvolumes/pv"):
            assert (await as_node(w, "n1", "GET", path)).status == 200
            assert UNRELATED.format("n2") in await refused(w, "n2", "GET", path)
            said = await refused(w, "n1", "GET", path.rpartition("/")[0])
            assert said.endswith("can only get individual resources of this type")
        grown = await as_node(w, "n1", "GET", f"{claims}/data")
        body = grown.body
        body["status"] = {**body.get("status", {}), "capacity": {"storage": "2Gi"}}
        assert (await as_node(w, "n1", "PUT", f"{claims}/data/status", body)).status == 200
        body["metadata"] |= {"labels": {"a": "b"}, "resourceVersion": ""}
        said = await refused(w, "n1", "PUT", f"{claims}/data/status", body)
        assert "is not allowed to update fields other than status.capacity" in said
        assert UNRELATED.format("n2") in await refused(
            w, "n2", "PUT", f"{claims}/data/status", body
        )


async def test_what_all_nodes_may_alike_and_what_none_may() -> None:
    async with world() as w:
        for path in (
            "/api/v1/services",
            "/apis/node.k8s.io/v1/runtimeclasses",
            "/apis/storage.k8s.io/v1/csidrivers",
            "/apis/certificates.k8s.io/v1/certificatesigningrequests",
        ):
            assert (await as_node(w, "n1", "GET", path)).status == 200, path
        for path in (
            "/api/v1/namespaces",
            "/api/v1/serviceaccounts",
            f"{SPACE}/serviceaccounts/default",
            "/apis/apps/v1/deployments",
            "/apis/storage.k8s.io/v1/csinodes",
            "/apis/storage.k8s.io/v1/csinodes/n2",
            "/apis/storage.k8s.io/v1/volumeattachments",
            "/apis/resource.k8s.io/v1/resourceslices",
            "/apis/rbac.authorization.k8s.io/v1/clusterroles",
            "/metrics",
        ):
            await refused(w, "n1", "GET", path)
        # Nobody is a node by name alone, or by group alone.
        for user, groups in (("system:node:n1", ()), ("n1", ("system:nodes",))):
            asked: Any = {"user": user, "groups": groups}
            assert (await w.ask("GET", "/api/v1/nodes/n1", **asked)).status == 403
        nameless = await w.ask(
            "GET", "/api/v1/services", user="system:node:", groups=("system:nodes",)
        )
        assert nameless.body["message"].endswith('unknown node for user "system:node:"')


async def test_roles_may_allow_a_node_more() -> None:
    async with world() as w:
        await furnish(w)
        group = "rbac.authorization.k8s.io"
        binding = {
            "metadata": {"name": "viewers"},
            "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": "view"},
            "subjects": [{"apiGroup": group, "kind": "User", "name": "system:node:n1"}],
        }
        await w.ok("POST", f"/apis/{group}/v1/clusterrolebindings", binding)
        assert (await as_node(w, "n1", "GET", f"{MAPS}/c2")).status == 200
        assert UNRELATED.format("n1") in await refused(w, "n1", "GET", f"{SECRETS}/s2")


async def test_a_review_says_what_a_node_may_and_why_not() -> None:
    async with world() as w:
        await furnish(w)

        async def ask(**attributes: Any) -> dict[str, Any]:
            spec = {
                "user": "system:node:n1",
                "groups": ["system:nodes"],
                "resourceAttributes": attributes,
            }
            status: dict[str, Any] = (await w.ok("POST", REVIEWS, {"spec": spec}))["status"]
            return status

        at = {"namespace": "default", "resource": "secrets", "verb": "get"}
        assert await ask(**at, name="s1") == {"allowed": True}
        assert await ask(**at, name="s2") == {"allowed": False, "reason": UNRELATED.format("n1")}
        listed = {"resource": "pods", "verb": "list"}
        term = {"key": "spec.nodeName", "operator": "In", "values": ["n1"]}
        assert not (await ask(**listed))["allowed"]
        assert (await ask(**listed, fieldSelector={"requirements": [term]}))["allowed"]
        assert (await ask(**listed, fieldSelector={"rawSelector": "spec.nodeName=n1"}))["allowed"]
        other = {**term, "operator": "NotIn"}
        assert not (await ask(**listed, fieldSelector={"requirements": [other]}))["allowed"]
