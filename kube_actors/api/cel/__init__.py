"""The Common Expression Language (CEL), as used by Kubernetes 1.37.

An ``Environment`` declares the variables and functions that expressions may use, and compiles
expressions to closures. They are type-checked and their cost is estimated before they run, and the
cost is limited while they run. They operate directly on JSON data. ``Validations`` holds the
validation rules in the schemas of custom resources.

Everything here is pure and raises only ``CelError``, whatever the expression.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.api.cel.program import InlineBudgetExceeded, run_within_budget

if TYPE_CHECKING:
    from kube_actors.api.cel.checking import Variable
    from kube_actors.api.cel.declarations import declared
    from kube_actors.api.cel.devices import device_selector, device_value
    from kube_actors.api.cel.errors import CelError, CostExceeded, EvaluationError, Refused
    from kube_actors.api.cel.functions import (
        Authorizer,
        Decision,
        PathCheck,
        ResourceCheck,
        parse_version,
    )
    from kube_actors.api.cel.program import Environment, Outcome
    from kube_actors.api.cel.types import BOOL, DYN, NULL, STRING, Type
    from kube_actors.api.cel.validations import Validations
    from kube_actors.api.cel.values import Made
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.api.cel.checking": ["Variable"],
            "kube_actors.api.cel.declarations": ["declared"],
            "kube_actors.api.cel.devices": ["device_selector", "device_value"],
            "kube_actors.api.cel.errors": [
                "CelError",
                "CostExceeded",
                "EvaluationError",
                "Refused",
            ],
            "kube_actors.api.cel.functions": [
                "Authorizer",
                "Decision",
                "PathCheck",
                "ResourceCheck",
                "parse_version",
            ],
            "kube_actors.api.cel.program": ["Environment", "Outcome"],
            "kube_actors.api.cel.types": ["BOOL", "DYN", "NULL", "STRING", "Type"],
            "kube_actors.api.cel.validations": ["Validations"],
            "kube_actors.api.cel.values": ["Made"],
        },
    )

__all__ = [
    "Authorizer",
    "BOOL",
    "CelError",
    "CostExceeded",
    "DYN",
    "Decision",
    "Environment",
    "EvaluationError",
    "InlineBudgetExceeded",
    "Made",
    "NULL",
    "Outcome",
    "PathCheck",
    "Refused",
    "ResourceCheck",
    "STRING",
    "Type",
    "Validations",
    "Variable",
    "declared",
    "device_selector",
    "device_value",
    "run_within_budget",
    "parse_version",
]
