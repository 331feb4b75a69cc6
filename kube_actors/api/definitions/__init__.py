"""CustomResourceDefinitions: the kinds they serve, their accepted names and their conditions.

The functions are pure, so every master gets the same result: ``served_kinds`` returns the kinds
that a stored CRD defines, and ``accept_names`` resolves name conflicts within a group. A schema is
parsed from the CRD's bytes on first use, because most kinds in a cluster are never requested.
"""

from kube_actors.api.definitions.conditions import with_condition
from kube_actors.api.definitions.naming import (
    accept_names,
    approval,
    approval_condition,
    is_protected,
)
from kube_actors.api.definitions.served import CLEANUP, kinds_without_schemas, served_kinds

__all__ = [
    "CLEANUP",
    "accept_names",
    "approval",
    "approval_condition",
    "is_protected",
    "kinds_without_schemas",
    "served_kinds",
    "with_condition",
]
