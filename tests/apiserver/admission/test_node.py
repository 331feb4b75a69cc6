"""What a kubelet may write: its own objects, the fate of its own pods, mirror pods, tokens."""

import base64
import random
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import NameOID

from kube_actors.api import restricted_labels
from kube_actors.apiserver.auth import create_key, encode_key
from tests.apiserver.auth.node.kubelets import LEASES, PODS, SPACE, as_node, pod, refused
from tests.apiserver.world import MASTERS, MERGE, World, world

pytestmark = pytest.mark.anyio
NODES = "/api/v1/nodes"
KEY = encode_key(create_key(random.Random(1).randbytes))
RBAC = "rbac.authorization.k8s.io"


@pytest.mark.parametrize(
    ("label", "free"),
    [
        ("disk", True),
        ("example.com/disk", True),
        ("kubernetes.io/hostname", True),
        ("topology.kubernetes.io/zone", True),
        ("node.kubernetes.io/anything", True),
        ("x.kubelet.kubernetes.io/y", True),
        ("node-role.kubernetes.io/master", False),
        ("kubernetes.io/other", False),
        ("a.k8s.io/b", False),
        ("node-restriction.kubernetes.io/pci", False),
        ("x.node-restriction.kubernetes.io/pci", False),
        ("notkubernetes.io/x", True),
    ],
)
def test_the_labels_a_node_may_choose(label: str, free: bool) -> None:
    assert restricted_labels([label]) == ([] if free else [label])


async def empower(w: World) -> None:
    """Let all nodes do everything by roles: what is refused still is refused by admission."""
    subject = {"apiGroup": RBAC, "kind": "Group", "name": "system:nodes"}
    reference = {"apiGroup": RBAC, "kind": "ClusterRole", "name": "cluster-admin"}
    binding = {"metadata": {"name": "careless"}, "roleRef": reference, "subjects": [subject]}
    await w.ok("POST", f"/apis/{RBAC}/v1/clusterrolebindings", binding)


async def test_a_node_makes_and_changes_itself_only() -> None:
    async with world() as w:
        said = await refused(w, "n1", "POST", NODES, {"metadata": {"name": "n2"}})
        assert said == 'nodes "n2" is forbidden: node "n1" is not allowed to modify node "n2"'
        labels = {"node-restriction.kubernetes.io/pci": "x", "a": "b", "x.k8s.io/y": "z"}
        said = await refused(w, "n1", "POST", NODES, {"metadata": {"name": "n1", "labels": labels}})
        assert said.endswith(
            "is not allowed to set the following labels: "
            "node-restriction.kubernetes.io/pci, x.k8s.io/y"
        )
        taint = {"key": "dedicated", "effect": "NoSchedule"}
        own = {"metadata": {"name": "n1", "labels": {"a": "b"}}, "spec": {"taints": [taint]}}
        made = await as_node(w, "n1", "POST", NODES, own)
        assert made.status == 201
        said = await refused(w, "n2", "PUT", f"{NODES}/n1/status", made.body)
        assert said.endswith('node "n2" is not allowed to modify node "n1"')
        made.body["status"] = {**made.body.get("status", {}), "phase": "Running"}
        assert (await as_node(w, "n1", "PUT", f"{NODES}/n1/status", made.body)).status == 200


@pytest.mark.parametrize(
    ("patch", "why"),
    [
        ({"metadata": {"labels": {"node-restriction.kubernetes.io/x": "y"}}}, "to modify labels"),
        ({"metadata": {"labels": {"node-role.kubernetes.io/safe": None}}}, "to modify labels"),
        ({"metadata": {"labels": {"node-role.kubernetes.io/safe": "no"}}}, "to modify labels"),
        ({"spec": {"taints": None}}, "is not allowed to modify taints"),
        ({"spec": {"taints": []}}, "is not allowed to modify taints"),
        (
            {
                "metadata": {
                    "ownerReferences": [
                        {"apiVersion": "v1", "kind": "ConfigMap", "name": "gone", "uid": "x"}
                    ]
                }
            },
            "is not allowed to modify ownerReferences",
        ),
        ({"metadata": {"labels": {"mine": "1"}}}, ""),
        ({"spec": {"unschedulable": True}}, ""),
    ],
)
async def test_a_node_does_not_make_itself_what_it_is_not(patch: Any, why: str) -> None:
    async with world() as w:
        labels = {"node-role.kubernetes.io/safe": ""}
        taint = {"key": "dedicated", "effect": "NoSchedule"}
        node = {"metadata": {"name": "n1", "labels": labels}, "spec": {"taints": [taint]}}
        await w.ok("POST", NODES, node)
        if why:
            for path in (f"{NODES}/n1", f"{NODES}/n1/status"):
                assert why in await refused(w, "n1", "PATCH", path, patch, content_type=MERGE)
        else:
            done = await as_node(w, "n1", "PATCH", f"{NODES}/n1", patch, content_type=MERGE)
            assert done.status == 200
        await w.ok("PATCH", f"{NODES}/n1", patch, content_type=MERGE)


