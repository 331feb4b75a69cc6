"""Validation of PodCertificateRequests and their projected volume sources (KEP-4317)."""

import base64
import re
from datetime import datetime, timedelta

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.certificates.requests import signer_name
from kube_actors.api.validation.numbers import each_at, named, one_of
from kube_actors.api.validation.statuses import standard_conditions

CERTIFICATE_PATHS = ("credentialBundlePath", "keyPath", "certificateChainPath")
"""The fields of a ``podCertificate`` source that name a file."""
_KEY_TYPES = ("RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519")
_CURVES = ("secp256r1", "secp384r1", "secp521r1")
_OUTCOMES = ("Issued", "Denied", "Failed")
_HOUR_S, _DAY_S = 3600, 86400
_UID_MAX, _REQUEST_BYTES_MAX, _CHAIN_BYTES_MAX = 128, 10 << 10, 100 << 10
_ANNOTATIONS_BYTES_MAX = 256 << 10
_REFRESH_MARGIN = timedelta(minutes=10)
_REQUEST, _CHAIN = "spec.stubPKCS10Request", "status.certificateChain"
_BLOCK = re.compile(r"-----BEGIN ([A-Z0-9 ]+)-----([^-]*)-----END \1-----")
_UNREADABLE = (ValueError, UnsupportedAlgorithm, x509.InvalidVersion, x509.DuplicateExtension)


def pod_certificate_request(obj: Tree) -> Causes:
    """Validate a new PodCertificateRequest (``ValidatePodCertificateRequestCreate``)."""
    spec = obj["spec"]
    yield from signer_name(spec["signerName"], "spec.signerName")
    yield from _user_annotations(spec, "unverifiedUserAnnotations", "spec")
    for owner in ("pod", "serviceAccount", "node"):
        yield from named(spec[f"{owner}Name"], f"spec.{owner}Name", names.dns1123_subdomain)
        if not spec[f"{owner}UID"]:
            yield Cause.invalid(f"spec.{owner}UID", "", "must not be empty")
        elif len(spec[f"{owner}UID"]) > _UID_MAX:
            yield Cause.too_long(f"spec.{owner}UID", _UID_MAX)
    seconds, longest_s = spec["maxExpirationSeconds"], _longest_s(spec["signerName"])
    if not _HOUR_S <= seconds <= longest_s:
        detail = f"must be in the range [{_HOUR_S}, {longest_s}]"
        yield Cause.invalid("spec.maxExpirationSeconds", seconds, detail)
    yield from _stub_request(base64.b64decode(spec.get("stubPKCS10Request") or ""))


def _longest_s(signer: str) -> int:
    is_kubernetes = f".{signer.partition('/')[0]}".endswith(".kubernetes.io")
    return _DAY_S if is_kubernetes else 91 * _DAY_S


def _user_annotations(tree: Tree, key: str, path: str) -> Causes:
    annotations, path = tree.get(key) or {}, f"{path}.{key}"
    for name in map(str.lower, annotations):
        yield from (faults := [*named(name, path, names.qualified_name, required=True)])
        if not faults and "/" not in name:
            yield Cause.invalid(path, name, 'must be a domain-prefixed key (such as "acme.io/foo")')
    if sum(len(f"{k}{v}".encode()) for k, v in annotations.items()) > _ANNOTATIONS_BYTES_MAX:
        yield Cause.too_long(path, _ANNOTATIONS_BYTES_MAX)


def _stub_request(der: bytes) -> Causes:
    if not der:
        detail = "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession)"
        yield Cause.invalid_unshown("spec", f"{detail} must be set")
        return
    if len(der) > _REQUEST_BYTES_MAX:
        yield Cause.too_long(_REQUEST, _REQUEST_BYTES_MAX)
        return
    try:
        request = x509.load_der_x509_csr(der)
        key, is_signed = request.public_key(), request.is_signature_valid
    except _UNREADABLE:
        yield Cause.invalid_unshown(_REQUEST, "must be a valid PKCS#10 CSR")
        return
    if isinstance(key, ec.EllipticCurvePublicKey) and key.curve.name not in _CURVES:
        detail = "elliptic public keys must use curve P256, P384, or P521"
        yield Cause.invalid(_REQUEST, f"curve P-{key.curve.key_size}", detail)
    elif isinstance(key, rsa.RSAPublicKey) and key.key_size not in (3072, 4096):
        detail = "RSA keys must have modulus size 3072 or 4096"
        yield Cause.invalid(_REQUEST, f"{key.key_size}-bit modulus", detail)
    elif not isinstance(
        key, ed25519.Ed25519PublicKey | ec.EllipticCurvePublicKey | rsa.RSAPublicKey
    ):
        detail = "unknown public key type; supported types are Ed25519, ECDSA, and RSA"
        yield Cause.invalid_unshown(_REQUEST, detail)
    elif not is_signed:
        yield Cause.invalid_unshown(_REQUEST, "invalid signature")


def pod_certificate_status(new: Tree, old: Tree) -> Causes:
    """Validate a signer's response: it is given once, and a certificate must fit the request.

    Source: Kubernetes' ``ValidatePodCertificateRequestStatusUpdate``.
    """
    status, before = new["status"], old.get("status") or {}
    if faults := [*_outcomes(status), *standard_conditions(status)]:
        yield from faults
        return
    detail = ""
    if before.get("conditions"):
        if status != before:
            detail = "immutable after PodCertificateRequest is issued, denied, or failed"
    elif not status.get("conditions"):
        if any(status.values()):
            detail = 'status is immutable unless transitioning to "Issued", "Denied", or "Failed"'
    elif status["conditions"][0]["type"] == "Issued":
        yield from _issued(status, old["spec"])
    elif len(status) > 1:
        detail = "non-condition status fields must be empty when denying or failing the "
        detail += "PodCertificateRequest"
    if detail:
        yield Cause.invalid_unshown("status", detail)


