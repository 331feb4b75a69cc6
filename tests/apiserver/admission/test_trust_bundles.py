"""ClusterTrustBundles; the words of refusals are what a kube-apiserver 1.34 answered."""

import re
from random import Random

import pytest

from kube_actors.api import BUILTIN, Object, StatusError
from kube_actors.api.validation import validate_create
from kube_actors.apiserver.auth import create_authority, issue_client
from tests.cluster.few_controllers import small_cluster

AUTHORITY = create_authority("a", now_s=1.8e9, entropy=Random(1).randbytes)
ROOT = AUTHORITY.certificate_pem.decode()
LEAF = issue_client(AUTHORITY, "b", now_s=1.8e9, entropy=Random(2).randbytes).certificate_pem
RIGHTS = """
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: ann}, rules: [
 {apiGroups: [certificates.k8s.io], resources: [clustertrustbundles], verbs: ['*']},
 {apiGroups: [certificates.k8s.io], resources: [signers], resourceNames: [a.io/*],
  verbs: [attest]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: ann},
 roleRef: {kind: ClusterRole, name: ann}, subjects: [{kind: User, name: ann}]}
"""


def bundle(name: str = "a", signer: str = "", text: str = ROOT) -> Object:
    head = {"apiVersion": "certificates.k8s.io/v1", "kind": "ClusterTrustBundle"}
    return {**head, "metadata": {"name": name}, "spec": {"signerName": signer, "trustBundle": text}}


@pytest.mark.parametrize(
    ("obj", "said"),
    [
        (bundle(text=""), "at least one trust anchor must be provided"),
        (bundle(text="-----BEGIN A-----" * 60_000), "at least one trust anchor must be provided"),
        (bundle(text=LEAF.decode()), "entry 0 does not have the CA bit set"),
        (bundle(text=ROOT * 2), "duplicate trust anchor (indices [0 1])"),
        (bundle(text=ROOT + AUTHORITY.key_pem.decode()), "entry 1 has bad block type: EC PRIVATE"),
        (bundle(text=ROOT.replace("MII", "AAA")), "entry 0 does not parse as X.509"),
        (bundle(text=ROOT.replace("MII", "A: b\n\nMII")), "entry 0 has PEM block headers"),
        (bundle(text=ROOT * 3000), "may not be more than 1048576 bytes"),
        (bundle("a:b"), 'without signer name must not have ":" in its name'),
        (bundle("a", "e.com/s"), "must be named with prefix e.com:s:"),
        (bundle("e:a", "e"), "must be a fully qualified domain and path"),
    ],
)
def test_what_is_no_bundle(obj: Object, said: str) -> None:
    [cause] = validate_create(BUILTIN.of(obj), obj)
    assert said in str(cause)


@pytest.mark.anyio
async def test_only_who_may_attest_speaks_for_a_signer() -> None:
    async with small_cluster(0) as cluster:
        await cluster.client.apply(RIGHTS)
        ann, kind = cluster.client.acting_as("ann", ()), "clustertrustbundles"
        [own] = (await ann.list(kind))["items"]
        assert own["spec"]["trustBundle"].encode() == cluster.keys.authority.certificate_pem
        await ann.apply([bundle(), bundle("a.io:s:1", "a.io/s")])
        with pytest.raises(StatusError, match=re.escape('attest for signerName "b.io/s"')):
            await ann.create(bundle("b.io:s:1", "b.io/s"))
        for change in ({"trustBundle": ROOT}, {"signerName": None}, {"signerName": "a.io/s"}):
            with pytest.raises(StatusError, match=r"attest|immutable"):
                await ann.patch(kind, own["metadata"]["name"], {"spec": change})
