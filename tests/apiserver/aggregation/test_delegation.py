"""Another API server asks this one who somebody is and what he may do, by the rights for that."""

import random
from typing import Any

import pytest

from kube_actors.apiserver.auth import create_authority, create_key, encode_key
from tests.apiserver.world import EPOCH_S, World, world

pytestmark = pytest.mark.anyio

ACCOUNTS = "/api/v1/namespaces/default/serviceaccounts"
ANN = "system:serviceaccount:default:ann"
FLAVORS = "system:serviceaccount:default:flavors"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
TRUST = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication"


def options() -> dict[str, bytes]:
    entropy = random.Random(3).randbytes
    authority = create_authority("ca", now_s=EPOCH_S, entropy=entropy)
    key = encode_key(create_key(entropy))
    return {"authority_pem": authority.certificate_pem, "service_account_key_pem": key}


async def may(w: World) -> list[int]:
    """What the other server is answered when it asks what it needs to know."""
    groups = ("system:serviceaccounts", "system:authenticated")
    resource = {"group": "flavors.example.com", "resource": "flavors", "verb": "list"}
    asked: list[tuple[str, str, Any]] = [
        ("GET", TRUST, None),
        ("POST", "/apis/authentication.k8s.io/v1/tokenreviews", {"spec": {"token": "x"}}),
        (
            "POST",
            "/apis/authorization.k8s.io/v1/subjectaccessreviews",
            {"spec": {"user": ANN, "resourceAttributes": resource}},
        ),
    ]
    return [(await w.ask(*each, user=FLAVORS, groups=groups)).status for each in asked]


async def test_kubernetes_roles_for_it_are_what_another_server_needs() -> None:
    async with world(**options()) as w:
        assert await may(w) == [403, 403, 403]
        subject = {"kind": "ServiceAccount", "namespace": "default", "name": "flavors"}
        for path, kind, role in (
            ("clusterrolebindings", "ClusterRole", "system:auth-delegator"),
            (
                "namespaces/kube-system/rolebindings",
                "Role",
                "extension-apiserver-authentication-reader",
            ),
        ):
            reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": kind, "name": role}
            binding = {"metadata": {"name": "f"}, "subjects": [subject], "roleRef": reference}
            await w.ok("POST", f"{RBAC}/{path}", binding)
        assert await may(w) == [200, 201, 201]


async def test_a_token_is_told_apart_from_none() -> None:
    async with world(**options()) as w:
        await w.ok("POST", ACCOUNTS, {"metadata": {"name": "ann"}})
        token = (await w.ok("POST", f"{ACCOUNTS}/ann/token", {"spec": {}}))["status"]["token"]
        path = "/apis/authentication.k8s.io/v1/tokenreviews"
        known = (await w.ok("POST", path, {"spec": {"token": token}}))["status"]
        assert (known["authenticated"], known["user"]["username"]) == (True, ANN)
        unknown = (await w.ok("POST", path, {"spec": {"token": token[:-8] + "AAAAAAAA"}}))["status"]
        assert not unknown.get("authenticated")
