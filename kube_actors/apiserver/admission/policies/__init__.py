"""CEL admission policies: ValidatingAdmissionPolicy and MutatingAdmissionPolicy.

``Policies`` holds the active policies; ``invocations`` finds those that match a request, with their
bindings and params; ``mutate`` changes the object and ``evaluate_policies`` validates it.
Everything here is pure: the caller converts objects and params to the required version. Behaviour
and messages are kube-apiserver's.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.api import Object
from kube_actors.apiserver.admission.policies.invocation import (
    Invocation,
    Misconfigured,
    invocations,
)
from kube_actors.apiserver.admission.policies.registered import PolicySource

if TYPE_CHECKING:
    from kube_actors.apiserver.admission.policies.mutating import (
        MutatingPolicy,
        MutationDenial,
        check,
        misconfigured,
        mutate,
    )
    from kube_actors.apiserver.admission.policies.validating import (
        PolicyDecision,
        ValidatingPolicy,
        evaluate_policies,
    )
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.apiserver.admission.policies.mutating": [
                "MutatingPolicy",
                "MutationDenial",
                "check",
                "misconfigured",
                "mutate",
            ],
            "kube_actors.apiserver.admission.policies.validating": [
                "ValidatingPolicy",
                "PolicyDecision",
                "evaluate_policies",
            ],
        },
    )


def _compile_validating(policy: Object) -> "ValidatingPolicy":
    from kube_actors.apiserver.admission.policies.validating import ValidatingPolicy

    return ValidatingPolicy.of(policy)


def _compile_mutating(policy: Object) -> "MutatingPolicy":
    from kube_actors.apiserver.admission.policies.mutating import MutatingPolicy

    return MutatingPolicy.of(policy)


class Policies:
    """The compiled mutating and validating admission policies that one apiserver enforces."""

    def __init__(self) -> None:
        self.mutating = PolicySource("mutating", _compile_mutating)
        self.validating = PolicySource("validating", _compile_validating)


__all__ = [
    "Invocation",
    "Misconfigured",
    "MutatingPolicy",
    "Policies",
    "MutationDenial",
    "PolicyDecision",
    "check",
    "invocations",
    "evaluate_policies",
    "misconfigured",
    "mutate",
]