def _outcomes(status: Tree) -> Causes:
    is_first = True
    for condition, here in each_at(status, "conditions", "status"):
        here = here.replace("[", ".[")  # As Kubernetes prints it.
        yield from one_of(condition, "type", here, _OUTCOMES)
        if condition["type"] in _OUTCOMES:
            if not is_first:
                detail = 'There may be at most one condition with type "Issued", "Denied", or '
                yield Cause.invalid(f"{here}.type", condition["type"], detail + '"Failed"')
            is_first = False
            yield from one_of(condition, "status", here, ("True",))


def _issued(status: Tree, spec: Tree) -> Causes:
    chain = status.get("certificateChain", "")
    if len(chain) > _CHAIN_BYTES_MAX:
        yield Cause.too_long(_CHAIN, _CHAIN_BYTES_MAX)
        return
    leaf = _leaf(chain, x509.load_der_x509_csr(base64.b64decode(spec["stubPKCS10Request"])))
    if isinstance(leaf, str):
        yield Cause.invalid(_CHAIN, chain, leaf)
        return
    faults = [*_dns_names(leaf)]
    for key in ("notBefore", "notAfter", "beginRefreshAt"):
        if not status.get(key):
            detail = "must be present and consistent with the issued certificate"
            if key == "beginRefreshAt":
                detail = "must be present and in the range [notbefore+10min, notafter-10min]"
            faults.append(Cause.required(f"status.{key}", detail))
    yield from faults or [*_validity(status, leaf, spec["maxExpirationSeconds"])][:1]


def _leaf(chain: str, request: x509.CertificateSigningRequest) -> x509.Certificate | str:
    """Return the first certificate of a PEM chain, or what is wrong with the chain."""
    certificates: list[x509.Certificate] = []
    for sort, body in _BLOCK.findall(chain):
        if sort != "CERTIFICATE":
            return "issued certificate chain must consist entirely of CERTIFICATE PEM blocks"
        try:
            certificate = x509.load_der_x509_certificate(base64.b64decode(body))
            _ = certificate.public_key(), certificate.extensions  # These are parsed on first use.
        except (*_UNREADABLE, x509.UnsupportedGeneralNameType):
            which = "intermediate" if certificates else "leaf"
            return f"{which} certificate does not parse as valid X.509"
        certificates.append(certificate)
    if not certificates:
        return "issued certificate chain must contain at least one certificate"
    if certificates[0].public_key() != request.public_key():
        return "leaf certificate was not issued to the requested public key"
    return certificates[0]


def _dns_names(leaf: x509.Certificate) -> Causes:
    for extension in leaf.extensions:
        if isinstance(extension.value, x509.SubjectAlternativeName):
            for name in extension.value.get_values_for_type(x509.DNSName):
                if not name:
                    detail = "leaf certificate should not contain empty DNSName"
                    yield Cause.invalid(_CHAIN, name, detail)
                if ".." in name:
                    detail = "leaf certificate's DNSName should not contain '..'"
                    yield Cause.invalid(_CHAIN, name, detail)
                if name != name.strip("."):
                    detail = "leaf certificate's DNSName should not start or end with '.'"
                    yield Cause.invalid(_CHAIN, name, detail)


def _validity(status: Tree, leaf: x509.Certificate, longest_s: int) -> Causes:
    begin, end = leaf.not_valid_before_utc, leaf.not_valid_after_utc
    for key, encoded in (("notBefore", begin), ("notAfter", end)):
        if datetime.fromisoformat(status[key]) != encoded:
            detail = f"must be set to the N{key[1:]} time encoded in the leaf certificate"
            yield Cause.invalid(f"status.{key}", status[key], detail)
    lifetime_s = int((end - begin).total_seconds())
    if not _HOUR_S <= lifetime_s <= longest_s:
        bound = (
            ">= 1 hour" if lifetime_s < _HOUR_S else f"<= spec.maxExpirationSeconds ({longest_s})"
        )
        yield Cause.invalid(
            _CHAIN, lifetime_s * 10**9, f"leaf certificate lifetime must be {bound}"
        )
    refresh = datetime.fromisoformat(status["beginRefreshAt"])
    if min(refresh - begin, end - refresh) < _REFRESH_MARGIN:
        is_early = refresh - begin < _REFRESH_MARGIN
        side = "after status.notBefore" if is_early else "before status.notAfter"
        detail = f"must be at least 10 minutes {side}"
        yield Cause.invalid("status.beginRefreshAt", status["beginRefreshAt"], detail)


def certificate_projection(source: Tree, path: str) -> Causes:
    """Validate the ``podCertificate`` source of a projected volume, except its file names."""
    signer = source.get("signerName", "")
    yield from signer_name(signer, f"{path}.signerName")
    yield from _user_annotations(source, "userAnnotations", path)
    yield from one_of({"keyType": "", **source}, "keyType", path, _KEY_TYPES)
    seconds, longest_s = source.get("maxExpirationSeconds", _HOUR_S), _longest_s(signer)
    if not _HOUR_S <= seconds <= longest_s:
        bound = f">= {_HOUR_S}" if seconds < _HOUR_S else f"<= {longest_s}"
        detail = f"if provided, maxExpirationSeconds must be {bound}"
        yield Cause.invalid(f"{path}.maxExpirationSeconds", seconds, detail)
    if not any(map(source.get, CERTIFICATE_PATHS)):
        yield Cause.required(
            path, "specify at least one of credentialBundlePath, keyPath, and certificateChainPath"
        )
