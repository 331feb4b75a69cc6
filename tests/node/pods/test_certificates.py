"""Pod certificates: from the node's request, through the API's checks, to the pod's files."""

import anyio
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from kube_actors import Cluster, StatusError
from kube_actors.node.env import Sources
from kube_actors.node.pods.certificates import CertificateUnavailable, PodCertificates
from kube_actors.node.volumes import certificates, contents
from tests.cluster.few_controllers import QUIET_MASTER, only, small_cluster
from tests.node.whole import pod, run
from tests.support.pod_certificates import SIGNER, issued, outcome, request_spec, stub_request

pytestmark = pytest.mark.anyio
REQUESTS = "podcertificaterequests"
FILES = {"credentialBundlePath": "both", "keyPath": "key", "certificateChainPath": "chain"}


def volume(key_type="ED25519"):
    source = {
        "signerName": SIGNER,
        "keyType": key_type,
        "userAnnotations": {"a.io/b": "c"},
        **FILES,
    }
    return {"name": "v", "projected": {"sources": [{"podCertificate": source}]}}


def request(spec):
    head = {"apiVersion": "certificates.k8s.io/v1", "kind": "PodCertificateRequest"}
    return head | {"metadata": {"generateName": "a-"}, "spec": spec}


def as_node(cluster, name="node-1"):
    return cluster.client.acting_as(f"system:node:{name}", ("system:nodes",))


async def pending(cluster):
    with anyio.fail_after(60):
        while True:
            for each in await cluster.client.items(REQUESTS):
                if not each["status"]:
                    return each
            await anyio.sleep(0.5)


async def respond(client, asked, status):
    await client.patch(
        REQUESTS, asked["metadata"]["name"], {"status": status}, subresource="status"
    )
    await anyio.sleep(1)


async def sign(cluster, asked, **options):
    status = issued(asked["spec"], cluster.system.clock.now(), **options)
    await respond(cluster.client, asked, status)


@pytest.mark.parametrize("key_type", ["ED25519", "ECDSAP384"])
async def test_a_certificate_is_issued_for_the_nodes_key_and_refreshed_in_time(key_type):
    mounted, changes = volume(key_type), []
    cluster = Cluster(
        1, 1, runtime="simulated", listen=None, controllers=only(), timings=QUIET_MASTER
    )
    async with cluster, anyio.create_task_group() as tasks:
        obj = await run(cluster, pod("a", volumes=[mounted]))
        manager = PodCertificates(as_node(cluster), tasks, changes.append)

        def files():
            found = manager.issued(obj, "v", certificates(mounted))
            return {
                name: f.data for name, f in contents(obj, mounted, Sources(), {}, found).items()
            }

        with pytest.raises(CertificateUnavailable, match="not issued yet"):
            files()
        await cluster.client.delete(REQUESTS, (await pending(cluster))["metadata"]["name"])
        asked = await pending(cluster)
        assert asked["spec"]["unverifiedUserAnnotations"] == {"a.io/b": "c"}
        await sign(cluster, asked, refresh_s=600)
        first = files()
        assert first["both"] == first["key"] + first["chain"]
        key = load_pem_private_key(first["key"], None).public_key()
        assert x509.load_pem_x509_certificate(first["chain"]).public_key() == key
        await anyio.sleep(590)
        assert len(await cluster.client.items(REQUESTS)) == 1
        asked = await pending(cluster)
        assert files() == first
        await sign(cluster, asked)
        assert files()["key"] != first["key"]
        assert changes == [obj["metadata"]["uid"]] * 2
        manager.forget(obj["metadata"]["uid"])


async def test_a_denied_request_is_not_repeated():
    async with small_cluster(1) as cluster, anyio.create_task_group() as tasks:
        obj = await run(cluster, pod("a", volumes=[volume()]))
        manager = PodCertificates(as_node(cluster), tasks, str)
        manager.follow(obj, "v", certificates(volume()))
        await respond(cluster.client, await pending(cluster), outcome("Denied", "NotYours"))
        await anyio.sleep(30)
        with pytest.raises(CertificateUnavailable, match='permanently denied: reason="NotYours"'):
            manager.issued(obj, "v", certificates(volume()))
        assert len(await cluster.client.items(REQUESTS)) == 1


