"""Checks of custom objects by their own schema, and of the definitions that bring the schemas.

Everything is said in the words of apiextensions-apiserver, in its order. Objects are pruned and
defaulted before; of an update only what it changes is refused.
"""

from kube_actors.api.validation.custom.definitions import (
    definition,
    definition_status,
    definition_update,
)
from kube_actors.api.validation.custom.objects import at_path, custom_on_create, custom_on_update
from kube_actors.api.validation.custom.warnings import custom_warnings

__all__ = [
    "at_path",
    "custom_on_create",
    "custom_on_update",
    "custom_warnings",
    "definition",
    "definition_status",
    "definition_update",
]
