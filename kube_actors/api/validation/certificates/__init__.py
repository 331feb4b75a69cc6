"""Validation of certificates.k8s.io. Covers CertificateSigningRequests and ClusterTrustBundles."""

from kube_actors.api.validation.certificates.bundles import (
    anchors_of,
    bundle_projection,
    trust_bundle,
)
from kube_actors.api.validation.certificates.requests import signing_request

__all__ = [
    "anchors_of",
    "bundle_projection",
    "signing_request",
    "trust_bundle",
]