async def test_a_node_keeps_its_own_lease_and_csi_node() -> None:
    async with world() as w:
        await empower(w)
        csi = "/apis/storage.k8s.io/v1/csinodes"
        spec: dict[str, Any] = {"spec": {"drivers": []}}
        for path, name in ((LEASES, "node lease"), (csi, "CSINode")):
            for node in ("n1", "n2"):
                body = {"metadata": {"name": node}, **(spec if path == csi else {})}
                assert (await as_node(w, node, "POST", path, body)).status == 201
            why = f"can only access {name} with the same name as the requesting node"
            assert why in await refused(w, "n1", "POST", path, {"metadata": {"name": "n3"}, **spec})
            body = {"metadata": {"labels": {"a": "b"}}}
            options: Any = {"content_type": MERGE}
            assert why in await refused(w, "n1", "PATCH", f"{path}/n2", body, **options)
            assert why in await refused(w, "n1", "DELETE", f"{path}/n2")
            assert (await as_node(w, "n1", "PATCH", f"{path}/n1", body, **options)).status == 200
            assert (await as_node(w, "n1", "DELETE", f"{path}/n1")).status == 200
        elsewhere = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
        said = await refused(w, "n1", "POST", elsewhere, {"metadata": {"name": "n1"}})
        assert said.endswith('can only access leases in the "kube-node-lease" system namespace')
        # An update that would create is a creation.
        body = {"metadata": {"name": "n4"}}
        assert "same name as" in await refused(w, "n1", "PUT", f"{LEASES}/n4", body)


async def test_a_node_reports_on_and_ends_its_own_pods_only() -> None:
    async with world() as w:
        for number in "12":
            await w.ok("POST", PODS, pod(f"p{number}", f"n{number}"))
        await w.ok("POST", PODS, pod("free"))
        mine = (await as_node(w, "n1", "GET", f"{PODS}/p1")).body
        mine["status"] = {**mine["status"], "phase": "Running"}
        done = await as_node(w, "n1", "PUT", f"{PODS}/p1/status", mine)
        assert (done.status, done.body["status"]["phase"]) == (200, "Running")
        labelled = {"metadata": {"labels": {"a": "b"}}}
        said = await refused(w, "n1", "PATCH", f"{PODS}/p1/status", labelled, content_type=MERGE)
        assert said.endswith('node "n1" cannot update labels through pod status')
        claims = {"status": {"resourceClaimStatuses": [{"name": "a", "resourceClaimName": "b"}]}}
        said = await refused(w, "n1", "PATCH", f"{PODS}/p1/status", claims, content_type=MERGE)
        assert said.endswith("cannot update resource claim statues")
        options: Any = {"content_type": MERGE}
        for name in ("p2", "free"):
            status = {"status": {"phase": "Failed"}}
            said = await refused(w, "n1", "PATCH", f"{PODS}/{name}/status", status, **options)
            assert said == (
                f'pods "{name}" is forbidden: node "n1" can only update pod status for pods with '
                "spec.nodeName set to itself"
            )
            said = await refused(w, "n1", "DELETE", f"{PODS}/{name}")
            assert said.endswith('node "n1" can only delete pods with spec.nodeName set to itself')
            eviction = {"metadata": {"name": name}}
            said = await refused(w, "n1", "POST", f"{PODS}/{name}/eviction", eviction)
            assert said.endswith("node n1 can only evict pods with spec.nodeName set to itself")
        eviction = {"metadata": {"name": "p1"}}
        assert (await as_node(w, "n1", "POST", f"{PODS}/p1/eviction", eviction)).status == 201
        now = {"gracePeriodSeconds": 0}
        assert (await as_node(w, "n1", "DELETE", f"{PODS}/p1", now)).status == 200


async def test_an_eviction_that_is_refused_spends_no_budget() -> None:
    async with world() as w:
        made = pod("p2", "n2")
        made["metadata"]["labels"] = {"app": "web"}
        await w.ok("POST", PODS, made)
        ready = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        await w.ok("PATCH", f"{PODS}/p2/status", {"status": ready}, content_type=MERGE)
        budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
        spec = {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}}
        await w.ok("POST", budgets, {"metadata": {"name": "b"}, "spec": spec})
        said = await refused(w, "n1", "POST", f"{PODS}/p2/eviction", {"metadata": {"name": "p2"}})
        assert said.endswith("node n1 can only evict pods with spec.nodeName set to itself")


