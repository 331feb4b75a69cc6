"""Validation of CertificateSigningRequests, and of signers' names."""

import base64
import binascii

from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import each_at, once

_SHORTEST_CERTIFICATE_S = 600
_USAGES = (
    *("any", "cert sign", "client auth", "code signing", "content commitment", "crl sign"),
    *("data encipherment", "decipher only", "digital signature", "email protection"),
    *("encipher only", "ipsec end system", "ipsec tunnel", "ipsec user", "key agreement"),
    *("key encipherment", "microsoft sgc", "netscape sgc", "ocsp signing", "s/mime"),
    *("server auth", "signing", "timestamping"),
)
_PEM = b"-----BEGIN CERTIFICATE REQUEST-----"


def signing_request(obj: Tree) -> Causes:
    """Validate a CertificateSigningRequest; its PEM block must be present but is not parsed.

    Source: Kubernetes' ``ValidateCertificateSigningRequestCreate``.
    """
    spec = obj.get("spec") or {}
    if not spec.get("usages"):
        yield Cause.required("spec.usages")
    for usage, here in each_at(spec, "usages", "spec"):
        if usage not in _USAGES:
            yield Cause.not_supported(here, usage, _USAGES)
    yield from once(spec.get("usages"), "spec.usages")
    try:
        block = base64.b64decode(spec.get("request") or "")
    except binascii.Error:
        block = b""
    if _PEM not in block:
        detail = "PEM block type must be CERTIFICATE REQUEST"
        yield Cause.invalid("spec.request", spec.get("request"), detail)
    signer = spec.get("signerName") or ""
    if signer == "kubernetes.io/legacy-unknown":
        detail = "the legacy signerName is not allowed via this API version"
        yield Cause.invalid("spec.signerName", signer, detail)
    yield from signer_name(signer, "spec.signerName")
    expires_s = spec.get("expirationSeconds")
    if expires_s is not None and expires_s < _SHORTEST_CERTIFICATE_S:
        detail = "may not specify a duration less than 600 seconds (10 minutes)"
        yield Cause.invalid("spec.expirationSeconds", expires_s, detail)


def signer_name(signer: str, path: str) -> Causes:
    """Check that a signer name has the form ``domain/path``."""
    if not signer:
        yield Cause.required(path)
    elif signer.count("/") != 1 or "." not in signer.split("/")[0] or ":" in signer:
        detail = "must be a fully qualified domain and path of the form 'example.com/signer-name'"
        yield Cause.invalid(path, signer, detail)
