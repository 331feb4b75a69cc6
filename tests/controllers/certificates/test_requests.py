"""Certificate signing requests in a world of dictionaries, with a real authority."""

import base64
import ipaddress
import random
from functools import partial
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import NameOID

from kube_actors.apiserver.auth import create_authority, sign_request
from kube_actors.controllers.certificates.requests import certificate_requests
from tests.controllers.world import START_S, World

AUTHORITY = create_authority("ca", now_s=START_S, entropy=random.Random(1).randbytes)
REQUESTS = certificate_requests(partial(sign_request, AUTHORITY))
KEY = ec.derive_private_key(7, ec.SECP256R1())
CLIENT = "kubernetes.io/kube-apiserver-client"
KUBELET = "kubernetes.io/kube-apiserver-client-kubelet"
SERVING = "kubernetes.io/kubelet-serving"
NODE, NODES = "system:node:n1", "system:nodes"
IP = x509.IPAddress(ipaddress.ip_address("10.0.0.1"))
APPROVED = {"type": "Approved", "status": "True", "lastUpdateTime": "2026-01-01T00:00:00Z"}
DAY_S = 86_400


def request(
    signer: str,
    name: str = NODE,
    group: str = NODES,
    *hosts: x509.GeneralName,
    uses: tuple[str, ...] = ("digital signature", "client auth"),
    by: str = "system:bootstrap:abcdef",
) -> dict[str, Any]:
    parts = ((NameOID.ORGANIZATION_NAME, group), (NameOID.COMMON_NAME, name))
    subject = x509.Name([x509.NameAttribute(*part) for part in parts])
    builder = x509.CertificateSigningRequestBuilder().subject_name(subject)
    if hosts:
        builder = builder.add_extension(x509.SubjectAlternativeName(hosts), critical=False)
    made = builder.sign(KEY, SHA256())
    pem = base64.b64encode(made.public_bytes(Encoding.PEM)).decode()
    spec = {"request": pem, "signerName": signer, "usages": list(uses), "username": by}
    kind = {"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest"}
    return {**kind, "metadata": {"name": "mine"}, "spec": spec}


def outcome(world: World) -> tuple[dict[str, str], str]:
    """The conditions with their reasons, and the certificate as it is stored."""
    status = world.get("csr", "mine", "").get("status") or {}
    told = {one["type"]: one.get("reason", "") for one in status.get("conditions") or ()}
    return told, status.get("certificate", "")


@pytest.mark.parametrize(
    ("by", "policy"), [("system:bootstrap:abcdef", "nodeclient"), (NODE, "selfnodeclient")]
)
def test_a_nodes_request_is_approved_where_roles_say_so_and_signed(by: str, policy: str) -> None:
    world = World(request(KUBELET, by=by))
    world.settle(REQUESTS)
    assert outcome(world) == ({}, "")
    # The role is bound later.
    world.allowed.add((by, policy))
    world.now_s += 60
    world.settle(REQUESTS)
    told, certificate = outcome(world)
    assert told == {"Approved": "AutoApproved"}
    made = x509.load_pem_x509_certificate(base64.b64decode(certificate))
    made.verify_directly_issued_by(AUTHORITY.certificate())
    assert made.subject.rfc4514_string() == f"CN={NODE},O={NODES}"
    (purpose,) = made.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    assert purpose == x509.ExtendedKeyUsageOID.CLIENT_AUTH
    assert made.not_valid_after_utc.timestamp() == world.now_s + 365 * DAY_S
    world.now_s += 3601
    world.settle(REQUESTS)
    assert world.all("csr") == []


def test_nobody_but_a_node_is_approved_by_policy() -> None:
    world = World(request(CLIENT, "jane", "devs"))
    world.allowed |= {
        ("system:bootstrap:abcdef", each) for each in ("nodeclient", "selfnodeclient")
    }
    world.settle(REQUESTS)
    assert outcome(world) == ({}, "")
    world.now_s += DAY_S + 1
    world.settle(REQUESTS)
    assert world.all("csr") == []


SERVES = ("digital signature", "server auth")


@pytest.mark.parametrize(
    ("asked", "why"),
    [
        (request(CLIENT, "jane", "devs"), ""),
        (request(CLIENT, "jane", "devs", uses=SERVES), "invalid usage for client certificate"),
        (request(CLIENT, "jane", "devs", uses=("digital signature",)), "missing required usage"),
        # It would be a master's certificate at the port where masters speak to each other.
        (request(CLIENT, "m1", "devs", x509.DNSName("m1")), "must not hold the subject common"),
        (request(KUBELET), ""),
        (request(KUBELET, group="devs"), "subject organization is not system:nodes"),
        (request(KUBELET, "jane"), "subject common name does not begin with system:node:"),
        (request(KUBELET, NODE, NODES, IP), "IP subjectAltNames are not allowed"),
        (request(KUBELET, uses=SERVES), "usages did not match [client auth digital signature key"),
        (request(SERVING, NODE, NODES, IP, uses=SERVES), ""),
        (request(SERVING, uses=SERVES), "DNS or IP subjectAltName is required"),
        (request(SERVING, NODE, NODES, IP), "usages did not match [digital signature key enciph"),
    ],
)
def test_an_approved_request_is_signed_by_its_signers_rules(asked: Any, why: str) -> None:
    world = World({**asked, "status": {"conditions": [APPROVED]}})
    world.settle(REQUESTS)
    told, certificate = outcome(world)
    assert bool(certificate) == (why == "")
    if why:
        assert told["Failed"] == "SignerValidationFailure"
        (*_, failed) = world.get("csr", "mine", "")["status"]["conditions"]
        assert why in failed["message"]


def test_others_signers_requests_and_those_of_a_cluster_without_a_key_wait() -> None:
    for controller, signer in ((REQUESTS, "example.com/own"), (certificate_requests(None), CLIENT)):
        asked = request(signer, "jane", "devs")
        world = World({**asked, "status": {"conditions": [APPROVED]}})
        world.now_s += 2 * DAY_S
        world.settle(controller)
        assert outcome(world) == ({"Approved": ""}, "")
