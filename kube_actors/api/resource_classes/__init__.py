"""Custom resources as Python classes: attrs classes, dataclasses and pydantic models.

``custom_resource`` derives a CustomResourceDefinition from a class, and the codec converts between
its instances and API objects. An instance is read back equal, unless its class was refused or its
write raised or logged the difference. Only a class that uses pydantic makes this package import it.
"""

from kube_actors.api.resource_classes.codec import from_invalid_object, from_object
from kube_actors.api.resource_classes.declaration import (
    crd_of,
    custom_resource,
    definition_of,
    has_other_status,
    is_resource,
    resource_name,
    to_object,
    to_objects,
)
from kube_actors.api.resource_classes.fields import Model, is_model
from kube_actors.api.resource_classes.generated_fields import with_generated_fields
from kube_actors.api.resource_classes.metadata import ObjectMeta, OwnerReference
from kube_actors.api.resource_classes.official import is_official, without_models
from kube_actors.api.resource_classes.writing import Unreadable, to_data

__all__ = [
    "Model",
    "ObjectMeta",
    "OwnerReference",
    "Unreadable",
    "crd_of",
    "custom_resource",
    "definition_of",
    "from_invalid_object",
    "from_object",
    "has_other_status",
    "is_model",
    "is_official",
    "is_resource",
    "resource_name",
    "to_data",
    "to_object",
    "to_objects",
    "with_generated_fields",
    "without_models",
]
