"""Validation of Services, Ingresses, NetworkPolicies and their addresses.

Messages are those of ``pkg/apis/core``, ``networking`` and ``discovery``. Allocation and routing,
not validation, check whether an address is free or a backend exists.
"""

from kube_actors.api.validation.networking import addresses, ingresses, policies, services
from kube_actors.api.validation.networking.services import is_exposed

__all__ = ["addresses", "ingresses", "is_exposed", "policies", "services"]
