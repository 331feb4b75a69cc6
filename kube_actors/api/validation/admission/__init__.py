"""Validation of admission webhook configurations, admission policies and their bindings.

Their CEL expressions must compile, and their matching rules must be complete.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports

if TYPE_CHECKING:
    from kube_actors.api.validation.admission.policies import (
        mutating_policy,
        policy_binding,
        validating_policy,
        validating_policy_binding,
    )
    from kube_actors.api.validation.admission.webhooks import webhook_configuration
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.api.validation.admission.policies": [
                "mutating_policy",
                "policy_binding",
                "validating_policy",
                "validating_policy_binding",
            ],
            "kube_actors.api.validation.admission.webhooks": ["webhook_configuration"],
        },
    )

__all__ = [
    "mutating_policy",
    "policy_binding",
    "validating_policy",
    "validating_policy_binding",
    "webhook_configuration",
]
