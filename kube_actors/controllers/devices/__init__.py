"""Controllers of ResourceClaims: pods get their own from templates, and devices are given back.

Which devices a claim gets is the scheduler's to say. Source: ``pkg/controller/resourceclaim``.
"""

from kube_actors.controllers.devices.reservations import DEVICE_RESERVATIONS
from kube_actors.controllers.devices.templates import DEVICE_CLAIMS

__all__ = ["DEVICE_CLAIMS", "DEVICE_RESERVATIONS"]
