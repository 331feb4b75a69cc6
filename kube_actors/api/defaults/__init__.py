"""Defaulting of built-in kinds, for the defaults that a schema cannot express.

There is one module per family of kinds. Every default is a function from an object to an object
that shares the unchanged parts.

Objects are also brought into the normal form that Go's serialization gives them.
"""

from kube_actors.api.defaults.flow_control import (
    AUTO_UPDATE,
    EXEMPT,
    MANDATORY,
    flow_control_objects,
)
from kube_actors.api.defaults.rules import apply_defaults, default_status
from kube_actors.api.defaults.workloads import TEMPLATE_GENERATION

__all__ = [
    "AUTO_UPDATE",
    "EXEMPT",
    "MANDATORY",
    "TEMPLATE_GENERATION",
    "apply_defaults",
    "default_status",
    "flow_control_objects",
]