async def test_roles_do_not_let_a_node_write_pods() -> None:
    async with world() as w:
        await empower(w)
        await w.ok("POST", PODS, pod("p1", "n1"))
        await w.ok("POST", PODS, pod("free"))
        options: Any = {"content_type": MERGE}
        labelled = {"metadata": {"labels": {"a": "b"}}}
        said = await refused(w, "n1", "PATCH", f"{PODS}/p1", labelled, **options)
        assert 'unexpected operation "UPDATE", node "n1" can only create and delete' in said
        said = await refused(w, "n1", "POST", f"{PODS}/free/binding", {"target": {"name": "n1"}})
        assert "unexpected pod subresource \"binding\", only 'status' and 'eviction'" in said
        said = await refused(w, "n1", "PATCH", f"{PODS}/p1/ephemeralcontainers", {}, **options)
        assert 'unexpected pod subresource "ephemeralcontainers"' in said
        assert "can only delete pods" in await refused(w, "n1", "DELETE", PODS)


async def test_a_node_creates_mirror_pods_for_itself_that_refer_to_nothing() -> None:
    async with world() as w:
        said = await refused(w, "n1", "POST", PODS, pod("p", "n1"))
        assert said.endswith(
            'pod does not have "kubernetes.io/config.mirror" annotation, node "n1" can only '
            "create mirror pods"
        )
        node = await w.ok("POST", NODES, {"metadata": {"name": "n1"}})
        owner = {
            "apiVersion": "v1",
            "kind": "Node",
            "name": "n1",
            "uid": node["metadata"]["uid"],
            "controller": True,
        }

        def mirror(node: str = "n1", *, owners: Any = (owner,), **spec: Any) -> dict[str, Any]:
            made = pod("p", node, mirror=True, **spec)
            made["metadata"]["ownerReferences"] = list(owners)
            return made

        volume = {"name": "v"}
        sources = {"sources": [{"clusterTrustBundle": {"name": "b", "path": "c"}}]}
        env = [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "s", "key": "k"}}}]
        gluster = {"endpoints": "e", "path": "p"}
        for body, why in (
            (mirror("n2"), "with spec.nodeName set to itself"),
            (mirror(owners=()), "with an owner reference set to itself"),
            (mirror(owners=(owner, owner)), "with a single owner reference set to itself"),
            (mirror(owners=({**owner, "name": "n2"},)), "with an owner reference set to itself"),
            (mirror(owners=({**owner, "controller": False},)), "with a controller owner reference"),
            (mirror(owners=({**owner, "blockOwnerDeletion": True},)), "blockOwnerDeletion"),
            (mirror(owners=({**owner, "uid": "x"},)), "node n1 UID mismatch: expected x got"),
            (mirror(serviceAccountName="default"), "may not reference service accounts"),
            (mirror(imagePullSecrets=[{"name": "s"}]), "may not reference secrets"),
            (
                mirror(containers=[{"name": "c", "image": "i", "env": env}]),
                "may not reference secrets",
            ),
            (mirror(volumes=[{**volume, "configMap": {"name": "c"}}]), "that reference configmaps"),
            (
                mirror(volumes=[{**volume, "persistentVolumeClaim": {"claimName": "c"}}]),
                "that reference persistentvolumeclaims",
            ),
            (
                mirror(resourceClaims=[{"name": "a", "resourceClaimName": "b"}]),
                "that reference resourceclaims",
            ),
            (
                mirror(volumes=[{**volume, "projected": sources}]),
                "that reference clustertrustbundles",
            ),
            (mirror(volumes=[{**volume, "csi": {"driver": "d"}}]), "that reference csidrivers"),
            (mirror(volumes=[{**volume, "glusterfs": gluster}]), "that reference endpoints"),
        ):
            assert why in await refused(w, "n1", "POST", PODS, body), why
        made = await as_node(w, "n1", "POST", PODS, mirror())
        assert made.status == 201
        assert "serviceAccountName" not in made.body["spec"]
        assert (await as_node(w, "n1", "DELETE", f"{PODS}/p")).status == 200
        # Nobody else makes one that is handed anything, either.
        for spec, what in (
            ({"serviceAccountName": "default"}, "service accounts"),
            ({"imagePullSecrets": [{"name": "s"}]}, "secrets"),
        ):
            answered = await w.ask("POST", PODS, mirror(**spec), groups=MASTERS)
            assert answered.status == 403
            assert f"a mirror pod may not reference {what}" in answered.body["message"]


