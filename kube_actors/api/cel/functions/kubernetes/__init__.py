"""Kubernetes' own libraries: quantities, addresses, URLs, versions, named formats, authorization.

``KUBERNETES`` is what every expression may use; ``AUTHORIZER`` needs somebody who decides, and
``JSON_PATCH`` is for policies that change objects. Values of these types are not JSON; they can be
compared, asked and nothing else.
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
