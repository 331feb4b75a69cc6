"""Validation of resource.k8s.io (Dynamic Resource Allocation): slices, classes and claims.

Features that the scheduler does not implement are rejected by their Kubernetes feature name:
partitionable devices, consumable capacity, device taints and binding conditions.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports

if TYPE_CHECKING:
    from kube_actors.api.validation.devices.claims import (
        claim,
        claim_status,
        claim_template,
        device_class,
    )
    from kube_actors.api.validation.devices.slices import resource_slice
    from kube_actors.api.validation.devices.taint_rules import taint_rule, taint_rule_status
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.api.validation.devices.claims": [
                "claim",
                "claim_status",
                "claim_template",
                "device_class",
            ],
            "kube_actors.api.validation.devices.slices": ["resource_slice"],
            "kube_actors.api.validation.devices.taint_rules": ["taint_rule", "taint_rule_status"],
        },
    )

__all__ = [
    "claim",
    "claim_status",
    "claim_template",
    "device_class",
    "resource_slice",
    "taint_rule",
    "taint_rule_status",
]
