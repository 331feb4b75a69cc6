"""A PodCertificateRequest as a kubelet writes it, and a signer's response."""

import base64
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding

SIGNER = "example.com/pods"
KEY = Ed25519PrivateKey.from_private_bytes(bytes(32))


def stub_request(key=KEY, algorithm=None):
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([]))
    return base64.b64encode(builder.sign(key, algorithm).public_bytes(Encoding.DER)).decode()


def request_spec(**changes):
    spec = {"signerName": SIGNER, "stubPKCS10Request": stub_request()}
    for role in ("pod", "serviceAccount", "node"):
        spec |= {f"{role}Name": role.lower(), f"{role}UID": "1"}
    return spec | changes


def outcome(type_, reason="Signed"):
    condition = {"type": type_, "status": "True", "reason": reason, "message": "so it is"}
    return {"conditions": [condition | {"lastTransitionTime": "2026-01-01T00:00:00Z"}]}


def issued(spec, now_s, lifetime_s=3600, refresh_s=1800, dns_name="web.example.com"):
    """Return the status with which a signer issues a certificate for a request's ``spec``."""
    begin = datetime.fromtimestamp(int(now_s), UTC)
    times = {"notBefore": 0, "beginRefreshAt": refresh_s, "notAfter": lifetime_s}
    times = {name: begin + timedelta(seconds=seconds) for name, seconds in times.items()}
    key = x509.load_der_x509_csr(base64.b64decode(spec["stubPKCS10Request"])).public_key()
    name = x509.Name.from_rfc4514_string("CN=pod")
    builder = x509.CertificateBuilder(name, name, key, 1, begin, times["notAfter"])
    names = x509.SubjectAlternativeName([x509.DNSName(dns_name)])
    chain = builder.add_extension(names, critical=False).sign(KEY, None).public_bytes(Encoding.PEM)
    status = {name: time.strftime("%Y-%m-%dT%H:%M:%SZ") for name, time in times.items()}
    return outcome("Issued") | status | {"certificateChain": chain.decode()}
