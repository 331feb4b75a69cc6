"""CEL function libraries: the standard functions and operators, and Kubernetes' extensions.

A library is a table of signatures with their implementations and costs. ``STANDARD`` is available
to a new expression in Kubernetes 1.37 (``k8s.io/apiserver/pkg/cel/environment/base.go``).
"""

from kube_actors.api.cel.functions.conversions import CONVERSIONS
from kube_actors.api.cel.functions.formatting import pieces
from kube_actors.api.cel.functions.kubernetes import (
    AUTHORIZER,
    JSON_PATCH,
    KUBERNETES,
    Amount,
    Authorizer,
    Decision,
    PathCheck,
    ResourceCheck,
    parse_version,
)
from kube_actors.api.cel.functions.lists import LISTS
from kube_actors.api.cel.functions.operators import MEMBERSHIP, OPERATORS, element
from kube_actors.api.cel.functions.optionals import OPTIONALS, optional_item
from kube_actors.api.cel.functions.signatures import Functions, Overload, joined, table
from kube_actors.api.cel.functions.strings import STRINGS
from kube_actors.api.cel.functions.times import TIMES

STANDARD = joined((OPERATORS, CONVERSIONS, TIMES, STRINGS, LISTS, OPTIONALS, *KUBERNETES))

__all__ = [
    "AUTHORIZER",
    "Amount",
    "Authorizer",
    "CONVERSIONS",
    "Decision",
    "Functions",
    "JSON_PATCH",
    "MEMBERSHIP",
    "Overload",
    "PathCheck",
    "ResourceCheck",
    "STANDARD",
    "element",
    "joined",
    "optional_item",
    "parse_version",
    "pieces",
    "table",
]
