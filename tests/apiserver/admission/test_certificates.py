"""The right to write signing requests is not the right to a signer."""

import base64
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import NameOID

from tests.apiserver.auth.test_escalation import JANE, grant, rule
from tests.apiserver.world import MERGE, world

GROUP = "certificates.k8s.io"
REQUESTS = f"/apis/{GROUP}/v1/certificatesigningrequests"
SIGNER = "kubernetes.io/kube-apiserver-client"
WRITES = rule(
    ["create", "update", "patch"],
    "certificatesigningrequests",
    "certificatesigningrequests/approval",
    "certificatesigningrequests/status",
    group=GROUP,
)
APPROVED = {"type": "Approved", "status": "True", "reason": "Checked", "message": "by hand"}
APPROVAL = ("approval", "approve", {"conditions": [APPROVED]})
CERTIFICATE = ("status", "sign", {"conditions": [{**APPROVED, "type": "Failed"}]})


def request(organization: str, signer: str = SIGNER) -> dict[str, Any]:
    parts = ((NameOID.ORGANIZATION_NAME, organization), (NameOID.COMMON_NAME, "x"))
    subject = x509.Name([x509.NameAttribute(*part) for part in parts])
    key = ec.derive_private_key(7, ec.SECP256R1())
    made = x509.CertificateSigningRequestBuilder().subject_name(subject).sign(key, SHA256())
    body = base64.b64encode(made.public_bytes(Encoding.PEM)).decode()
    spec = {"request": body, "signerName": signer, "usages": ["client auth"]}
    return {"metadata": {"name": "mine"}, "spec": spec}


@pytest.mark.anyio
async def test_nobody_asks_for_a_certificate_that_may_do_everything() -> None:
    async with world() as w:
        answered = await w.ask("POST", REQUESTS, request("system:masters"))
        assert answered.status == 403
        text = f"use of {SIGNER} signer with system:masters group is not allowed"
        assert text in answered.body["message"]
        await w.ok("POST", REQUESTS, request("devs"))


@pytest.mark.anyio
@pytest.mark.parametrize("name", [SIGNER, "kubernetes.io/*"])
@pytest.mark.parametrize(("subresource", "verb", "status"), [APPROVAL, CERTIFICATE])
async def test_approving_and_signing_take_the_right_to_the_signer(
    subresource: str, verb: str, status: dict[str, Any], name: str
) -> None:
    async with world() as w:
        await grant(w, WRITES, everywhere=True)
        await w.ok("POST", REQUESTS, request("devs"), **JANE)
        path = f"{REQUESTS}/mine/{subresource}"
        change = {"content_type": MERGE, **JANE}
        answered = await w.ask("PATCH", path, {"status": status}, **change)
        assert answered.status == 403
        text = f'user not permitted to {verb} requests with signerName "{SIGNER}"'
        assert text in answered.body["message"]
        allowed = rule([verb], "signers", group=GROUP, names=(name,))
        await grant(w, allowed, everywhere=True, to="signer")
        await w.ok("PATCH", path, {"status": status}, **change)
