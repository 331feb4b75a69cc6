"""Informer cache records: small immutable projections stored instead of decoded objects.

A decoded pod costs 15 kB and every controller has its own cache, so each keeps only the fields it
reads. Names, labels and other repeated strings are shared by all caches in a process. Every record
has its identity and resource version, which the loop needs to check expectations.
"""

import sys
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from functools import lru_cache
from typing import Any, Literal

import orjson
from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import BUILTIN, Object, UnknownKind, shared_labels
from kube_actors.api.manifest import kept_json
from kube_actors.controllers.loop.effects import Patch


@frozen
class CachedObject:
    """Base class for the compact form in which a controller caches an API object.

    It holds the object's identity; subclasses add the fields that their controller reads. Equality
    ignores the resource version, so two records differ only if a cached field does.
    """

    namespace: str
    name: str
    uid: str
    resource_version: int = field(eq=False)

    @property
    def guard(self) -> dict[str, str]:
        """The UID and resourceVersion to put in a patch, so that it fails if the object changed."""
        return {"uid": self.uid, "resourceVersion": str(self.resource_version)}

    def patch(
        self,
        kind: str,
        subresource: str = "",
        *,
        type: Literal["merge", "strategic"] = "merge",
        any_version: bool = False,
        metadata: Mapping[str, Any] | None = None,
        **fields: Any,
    ) -> Patch:
        """Return a patch of the object's top-level ``fields``, which does nothing if it is gone.

        It fails if the object has changed or, with ``any_version``, only if it was replaced.
        """
        guard = {"uid": self.uid} if any_version else self.guard
        body = {"metadata": {**guard, **(metadata or {})}, **fields}
        return Patch(kind, self.namespace, self.name, body, type, subresource, gone_ok=True)


@frozen
class Whole(CachedObject):
    """A complete object cached as JSON bytes and decoded on demand; for kinds with few objects."""

    blob: bytes

    def object(self) -> Object:
        """Decode and return a fresh copy of the object."""
        return orjson.loads(self.blob)  # type: ignore[no-any-return]


@frozen
class OwnerReference:
    """One entry of ``metadata.ownerReferences`` (meta/v1); absent members are "" or False."""

    api_version: str
    kind: str
    name: str
    uid: str
    controller: bool
    block_owner_deletion: bool


# Share the parsed integers; otherwise each of a dozen pod caches would hold its own copy.
_revision = lru_cache(maxsize=256)(int)


def identity(obj: Object) -> tuple[str, str, str, int]:
    """Return an object's namespace, name, UID and resource version, to build its cache record."""
    meta = obj["metadata"]
    return (
        sys.intern(meta.get("namespace", "")),
        sys.intern(meta["name"]),
        sys.intern(meta.get("uid", "")),
        _revision(meta.get("resourceVersion") or 0),
    )


def bare(obj: Object) -> CachedObject:
    """Build a cache record that holds only the object's identity."""
    return CachedObject(*identity(obj))


def whole(obj: Object) -> Whole:
    """Build a cache record that holds the full object as JSON bytes."""
    return Whole(*identity(obj), kept_json(obj))


def labels_of(obj: Object) -> Mapping[str, str]:
    """Return an object's labels as a mapping shared by all objects with equal labels."""
    return shared_labels(obj["metadata"].get("labels"))


_owner = lru_cache(maxsize=256)(OwnerReference)


def owners_of(obj: Object) -> tuple[OwnerReference, ...]:
    """Return the owner references in their order."""
    return tuple(
        _owner(
            sys.intern(owner.get("apiVersion", "")),
            sys.intern(owner.get("kind", "")),
            sys.intern(owner.get("name", "")),
            sys.intern(owner.get("uid", "")),
            bool(owner.get("controller")),
            bool(owner.get("blockOwnerDeletion")),
        )
        for owner in obj["metadata"].get("ownerReferences") or ()
    )


def controller_uid(obj: Object) -> str:
    """Return the uid of the controlling owner, "" without one."""
    for owner in obj["metadata"].get("ownerReferences") or ():
        if owner.get("controller"):
            return sys.intern(owner.get("uid", ""))
    return ""


@lru_cache(maxsize=64)
def seconds(timestamp: str | None) -> float | None:
    """Parse an RFC 3339 timestamp as Unix seconds; None if it is missing or invalid."""
    if not timestamp:
        return None
    try:
        return datetime.fromisoformat(timestamp).timestamp()
    except ValueError:
        return None


def attribute_index(name: str) -> Callable[[Any], Iterable[str]]:
    """Return an informer index function that indexes cache records by the attribute ``name``.

    Records in which that attribute is "" are left out.
    """

    def values(record: Any) -> Iterable[str]:
        value = getattr(record, name)
        return (value,) if value else ()

    return values


def resource_of(kind: str) -> str:
    """Return the group resource of a kind, such as ``deployments.apps``.

    The name of a custom kind is returned unchanged, since it already is a group resource.
    """
    try:
        return BUILTIN.find(kind).group_resource
    except UnknownKind:
        return kind
