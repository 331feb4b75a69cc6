"""Dynamic resource allocation (DRA): the device inventory and the allocator.

Pure. The ``Inventory`` is updated incrementally; ``allocate`` searches one node's devices for all
claims of a pod together. Source: the API reference of resource.k8s.io/v1, and KEP-4381.
"""

from kube_actors.scheduler.devices.allocation import Unallocatable, allocate
from kube_actors.scheduler.devices.inventory import Inventory
from kube_actors.scheduler.devices.records import DeviceClaim, project_claim, project_slice

__all__ = [
    "DeviceClaim",
    "Inventory",
    "Unallocatable",
    "allocate",
    "project_claim",
    "project_slice",
]
