"""Custom resources as Python classes: attrs classes, dataclasses and pydantic models.

``custom_resource`` derives a CustomResourceDefinition from a class, and the codec converts between
its instances and API objects. Nothing here imports pydantic.
"""

from kube_actors.api.resource_classes.codec import from_invalid_object, from_object, to_data
from kube_actors.api.resource_classes.declaration import (
    crd_of,
    custom_resource,
    is_resource,
    resource_name,
    to_object,
)
from kube_actors.api.resource_classes.fields import Model
from kube_actors.api.resource_classes.metadata import ObjectMeta, OwnerReference

__all__ = [
    "Model",
    "ObjectMeta",
    "OwnerReference",
    "crd_of",
    "custom_resource",
    "from_invalid_object",
    "from_object",
    "is_resource",
    "resource_name",
    "to_data",
    "to_object",
]
