"""The ``View`` implementation over a controller's informers.

It also remembers deleted UIDs and the last heartbeat time of objects in ``timed`` watches. Both are
lost when the actor stops.
"""

from collections import OrderedDict
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from kube_actors.api import BUILTIN, Object, restored_between
from kube_actors.client import Informer

DELETED_MAX = 4096


class InformerView:
    """A controller's informers as its ``View``."""

    def __init__(self, informers: dict[str, Informer[Any]], updated: Iterable[str] = ()) -> None:
        self._informers = informers
        self._updated = frozenset(BUILTIN.find(kind).group_resource for kind in updated)
        self._by_resource = {
            BUILTIN.find(kind).group_resource: informer for kind, informer in informers.items()
        }
        self.kinds = BUILTIN
        self._changed_s: dict[tuple[str, str, str], float] = {}
        self._deleted: OrderedDict[str, None] = OrderedDict()
        self._revision = 0
        self._unasked: dict[str, tuple[Callable[[], object], bool]] = {}
        self._begun: list[Informer[Any]] = []

    def defer(self, kind: str, begin: Callable[[], object], *, piecemeal: bool) -> None:
        """Have ``begin`` start the kind's informer when it is first looked into."""
        self._unasked[kind] = begin, piecemeal

    def incomplete(self) -> Informer[Any] | None:
        """Give an informer that was looked into, and must hear of everything first."""
        return next((each for each in self._begun if not each.synced), None)

    def _asked(self, kind: str) -> Informer[Any]:
        informer = self._informers[kind]
        if kind in self._unasked:
            begin, piecemeal = self._unasked.pop(kind)
            begin()
            if not piecemeal:
                self._begun.append(informer)
        return informer

    def add(self, resource: str, informer: Informer[Any]) -> None:
        """Let the controller see a custom kind."""
        self._informers[resource] = self._by_resource[resource] = informer

    def drop(self, resource: str, informer: Informer[Any]) -> None:
        """Let it see the kind no more, unless through another informer."""
        if self._informers.get(resource) is informer:
            del self._informers[resource], self._by_resource[resource]

    def get(self, kind: str, namespace: str, name: str) -> Any:
        """Read the kind's informer; KeyError for a kind that the controller does not watch."""
        return self._asked(kind).get(namespace, name)

    def indexed(self, kind: str, index: str, value: str) -> Sequence[Any]:
        """Read an index of the kind's informer; KeyError if the watch declares no such index."""
        return self._asked(kind).indexed(index, value)

    def count(self, kind: str, index: str, value: str) -> int:
        """Ask an index of the kind's informer how many it has."""
        return self._asked(kind).count(index, value)

    def values(self, kind: str) -> Sequence[Any]:
        """Return all projections, in the order in which their objects came."""
        return self._asked(kind).values()

    def changed_at_s(self, kind: str, namespace: str, name: str) -> float | None:
        """Return the unix seconds that ``note_changed`` was told, or None."""
        return self._changed_s.get((kind, namespace, name))

    def was_deleted(self, uid: str) -> bool:
        """Check whether ``note_deleted`` was told of this uid, of the last ``DELETED_MAX``."""
        return uid in self._deleted

    def by_resource(self, resource: str, namespace: str, name: str) -> Any:
        """Return the projection of an object named by its group resource: fences ask so."""
        return self._by_resource[resource].get(namespace, name)

    def updated(self, kind: str) -> bool:
        """Check whether patches of a kind go out as updates (``Watch.updated``)."""
        return bool(self._updated) and BUILTIN.find(kind).group_resource in self._updated

    def shown(self, kind: str, namespace: str, name: str) -> Object | None:
        """Give an object of an ``updated`` kind whole; None if it is gone."""
        return self._by_resource[BUILTIN.find(kind).group_resource].stored(namespace, name)

    def shows(self, kind: str) -> bool:
        """Check whether there is an informer of this name."""
        return kind in self._informers

    def watches(self, resource: str) -> bool:
        """Check whether a group resource is watched: only then can its writes be waited for."""
        return resource in self._by_resource

    def note_revision(self, revision: int) -> None:
        """Forget the deleted UIDs after a restore of the store, which can bring them back."""
        if restored_between(self._revision, revision):
            self._revision = revision
            self._deleted.clear()

    def note_deleted(self, uid: str) -> None:
        """Remember that an object went; of more than ``DELETED_MAX`` the oldest is forgotten."""
        self._deleted[uid] = None
        if len(self._deleted) > DELETED_MAX:
            self._deleted.popitem(last=False)

    def note_changed(self, kind: str, namespace: str, name: str, now_s: float) -> None:
        """Remember when an object of a ``timed`` watch gave its last sign, or went."""
        self._changed_s[kind, namespace, name] = now_s
