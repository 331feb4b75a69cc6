"""Validation of ClusterTrustBundles and their projected volume sources (KEP-3257)."""

import base64
import re
import warnings
from collections.abc import Iterator

from cryptography import x509

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.certificates.requests import signer_name
from kube_actors.api.validation.metadata import label_selector
from kube_actors.api.validation.numbers import required

BUNDLE_BYTES_MAX = 1 << 20
_FAULTS_MAX = 20
_BLOCK = re.compile(r"-----BEGIN ([A-Z0-9 ]+)-----((?>(?s:.*?)(?=--)))-----END \1-----")


def anchors_of(bundle: Tree) -> list[bytes]:
    """Return the CA certificates of a valid ClusterTrustBundle, each as DER bytes."""
    return [base64.b64decode(body) for _, body in _BLOCK.findall(bundle["spec"]["trustBundle"])]


def trust_bundle(obj: Tree) -> Causes:
    """Validate a ClusterTrustBundle (``ValidateClusterTrustBundle``)."""
    spec, name = obj.get("spec") or {}, obj["metadata"].get("name", "")
    signer, text = spec.get("signerName", ""), spec.get("trustBundle", "")
    for fault in _name_faults(name, signer) if name else ():
        yield Cause.invalid("metadata.name", name, fault)
    if signer:
        yield from signer_name(signer, "spec.signerName")
    if len(text) > BUNDLE_BYTES_MAX:
        yield Cause.too_long("spec.trustBundle", BUNDLE_BYTES_MAX)
        return
    for _, fault in zip(range(_FAULTS_MAX), _anchor_faults(text), strict=False):
        yield Cause.invalid("spec.trustBundle", "<value omitted>", fault)


def _name_faults(name: str, signer: str) -> list[str]:
    prefix = signer.replace("/", ":") + ":" if signer else ""
    if not signer and ":" in name:
        return ['ClusterTrustBundle without signer name must not have ":" in its name']
    if not name.startswith(prefix):
        return [f"ClusterTrustBundle for signerName {signer} must be named with prefix {prefix}"]
    return names.dns1123_subdomain(name.removeprefix(prefix))


def _anchor_faults(text: str) -> Iterator[str]:
    places: dict[str, list[str]] = {}
    for index, block in enumerate(_BLOCK.finditer(text)):
        if fault := _entry_fault(*block.groups()):
            yield f"entry {index} {fault}"
        places.setdefault("".join(block[2].split()), []).append(str(index))
    if not places:
        yield "at least one trust anchor must be provided"
    for indices in places.values():
        if indices[1:]:
            yield f"duplicate trust anchor (indices [{' '.join(indices)}])"


def _entry_fault(sort: str, body: str) -> str:
    if sort != "CERTIFICATE":
        return f"has bad block type: {sort}"
    if ":" in body:
        return "has PEM block headers"
    try:
        # Some public roots have the serial number 0.
        with warnings.catch_warnings(action="ignore"):
            extensions = x509.load_der_x509_certificate(
                base64.b64decode("".join(body.split()), validate=True)
            ).extensions
    except (
        ValueError,
        x509.InvalidVersion,
        x509.DuplicateExtension,
        x509.UnsupportedGeneralNameType,
    ):
        return "does not parse as X.509"
    signs = any(isinstance(e.value, x509.BasicConstraints) and e.value.ca for e in extensions)
    return "" if signs else "does not have the CA bit set"


def bundle_projection(source: Tree, path: str) -> Causes:
    """Validate the ``clusterTrustBundle`` source of a projected volume."""
    if "name" in source and "signerName" in source:
        yield Cause.invalid(path, source, "only one of name and signerName may be used")
    elif "name" in source:
        for fault in names.dns1123_subdomain(source["name"].rpartition(":")[2]):
            detail = f"not a valid clustertrustbundlename: {fault}"
            yield Cause.invalid(f"{path}.name", source["name"], detail)
        if "labelSelector" in source:
            detail = "labelSelector must be unset if name is specified"
            yield Cause.invalid(f"{path}.labelSelector", source["labelSelector"], detail)
    elif "signerName" in source:
        yield from signer_name(source["signerName"], f"{path}.signerName")
        yield from label_selector(source.get("labelSelector") or {}, f"{path}.labelSelector")
    else:
        yield Cause.required(path, "either name or signerName must be specified")
    yield from required(source, ("path",), path)
