"""Typed object metadata. These are dataclasses, which a pydantic model can also contain."""

from dataclasses import dataclass, field
from datetime import datetime


@dataclass(frozen=True)
class OwnerReference:
    """One entry of an object's ``metadata.ownerReferences``."""

    api_version: str
    kind: str
    name: str
    uid: str
    controller: bool = False
    block_owner_deletion: bool = False


@dataclass(frozen=True)
class ObjectMeta:
    """The type for the ``metadata`` field of a custom resource class. Empty fields are not sent."""

    name: str = ""
    namespace: str = ""
    labels: dict[str, str] = field(default_factory=dict)
    annotations: dict[str, str] = field(default_factory=dict)
    generate_name: str = ""
    uid: str = ""
    resource_version: str = ""
    generation: int = 0
    creation_timestamp: datetime | None = None
    deletion_timestamp: datetime | None = None
    finalizers: tuple[str, ...] = ()
    owner_references: tuple[OwnerReference, ...] = ()
