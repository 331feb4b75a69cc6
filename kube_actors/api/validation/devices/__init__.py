"""Checks of resource.k8s.io: which devices there are, and what is claimed of them.

What the scheduler here would not follow is refused by the name of its feature in Kubernetes:
devices that are parts of others, shared by amounts, tainted, or ready only later.
"""

from kube_actors.api.validation.devices.claims import (
    claim,
    claim_status,
    claim_template,
    device_class,
)
from kube_actors.api.validation.devices.slices import resource_slice, resource_slice_update

__all__ = [
    "claim",
    "claim_status",
    "claim_template",
    "device_class",
    "resource_slice",
    "resource_slice_update",
]
