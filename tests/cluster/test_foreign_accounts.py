"""One cluster trusts another one's service accounts: real keys, over real HTTPS."""

import http.client
import json
import ssl
from functools import partial
from typing import Any
from urllib.parse import urlsplit

import anyio.to_thread
import pytest

from kube_actors import Cluster
from kube_actors.actor import Blob
from kube_actors.apiserver.oidc.issuers import Issuer, Mapping, Mappings, TokenIssuer
from kube_actors.client import ApiRequest

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
ISSUER = "https://kubernetes.default.svc.cluster.local"
RBAC = "rbac.authorization.k8s.io"


def whoami(cluster: Cluster, token: str) -> Any:
    authority = cluster.keys.authority.certificate_pem.decode()
    where, context = urlsplit(cluster.url), ssl.create_default_context(cadata=authority)
    connection = http.client.HTTPSConnection(where.hostname or "", where.port, context=context)
    path = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
    kind = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    connection.request("POST", path, json.dumps(kind), headers)
    answer = json.loads(connection.getresponse().read())
    connection.close()
    return answer


@pytest.mark.system
async def test_an_account_of_one_cluster_is_a_user_of_another() -> None:
    async with Cluster(masters=1, nodes=0) as home:
        # As Kubernetes' documentation says it: strangers may read the issuer's pages.
        role = {"apiGroup": RBAC, "kind": "ClusterRole"}
        binding = {
            "apiVersion": f"{RBAC}/v1",
            "kind": "ClusterRoleBinding",
            "metadata": {"name": "issuer"},
            "roleRef": {**role, "name": "system:service-account-issuer-discovery"},
            "subjects": [{"apiGroup": RBAC, "kind": "Group", "name": "system:unauthenticated"}],
        }
        await home.client.create(binding)
        kind = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "robot"}}
        await home.client.create(kind)
        path = "/api/v1/namespaces/default/serviceaccounts/robot/token"
        wanted = Blob(json.dumps({"spec": {"audiences": ["abroad"]}}).encode())
        answer = await home.client.raw(ApiRequest("POST", path, body=wanted))
        token = json.loads(answer.body)["status"]["token"]
        issuer = Issuer(
            url=ISSUER,
            audiences=("abroad",),
            discovery_url=f"{home.url}/.well-known/openid-configuration",
            certificate_authority=home.keys.authority.certificate_pem.decode(),
        )
        trusted = TokenIssuer(
            issuer=issuer, claim_mappings=Mappings(username=Mapping(claim="sub", prefix="home:"))
        )
        async with Cluster(masters=1, nodes=0, token_issuers=[trusted]) as abroad:
            who = partial(anyio.to_thread.run_sync, whoami)
            info = (await who(abroad, token))["status"]["userInfo"]
            assert info["username"] == "home:system:serviceaccount:default:robot"
            assert info["groups"] == ["system:authenticated"]
            assert (await who(home, token))["code"] == 401
