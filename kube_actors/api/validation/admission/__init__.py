"""Validation of admission webhooks and policies. Expressions must compile and rules be complete."""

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
