"""Notes the dependents of each object that a test creates, as they are when that object goes."""

import time
from base64 import b64encode
from collections.abc import Mapping
from typing import Final, NamedTuple

import orjson

from kube_actors.apiserver.cache import Entry, ResourceCache
from kube_actors.apiserver.faults import Intercepted
from kube_actors.operators.record.record import NOISE
from kube_actors.operators.suite.kinds import OWNED, Kind
from kube_actors.operators.suite.record import Dependents

_SECRET_VALUE: Final = b64encode(b"of an earlier owner").decode()


def stored(intercepted: Intercepted) -> Entry | None:
    """Return the object that a request names. A Namespace's request has itself as its namespace."""
    objects, subject = intercepted.objects, intercepted.subject
    return objects.get(subject.namespace, subject.name) or objects.get("", subject.name)


class _Owner(NamedTuple):
    objects: ResourceCache
    namespace: str
    name: str


class OwnerLog:
    """Records which dependents each owner of a run could leave behind.

    A finalizer lets an operator remove the dependents before their owner. So of such an owner only
    those count that have outlived it in this run. ``caches`` has the objects by resource.
    """

    def __init__(self, caches: Mapping[str, ResourceCache]) -> None:
        self._caches = caches
        self._alive: dict[_Owner, int] = {}
        """For each owner, the index of the call that has created it."""
        self._finalized: dict[int, tuple[_Owner, Entry]] = {}
        self._found: dict[int, Dependents] = {}

    def before(self, index: int, intercepted: Intercepted, kind: Kind) -> None:
        """Track an API request that creates or deletes an owner, before it is executed."""
        subject = intercepted.subject
        named = _Owner(intercepted.objects, subject.namespace, subject.name)
        if kind.verb in ("create", "patch") and subject.name and not stored(intercepted):
            if OWNED not in kind.fields and kind.resource not in NOISE:
                self._alive[named] = index
        elif kind.verb == "deletecollection" or kind[:2] == ("delete", "namespaces"):
            # A test's clean-up may take the dependents first.
            namespace = subject.name or subject.namespace
            for owner in [each for each in self._alive if each.namespace == namespace]:
                self._close(owner)
        elif kind.verb == "delete" and named in self._alive:
            self._close(named)

    def finish(self) -> dict[int, Dependents]:
        """Return the dependents by the index of the call that has created their owner."""
        for owner in list(self._alive):
            self._close(owner)
        for index, (owner, entry) in self._finalized.items():
            if not owner.objects.get(owner.namespace, owner.name):
                self._record(index, entry)
        return self._found

    def dependents_of(self, owner: Entry) -> list[Entry]:
        """Return the objects that name ``owner`` in their owner references, the oldest first."""
        uid = owner.decode()["metadata"]["uid"]
        entries = (
            entry
            for resource, cache in self._caches.items()
            if resource not in NOISE
            for entry in cache.entries(owner.namespace)
            if uid.encode() in bytes(entry.value)
        )
        decoded = ((entry, entry.decode()["metadata"]) for entry in entries)
        owned = [
            (metadata["creationTimestamp"], entry.key, entry)
            for entry, metadata in decoded
            if any(each["uid"] == uid for each in metadata.get("ownerReferences") or ())
        ]
        return [entry for *_, entry in sorted(owned)]

    def _close(self, owner: _Owner) -> None:
        index = self._alive.pop(owner)
        if not (entry := owner.objects.get(owner.namespace, owner.name)):
            return
        if entry.decode()["metadata"].get("finalizers"):
            self._finalized[index] = owner, entry
        else:
            self._record(index, entry)

    def _record(self, index: int, owner: Entry) -> None:
        if objects := tuple(map(_as_leftover, self.dependents_of(owner))):
            name = "/".join(filter(None, (owner.namespace, owner.name)))
            self._found[index] = Dependents(name, objects, time.time())


def _as_leftover(entry: Entry) -> tuple[str, str]:
    """Return an object's key and JSON, without what belongs to its store or must stay secret."""
    obj = orjson.loads(entry.value)
    for name in ("managedFields", "resourceVersion"):
        obj["metadata"].pop(name, None)
    if (entry.kind.group, entry.kind.plural) == ("", "secrets"):
        obj["data"] = dict.fromkeys(obj.get("data") or (), _SECRET_VALUE)
    return entry.key.decode(), orjson.dumps(obj).decode()
