"""ResourceClaim controllers for Dynamic Resource Allocation (DRA): creation and deallocation.

The scheduler allocates the devices. Source: ``pkg/controller/resourceclaim``.
"""

from kube_actors.controllers.devices.reservations import DEVICE_RESERVATIONS
from kube_actors.controllers.devices.templates import DEVICE_CLAIMS

__all__ = ["DEVICE_CLAIMS", "DEVICE_RESERVATIONS"]
