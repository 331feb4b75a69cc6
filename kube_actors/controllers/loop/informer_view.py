"""Read access to a controller's informer caches; implements the ``View`` protocol.

It also remembers the UIDs of deleted objects and, for watches that ask for it, when each object
last sent a heartbeat. Both are lost when the controller's actor stops.
"""

from collections import OrderedDict
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from kube_actors.api import BUILTIN, Object, restored_between
from kube_actors.client import Informer
from kube_actors.controllers.loop.records import resource_of

DELETED_MAX = 4096


class InformerView:
    """Lets a controller look up cached objects in all of its informers, like Kubernetes' listers.

    ``updated`` names the kinds whose patches are sent as updates of the full cached object.
    """

    def __init__(self, informers: dict[str, Informer[Any]], updated: Iterable[str] = ()) -> None:
        self._informers = informers
        self._updated = frozenset(BUILTIN.find(kind).group_resource for kind in updated)
        self._by_resource = {resource_of(kind): informer for kind, informer in informers.items()}
        self.kinds = BUILTIN
        self._changed_s: dict[tuple[str, str, str], float] = {}
        self._deleted: OrderedDict[str, None] = OrderedDict()
        self._revision = 0
        self._unused: dict[str, tuple[Callable[[], object], bool]] = {}
        self._begun: list[Informer[Any]] = []

    def defer(self, kind: str, begin: Callable[[], object], *, piecemeal: bool) -> None:
        """Delay the start of a kind's informer until the controller first reads that kind.

        ``begin`` is the function that starts it. Reconciles then wait for the informer to sync,
        unless ``piecemeal`` is true.
        """
        self._unused[kind] = begin, piecemeal

    def incomplete(self) -> Informer[Any] | None:
        """Return an informer that was started on demand and has not synced yet, or None.

        The next reconcile must wait for it.
        """
        return next((each for each in self._begun if not each.synced), None)

    def _use_informer(self, kind: str) -> Informer[Any]:
        informer = self._informers[kind]
        if kind in self._unused:
            begin, piecemeal = self._unused.pop(kind)
            begin()
            if not piecemeal:
                self._begun.append(informer)
        return informer

    def add(self, resource: str, informer: Informer[Any]) -> None:
        """Add the informer of a custom resource."""
        self._informers[resource] = self._by_resource[resource] = informer

    def drop(self, resource: str, informer: Informer[Any]) -> None:
        """Remove a custom resource's informer, unless another has already replaced it."""
        if self._informers.get(resource) is informer:
            del self._informers[resource], self._by_resource[resource]

    def get(self, kind: str, namespace: str, name: str) -> Any:
        """Return an object's cache record or None; raises KeyError for an unwatched kind."""
        return self._use_informer(kind).get(namespace, name)

    def indexed(self, kind: str, index: str, value: str) -> Sequence[Any]:
        """Return the cached objects that the informer index ``index`` lists under ``value``.

        Raises KeyError for an unknown index.
        """
        return self._use_informer(kind).indexed(index, value)

    def count(self, kind: str, index: str, value: str) -> int:
        """Count the cached objects that the informer index ``index`` lists under ``value``."""
        return self._use_informer(kind).count(index, value)

    def values(self, kind: str) -> Sequence[Any]:
        """Return all records of a kind, in the order they were added."""
        return self._use_informer(kind).values()

    def changed_at_s(self, kind: str, namespace: str, name: str) -> float | None:
        """Return the Unix time of an object's last seen heartbeat or deletion; None if unknown."""
        return self._changed_s.get((kind, namespace, name))

    def was_deleted(self, uid: str) -> bool:
        """Check whether this UID is among the last ``DELETED_MAX`` deletions seen."""
        return uid in self._deleted

    def by_resource(self, resource: str, namespace: str, name: str) -> Any:
        """Return an object's cache record by group resource; used by ``Expectations``."""
        return self._by_resource[resource].get(namespace, name)

    def updated(self, kind: str) -> bool:
        """Check whether the controller must write this kind with updates instead of patches."""
        return bool(self._updated) and BUILTIN.find(kind).group_resource in self._updated

    def shown(self, kind: str, namespace: str, name: str) -> Object | None:
        """Return the full cached object, or None if it is not cached.

        This works only for kinds whose patches are sent as updates.
        """
        return self._by_resource[BUILTIN.find(kind).group_resource].stored(namespace, name)

    def shows(self, kind: str) -> bool:
        """Check whether the view has an informer for ``kind``."""
        return kind in self._informers

    def has_synced(self, kind: str) -> bool:
        """Check whether the view has an informer for ``kind`` whose initial list is complete."""
        return kind in self._informers and self._informers[kind].synced

    def watches(self, resource: str) -> bool:
        """Check whether the controller has an informer for a group resource.

        Only then can it wait for its own writes to that resource to appear in the cache.
        """
        return resource in self._by_resource

    def note_revision(self, revision: int) -> None:
        """Check an event's resource version for a sign that the store was restored from a backup.

        If it was, forget the UIDs of deleted objects, because a restore can bring them back.
        """
        if restored_between(self._revision, revision):
            self._revision = revision
            self._deleted.clear()

    def note_deleted(self, uid: str) -> None:
        """Record a deleted UID, keeping only the last ``DELETED_MAX``."""
        self._deleted[uid] = None
        if len(self._deleted) > DELETED_MAX:
            self._deleted.popitem(last=False)

    def note_changed(self, kind: str, namespace: str, name: str, now_s: float) -> None:
        """Record the time at which an object was seen to send a heartbeat or to be deleted."""
        self._changed_s[kind, namespace, name] = now_s
