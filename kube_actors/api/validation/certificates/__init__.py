"""Validation of certificates.k8s.io: signing requests, trust bundles and pod certificates."""

from kube_actors.api.validation.certificates.bundles import (
    anchors_of,
    bundle_projection,
    trust_bundle,
)
from kube_actors.api.validation.certificates.pod_certificates import (
    CERTIFICATE_PATHS,
    certificate_projection,
    pod_certificate_request,
    pod_certificate_status,
)
from kube_actors.api.validation.certificates.requests import signing_request

__all__ = [
    "CERTIFICATE_PATHS",
    "anchors_of",
    "bundle_projection",
    "certificate_projection",
    "pod_certificate_request",
    "pod_certificate_status",
    "signing_request",
    "trust_bundle",
]
