"""Kubernetes' CEL libraries: quantities, IP addresses, URLs, semver, named formats, authorizer.

``KUBERNETES`` is available to every expression. ``AUTHORIZER`` needs an authorizer from the caller,
and ``JSON_PATCH`` is for mutating policies. Values of these types are opaque, not JSON: they
support only comparison and their own functions.
"""

from kube_actors.api.cel.functions.kubernetes.addresses import ADDRESSES
from kube_actors.api.cel.functions.kubernetes.authorizer import (
    AUTHORIZER,
    Authorizer,
    Decision,
    PathCheck,
    ResourceCheck,
)
from kube_actors.api.cel.functions.kubernetes.formats import FORMATS
from kube_actors.api.cel.functions.kubernetes.patches import JSON_PATCH
from kube_actors.api.cel.functions.kubernetes.quantities import QUANTITIES, Amount
from kube_actors.api.cel.functions.kubernetes.urls import URLS
from kube_actors.api.cel.functions.kubernetes.versions import VERSIONS, parse_version

KUBERNETES = (QUANTITIES, ADDRESSES, URLS, VERSIONS, FORMATS)

__all__ = [
    "AUTHORIZER",
    "Amount",
    "Authorizer",
    "Decision",
    "JSON_PATCH",
    "KUBERNETES",
    "PathCheck",
    "ResourceCheck",
    "parse_version",
]
