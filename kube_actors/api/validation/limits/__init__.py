"""Validation of ResourceQuotas, LimitRanges and resource names.

A resource name without a domain is native to Kubernetes; any other belongs to a vendor.
"""

from kube_actors.api.validation.limits.quotas import (
    resource_quota,
    resource_quota_status_update,
    resource_quota_update,
)
from kube_actors.api.validation.limits.ranges import limit_range
from kube_actors.api.validation.limits.resource_names import (
    container_name,
    is_extended,
    is_native,
    may_overcommit,
)

__all__ = [
    "container_name",
    "is_extended",
    "is_native",
    "limit_range",
    "may_overcommit",
    "resource_quota",
    "resource_quota_status_update",
    "resource_quota_update",
]
