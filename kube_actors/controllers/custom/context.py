"""The arguments and the result of a user's reconcile function."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Literal, TypeVar, overload
from zlib import crc32

import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import Kind, Object, UnknownKind
from kube_actors.api.manifest import kept_json
from kube_actors.api.resource_classes import Model, from_invalid_object, from_object, resource_name
from kube_actors.client import Client
from kube_actors.controllers.loop import (
    CachedObject,
    Emit,
    Round,
    View,
    identity,
    owners_of,
    reference_to,
)
from kube_actors.serialization import BadArgument, checked, checked_as

T = TypeVar("T")

OWNER_INDEX = "owner"


def _without_value(problem: str) -> BadArgument:
    """Drop the rejected value, which may be a Secret, from an error that becomes an Event."""
    return BadArgument(problem.partition(", not ")[0])


@checked_as(_without_value)
@frozen(kw_only=True)
class Result:
    """The state that a reconcile function wants for one object.

    Attributes:
        children: The manifests of all objects that it should own, or of the only one. Each gets an
            owner reference and is written with server-side apply. Objects of the ``owns`` kinds
            that it controls and that are not listed are deleted. None leaves all children as they
            are. An object that another owner controls is left alone, and the reconcile fails.
        status: Its whole new status, as a dict or an instance. None leaves it as it is. A field
            that the kind's schema lacks fails the write.
        requeue_after_s: Reconcile it again after this many seconds, even if nothing changes.
    """

    children: Sequence[Object | Model | str] | Object | Model | str | None = None
    status: Mapping[str, Any] | Model | None = None
    requeue_after_s: float | None = None

    def __attrs_post_init__(self) -> None:
        children: object = self.children
        if isinstance(children, Iterator):
            # An iterator that was read before would have no children, and they would be deleted.
            object.__setattr__(self, "children", list(children))
        after_s: object = self.requeue_after_s
        if after_s is not None and not (isinstance(after_s, int | float) and after_s >= 0):
            raise ValueError("requeue_after_s must be a number of seconds, 0 or more")


@frozen
class Cached(CachedObject):
    """An API object in a custom controller's informer cache, kept as JSON and decoded on use."""

    owner_uid: str
    owner_kind: str
    owner_name: str
    deleting: bool
    json: bytes
    spec_digest: int
    """Changes with anything but the status, if the kind has a generation; else always."""


def cached(obj: Object) -> Cached:
    """Build the cache record of an API object."""
    meta = obj["metadata"]
    owner = next((owner for owner in owners_of(obj) if owner.controller), None)
    controlled_by = (owner.uid, owner.kind, owner.name) if owner else ("", "", "")
    version = meta.get("generation") or meta.get("resourceVersion")
    spec = orjson.dumps([meta.get("uid"), version, meta.get("labels"), meta.get("annotations")])
    deleting = "deletionTimestamp" in meta
    return Cached(*identity(obj), *controlled_by, deleting, kept_json(obj), crc32(spec))


class Context:
    """Gives a reconcile function its object's identity, the informer caches and a client.

    Reads come from the caches, which may lag behind the API server, and return copies. A ``kind``
    is a name that kubectl accepts, which gives dicts, or a ``custom_resource`` class, which gives
    instances. It must be the controller's own kind or one in its ``owns`` or ``watches``.

    Attributes:
        object: The object being reconciled, as a dict.
        name: Its name.
        namespace: Its namespace; "" if it is cluster-scoped.
        now_s: The current Unix time, which is virtual in a simulation.
        timestamp: The same time in RFC 3339 format, for status conditions.
        client: An API client, for an async function that makes requests itself.
    """

    def __init__(
        self,
        obj: Object,
        view: View,
        watched: Mapping[str, Kind],
        round_: Round,
        client: Client,
        *,
        in_thread: bool = False,
    ) -> None:
        self.object = obj
        self.name: str = obj["metadata"]["name"]
        self.namespace: str = obj["metadata"].get("namespace", "")
        self.now_s = round_.now_s
        self.timestamp = round_.timestamp
        self.client = client
        self._reference = reference_to(obj)
        self._view = view
        self._watched = watched
        self._events: list[Emit] = []
        self._convert = (
            from_invalid_object if "deletionTimestamp" in obj["metadata"] else from_object
        )
        # The event loop may change an index while a thread reads it. The other reads are atomic.
        self._owned = {key: self._children(key) for key in watched} if in_thread else None

    @overload
    def get(self, kind: str, name: str | None, namespace: str | None = None) -> Object | None: ...
    @overload
    def get(self, kind: type[T], name: str | None, namespace: str | None = None) -> T | None: ...
    @checked
    def get(self, kind: str | type, name: str | None, namespace: str | None = None) -> Any:
        """Return one cached object, or None. ``namespace`` defaults to the reconciled object's."""
        key = self._find(kind)
        namespace = (namespace or self.namespace) if self._watched[key].namespaced else ""
        record = self._view.get(key, namespace, name or "")
        return record and self._decoded(kind, record)

    @overload
    def list(self, kind: str, namespace: str | None = None) -> Sequence[Object]: ...
    @overload
    def list(self, kind: type[T], namespace: str | None = None) -> Sequence[T]: ...
    @checked
    def list(self, kind: str | type, namespace: str | None = None) -> Sequence[Any]:
        """Return the cached objects of a kind, in all namespaces unless one is given."""
        records = self._view.values(self._find(kind))
        return [
            self._decoded(kind, record)
            for record in records
            if namespace in (None, record.namespace)
        ]

    @overload
    def owned(self, kind: str) -> Sequence[Object]: ...
    @overload
    def owned(self, kind: type[T]) -> Sequence[T]: ...
    @checked
    def owned(self, kind: str | type) -> Sequence[Any]:
        """Return the cached objects of a kind whose controlling owner is the reconciled object."""
        key = self._find(kind)
        records = self._children(key) if self._owned is None else self._owned[key]
        return [self._decoded(kind, record) for record in records]

    @checked
    def event(
        self, reason: str, message: str, type: Literal["Normal", "Warning"] = "Normal"
    ) -> None:
        """Record a Kubernetes Event about the object, once the function has returned."""
        self._events.append(Emit(self._reference, reason, message, type))

    @property
    def events(self) -> tuple[Emit, ...]:
        """The Events that the function has recorded so far."""
        return tuple(self._events)

    def _find(self, kind: str | type) -> str:
        name = resource_name(kind)
        try:
            wanted = self.client.kinds.find(name).group_resource
        except UnknownKind:
            wanted = name
        for key, each in self._watched.items():
            if each.group_resource == wanted:
                return key
        raise LookupError(f"the controller does not watch {name!r}: add it to owns or watches")

    def _children(self, key: str) -> Sequence[Cached]:
        return self._view.indexed(key, OWNER_INDEX, self._reference.uid)

    def _decoded(self, kind: str | type, record: Cached) -> Any:
        return self._convert(kind, orjson.loads(record.json))
