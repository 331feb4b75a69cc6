"""CEL for admission: environments and compilation for policies and webhook match conditions.

Validation and enforcement compile a policy in the same way. An expression that does not compile is
kept with its error, worded as in kube-apiserver.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports

if TYPE_CHECKING:
    from kube_actors.api.cel.admission.environments import (
        CONFIGURATION,
        OPERATIONS,
        POLICY,
        POLICY_WITH_PARAMS,
        WEBHOOK,
        with_objects,
        without_authorizer,
    )
    from kube_actors.api.cel.admission.expressions import Expression, Variables, with_variables
    from kube_actors.api.cel.admission.type_checks import type_warnings
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.api.cel.admission.environments": [
                "CONFIGURATION",
                "OPERATIONS",
                "POLICY",
                "POLICY_WITH_PARAMS",
                "WEBHOOK",
                "with_objects",
                "without_authorizer",
            ],
            "kube_actors.api.cel.admission.expressions": [
                "Expression",
                "Variables",
                "with_variables",
            ],
            "kube_actors.api.cel.admission.type_checks": ["type_warnings"],
        },
    )

__all__ = [
    "CONFIGURATION",
    "Expression",
    "OPERATIONS",
    "POLICY",
    "POLICY_WITH_PARAMS",
    "Variables",
    "WEBHOOK",
    "type_warnings",
    "with_objects",
    "with_variables",
    "without_authorizer",
]
