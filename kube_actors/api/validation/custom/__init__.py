"""Validation of custom resources against their schema, and of CustomResourceDefinitions.

Messages and their order are those of apiextensions-apiserver. Objects are already pruned and
defaulted; an update is rejected only for what it changes (ratcheting).
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports

if TYPE_CHECKING:
    from kube_actors.api.validation.custom.definitions import (
        definition,
        definition_status,
        definition_update,
    )
    from kube_actors.api.validation.custom.objects import (
        at_path,
        custom_on_create,
        custom_on_update,
    )
    from kube_actors.api.validation.custom.warnings import custom_warnings
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.api.validation.custom.definitions": [
                "definition",
                "definition_status",
                "definition_update",
            ],
            "kube_actors.api.validation.custom.objects": [
                "at_path",
                "custom_on_create",
                "custom_on_update",
            ],
            "kube_actors.api.validation.custom.warnings": ["custom_warnings"],
        },
    )

__all__ = [
    "at_path",
    "custom_on_create",
    "custom_on_update",
    "custom_warnings",
    "definition",
    "definition_status",
    "definition_update",
]