async def test_a_node_requests_only_what_one_of_its_pods_mounts():
    async with small_cluster(2) as cluster:
        client, spec = cluster.client, request_spec()
        named = {
            "pod": await run(cluster, pod("a", volumes=[volume()], nodeName="node-1")),
            "node": await client.get("nodes", "node-1"),
            "serviceAccount": await client.get("serviceaccounts", "default"),
        }
        for role, obj in named.items():
            spec |= {f"{role}Name": obj["metadata"]["name"], f"{role}UID": obj["metadata"]["uid"]}
        await as_node(cluster).create(request(spec))
        other = {
            "nodeName": "node-2",
            "nodeUID": (await client.get("nodes", "node-2"))["metadata"]["uid"],
        }
        account = await client.create(
            {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "b"}}
        )
        for node, change, reason in (
            ("node-2", {}, "not the requesting node"),
            ("node-2", other, "is not running on node"),
            ("node-1", {"podUID": "1"}, 'no pod "a" with the UID'),
            ("node-1", {"signerName": "a.io/b"}, "no volume for the signer"),
            (
                "node-1",
                {"serviceAccountName": "b", "serviceAccountUID": account["metadata"]["uid"]},
                "another serviceAccountName",
            ),
        ):
            with pytest.raises(StatusError, match=reason):
                await as_node(cluster, node).create(request(spec | change))
        with pytest.raises(StatusError, match="nodeName field selector"):
            await as_node(cluster).items(REQUESTS)


async def test_a_request_and_its_response_are_validated():
    short_key = rsa.generate_private_key(65537, 2048)
    async with small_cluster(0) as cluster:
        client = cluster.client
        for change, reason in (
            ({"podUID": ""}, "spec.podUID.*must not be empty"),
            ({"maxExpirationSeconds": 60}, r"in the range \[3600, 7862400\]"),
            ({"signerName": "kubernetes.io/a", "maxExpirationSeconds": 86401}, r"3600, 86400\]"),
            ({"unverifiedUserAnnotations": {"a": ""}}, "domain-prefixed"),
            ({"stubPKCS10Request": "AAAA"}, "must be a valid PKCS#10 CSR"),
            ({"stubPKCS10Request": stub_request(short_key, hashes.SHA256())}, "2048-bit modulus"),
        ):
            with pytest.raises(StatusError, match=reason):
                await client.create(request(request_spec(**change)))
        asked = await client.create(request(request_spec()))
        spec, now_s = asked["spec"], cluster.system.clock.now()
        good, other_key = issued(spec, now_s), stub_request(short_key, hashes.SHA256())
        for status, reason in (
            (outcome("Pending"), "Unsupported value"),
            (good | {"conditions": []}, "immutable unless transitioning"),
            (good | outcome("Denied"), "must be empty when denying"),
            (good | {"certificateChain": "a"}, "at least one certificate"),
            (good | {"notAfter": good["notBefore"]}, "NotAfter time encoded"),
            (issued({"stubPKCS10Request": other_key}, now_s), "not issued to the requested"),
            (issued(spec, now_s - 301), "within 5 minutes"),
            (issued(spec, now_s, lifetime_s=86401), r"<= spec.maxExpirationSeconds \(86400\)"),
            (issued(spec, now_s, refresh_s=599), "10 minutes after"),
            (issued(spec, now_s, dns_name="a..b"), "should not contain"),
        ):
            with pytest.raises(StatusError, match=reason):
                await respond(client, asked, status)
        await client.apply(WRITER)
        with pytest.raises(StatusError, match='"ann" is not permitted to "sign"'):
            await respond(client.acting_as("ann", ()), asked, good)
        await respond(client, asked, good)
        with pytest.raises(StatusError, match="immutable after"):
            await respond(client, asked, outcome("Failed"))


WRITER = """
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: a},
 rules: [{apiGroups: ['*'], resources: [podcertificaterequests/status], verbs: [patch]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: a},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: a},
 subjects: [{kind: User, name: ann}]}
"""