async def test_a_node_asks_for_tokens_of_its_own_pods_only() -> None:
    async with world(service_account_key_pem=KEY) as w:
        accounts = f"{SPACE}/serviceaccounts"
        await w.ok("POST", accounts, {"metadata": {"name": "robot"}})
        await w.ok("POST", accounts, {"metadata": {"name": "other"}})
        token = {"serviceAccountToken": {"path": "t", "audience": "vault"}}
        own = {"serviceAccountToken": {"path": "u"}}
        volumes = [{"name": "t", "projected": {"sources": [token, own]}}]
        bound: dict[str, Any] = {}
        for number in "12":
            spec = {"serviceAccountName": "robot", "volumes": volumes}
            made = await w.ok("POST", PODS, pod(f"p{number}", f"n{number}", **spec))
            uid = made["metadata"]["uid"]
            bound[number] = {"apiVersion": "v1", "kind": "Pod", "name": f"p{number}", "uid": uid}
        await w.ok("POST", PODS, pod("bare", "n1", serviceAccountName="other"))
        path = f"{accounts}/robot/token"

        def asks(reference: Any, *audiences: str) -> dict[str, Any]:
            return {"spec": {"boundObjectRef": reference, "audiences": list(audiences)}}

        for audiences in ((), ("vault",)):
            done = await as_node(w, "n1", "POST", path, asks(bound["1"], *audiences))
            assert done.status == 201, done
        for body, why in (
            (asks(None), "node requested token not bound to a pod"),
            (asks({**bound["1"], "kind": "Secret"}), "node requested token not bound to a pod"),
            (asks({**bound["1"], "uid": ""}), "with a pod binding without a uid"),
            (asks({**bound["1"], "uid": "x"}), "does not match the UID in record"),
            (asks(bound["2"]), "bound to a pod scheduled on a different node"),
            (asks(bound["1"], "bank"), 'audience "bank" not found in pod spec volume'),
            (asks(bound["1"], "a", "b"), "node may only request 0 or 1 audiences"),
        ):
            said = await refused(w, "n1", "POST", path, body)
            assert said.startswith('serviceaccounts "robot" is forbidden: ')
            assert why in said
        said = await refused(w, "n3", "POST", path, asks(bound["1"]))
        assert said.endswith("no relationship found between node 'n3' and this object")
        said = await refused(w, "n1", "POST", f"{SPACE}/serviceaccounts/nobody/token", asks(None))
        assert said.endswith("no relationship found between node 'n1' and this object")
        # A role may let nodes ask for an audience that no pod names.
        rule = {
            "verbs": ["request-serviceaccounts-token-audience"],
            "apiGroups": [""],
            "resources": ["bank"],
        }
        role = {"metadata": {"name": "bank"}, "rules": [rule]}
        await w.ok("POST", f"/apis/{RBAC}/v1/clusterroles", role)
        subject = {"apiGroup": RBAC, "kind": "Group", "name": "system:nodes"}
        reference = {"apiGroup": RBAC, "kind": "ClusterRole", "name": "bank"}
        binding = {"metadata": {"name": "bank"}, "roleRef": reference, "subjects": [subject]}
        await w.ok("POST", f"/apis/{RBAC}/v1/clusterrolebindings", binding)
        assert (await as_node(w, "n1", "POST", path, asks(bound["1"], "bank"))).status == 201


async def test_a_node_asks_for_its_own_certificate_only() -> None:
    async with world() as w:
        path = "/apis/certificates.k8s.io/v1/certificatesigningrequests"

        def request(name: str, common_name: str) -> dict[str, Any]:
            subject = x509.Name(
                [
                    x509.NameAttribute(NameOID.ORGANIZATION_NAME, "system:nodes"),
                    x509.NameAttribute(NameOID.COMMON_NAME, common_name),
                ]
            )
            key = create_key(random.Random(3).randbytes)
            made = x509.CertificateSigningRequestBuilder().subject_name(subject)
            pem = made.sign(key, SHA256()).public_bytes(Encoding.PEM)
            spec = {
                "request": base64.b64encode(pem).decode(),
                "signerName": "kubernetes.io/kubelet-serving",
                "usages": ["digital signature", "server auth"],
            }
            return {"metadata": {"name": name}, "spec": spec}

        said = await refused(w, "n1", "POST", path, request("a", "system:node:n2"))
        assert said.endswith("can only create a node CSR with CN=system:node:n1")
        made = await as_node(w, "n1", "POST", path, request("a", "system:node:n1"))
        assert made.status == 201, made
