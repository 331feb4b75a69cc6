"""Validation of admission webhook configurations, admission policies and their bindings.

Their CEL expressions must compile, and their matching rules must be complete.
"""

from kube_actors.api.validation.admission.policies import (
    mutating_policy,
    policy_binding,
    validating_policy,
    validating_policy_binding,
)
from kube_actors.api.validation.admission.webhooks import webhooks

__all__ = [
    "mutating_policy",
    "policy_binding",
    "validating_policy",
    "validating_policy_binding",
    "webhooks",
]
