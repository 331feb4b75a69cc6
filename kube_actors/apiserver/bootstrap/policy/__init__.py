"""Default RBAC roles and bindings: Kubernetes' bootstrap policy and a few of our own.

They are defined in text tables, and ``template`` encodes them once per process. ``reconciled`` adds
missing rules and subjects to those that are already stored. Nothing here does I/O.
"""

from kube_actors.apiserver.bootstrap.policy.objects import policy_objects
from kube_actors.apiserver.bootstrap.policy.reconciled import (
    binds_another,
    is_protected,
    reconciled,
)
from kube_actors.apiserver.bootstrap.policy.template import (
    Template,
    policy_templates,
    template_of,
)

__all__ = [
    "Template",
    "binds_another",
    "is_protected",
    "policy_objects",
    "policy_templates",
    "reconciled",
    "template_of",
]
