"""Validation of resource names in containers and quotas, including extended resources.

A name without a domain is native to Kubernetes. Source: ``pkg/apis/core/helper``, and
``validateResourceName`` and the following functions in ``pkg/apis/core/validation``.
"""

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes

HUGE_PAGES, REQUESTS = "hugepages-", "requests."
COMPUTE = ("cpu", "memory", "limits.cpu", "limits.memory", "requests.cpu", "requests.memory")
_CONTAINERS = ("cpu", "memory", "ephemeral-storage")
_COUNTED = frozenset(
    (
        "configmaps",
        "persistentvolumeclaims",
        "pods",
        "replicationcontrollers",
        "resourcequotas",
        "secrets",
        "services",
        "services.loadbalancers",
        "services.nodeports",
    )
)
_MEASURED = frozenset(
    (
        *COMPUTE,
        "ephemeral-storage",
        "limits.ephemeral-storage",
        "requests.ephemeral-storage",
        "requests.storage",
    )
)


def is_native(name: str) -> bool:
    """Check whether a resource name is Kubernetes' own: no domain, or one in ``kubernetes.io``."""
    return "/" not in name or "kubernetes.io/" in name


def is_extended(name: str) -> bool:
    """Check whether a name is a valid extended (vendor) resource, which has integer amounts."""
    own = is_native(name) or name.startswith(REQUESTS)
    return not own and not names.qualified_name(REQUESTS + name)


def may_overcommit(name: str) -> bool:
    """Check whether a resource's request may be below its limit."""
    return is_native(name) and not name.startswith(HUGE_PAGES)


def is_whole(name: str) -> bool:
    """Check whether a resource's amounts must be integers."""
    return name in _COUNTED or is_extended(name)


def known_to_quotas(name: str) -> bool:
    """Check whether a name without a domain is a standard quota resource."""
    huge = name.startswith((HUGE_PAGES, REQUESTS + HUGE_PAGES))
    return name in _COUNTED or name in _MEASURED or huge


def any_name(name: str, path: str) -> Causes:
    """Check that a resource name is either standard or domain-qualified."""
    faults = names.qualified_name(name)
    for fault in faults:
        yield Cause.invalid(path, name, fault)
    if not faults and "/" not in name and not known_to_quotas(name) and name != "storage":
        yield Cause.invalid(path, name, "must be a standard resource type or fully qualified")


def quota_name(name: str, path: str) -> Causes:
    """Validate the name of a resource that a ResourceQuota limits."""
    yield from any_name(name, path)
    if "/" not in name and not known_to_quotas(name):
        yield Cause.invalid(path, name, "must be a standard resource for quota")


def container_name(name: str, path: str) -> Causes:
    """Check a resource name in a container's requests or limits."""
    if name in _CONTAINERS:
        return
    yield from any_name(name, path)
    if "/" not in name:
        if not name.startswith(HUGE_PAGES):
            yield Cause.invalid(path, name, "must be a standard resource for containers")
    elif not is_native(name) and not is_extended(name):
        yield Cause.invalid(path, name, "doesn't follow extended resource name standard")
