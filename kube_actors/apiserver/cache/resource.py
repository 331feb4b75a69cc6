"""Watch cache for one resource: its objects in key order, recent changes and watchers."""

from collections import deque
from collections.abc import Hashable, Iterator
from typing import Protocol

from sortedcontainers import SortedDict

from kube_actors.api import errors
from kube_actors.apiserver.cache.change import Bookmark, Change, Form
from kube_actors.apiserver.cache.entry import Entry
from kube_actors.apiserver.cache.index import Index
from kube_actors.apiserver.cache.selection import EVERY, Bucket, Selection
from kube_actors.apiserver.cache.watcher import Watcher
from kube_actors.apiserver.cache.watcher_group import Listener, News, WatcherGroup
from kube_actors.apiserver.objects import namespace_prefix, object_key, prefix_end

_ENCODED_KEPT = 128
_RING_MIN = 100
"""This many changes are kept however old they are, as in kube-apiserver's watch cache."""
_INDEXES_MAX, _INDEXES_PER_QUERY = 8, 3
_FEW = 32
"""Up to this many objects are scanned instead of indexed."""
_BY_NODE = ""


class CacheEventHandler(Protocol):
    """An event handler that derives state from all objects of a resource.

    It is called while a change is applied, so it must be quick and must not wait or modify the
    cache.
    """

    def changed(self, change: Change) -> None:
        """Handle one change, after it was applied."""

    def reset(self) -> None:
        """Handle a relist, which has replaced all of the resource's cached objects."""


class ResourceCache:
    """The watch cache of one resource: its objects, its recent changes and its watchers.

    ``version`` grows with each change, so that callers can tell when to recompute derived state.
    The history keeps at most ``ring_max`` changes, and a watcher may lag by ``buffer_max`` changes.
    Each holds at most ``bytes_max`` bytes, apart from the last change.
    """

    def __init__(
        self, kind: errors.Named, *, ring_max: int, buffer_max: int, bytes_max: int
    ) -> None:
        self.kind = kind
        self.version = 0
        self.ring_start = 0
        self._entries: SortedDict = SortedDict()
        self._ring: deque[Change] = deque()
        self._ring_bytes = 0
        self._ring_max = ring_max
        self._buffer_max = buffer_max
        self._bytes_max = bytes_max
        self._groups: dict[Bucket, dict[Hashable, WatcherGroup]] = {}
        self._watcher_count = 0
        self._followers: list[CacheEventHandler] = []
        self._indexes: dict[str, Index] = {}
        self._by_node = kind.plural == "pods" and not kind.group

    def __len__(self) -> int:
        return len(self._entries)

    @property
    def watcher_count(self) -> int:
        """How many watches are open on this resource."""
        return self._watcher_count

    def get(self, namespace: str, name: str) -> Entry | None:
        """Find one object by name; ``namespace`` is "" for a cluster-scoped kind."""
        key = object_key(self.kind.group, self.kind.plural, namespace, name)
        found: Entry | None = self._entries.get(key)
        return found

    def entries(self, namespace: str = "", after: bytes = b"") -> Iterator[Entry]:
        """Return entries in key order; do not keep the iterator across an await."""
        start, end = None, None
        if namespace:
            start = namespace_prefix(self.kind.group, self.kind.plural, namespace)
            end = prefix_end(start)
        if after:
            start = after
        keys = self._entries.irange(start, end, inclusive=(not after, False))
        return map(self._entries.__getitem__, keys)

    def count(self, namespace: str) -> int:
        """Return the number of objects in a namespace; "" means all namespaces."""
        if not namespace:
            return len(self._entries)
        start = namespace_prefix(self.kind.group, self.kind.plural, namespace)
        return int(self._entries.bisect_left(prefix_end(start)) - self._entries.bisect_left(start))

    def within(self, selection: Selection) -> list[Entry]:
        """Return the objects that a list or watch with this filter may include, in key order.

        The result is narrowed by name, namespace and indexes only; the caller must still apply the
        selectors, for example with ``choose``.
        """
        by, namespace, value = selection.bucket()
        if by == "name" and (namespace or not getattr(self.kind, "namespaced", True)):
            entry = self.get(namespace, value)
            return [entry] if entry is not None else []
        requirements = [(each.key, each.values) for each in selection.labels.demands]
        if by == "node" and self._by_node:
            requirements.insert(0, (_BY_NODE, (value,)))
        best, count = None, self.count(selection.namespace)
        for label, values in requirements[:_INDEXES_PER_QUERY]:
            found = self._index(label).candidates(values, count) if count > _FEW else None
            if found is not None:
                best, count = found, len(found)
        return list(self.entries(selection.namespace)) if best is None else best

    def _index(self, label: str) -> Index:
        """Return or create the index for ``label``, evicting the least recently used one."""
        known = self._indexes.pop(label, None)
        self._indexes[label] = known or Index(
            self._entries,
            lambda entry: entry.node if label == _BY_NODE else entry.labels.get(label),
        )
        if len(self._indexes) > _INDEXES_MAX:
            del self._indexes[next(iter(self._indexes))]
        return self._indexes[label]

    def reset(self, revision: int, entries: SortedDict) -> None:
        """Replace all entries after a relist; every watch ends and its client must list again."""
        self._entries = entries
        self._indexes.clear()
        self._ring.clear()
        self._ring_bytes = 0
        self.ring_start = revision
        self.version += 1
        for follower in self._followers:
            follower.reset()
        self.end_watches()

    def end_watches(self) -> None:
        """End every watch after its buffered events, so that clients reconnect."""
        for group in self._all_groups():
            group.dismiss()

    def _all_groups(self) -> list[WatcherGroup]:
        return [each for bucket in self._groups.values() for each in bucket.values()]

    def follow(self, follower: CacheEventHandler) -> None:
        """Register ``follower`` to be called on every later change."""
        self._followers.append(follower)

    def put(self, entry: Entry, woken: dict[Listener, None]) -> None:
        """Store a created or updated object in the cache, and queue its event for the watchers.

        The watchers that got an event are added to ``woken``, for the caller to wake.
        """
        before = self._entries.get(entry.key)
        self._entries[entry.key] = entry
        self._record(Change(entry.revision, before, entry), woken)
        if before is not None:
            before.superseded_by(entry)

    def delete(self, key: bytes, revision: int, woken: dict[Listener, None]) -> None:
        """Apply a deletion; an unknown key is ignored."""
        before = self._entries.pop(key, None)
        if before is not None:
            self._record(Change(revision, before, None), woken)

    def _record(self, change: Change, woken: dict[Listener, None]) -> None:
        self.version += 1
        for follower in self._followers:
            follower.changed(change)
        for index in self._indexes.values():
            index.changed(change.before, change.after)
        ring = self._ring
        ring.append(change)
        self._ring_bytes += change.size
        while len(ring) > self._ring_max or (self._ring_bytes > self._bytes_max and len(ring) > 1):
            self._drop_oldest()
        if len(ring) > _ENCODED_KEPT:
            ring[-_ENCODED_KEPT - 1].forget()
        if self._watcher_count:
            for bucket in self._buckets(change):
                if groups := self._groups.get(bucket):
                    for group in list(groups.values()):
                        group.offer(change, woken)

    def trim(self, revision: int) -> None:
        """Drop the history up to ``revision``, except for the most recent changes."""
        while len(self._ring) > _RING_MIN and self._ring[0].revision <= revision:
            self._drop_oldest()

    def _drop_oldest(self) -> None:
        oldest = self._ring.popleft()
        self._ring_bytes -= oldest.size
        self.ring_start = oldest.revision

    def _buckets(self, change: Change) -> list[Bucket]:
        subject = change.subject
        buckets: list[Bucket] = [
            EVERY,
            ("namespace", subject.namespace, ""),
            ("name", subject.namespace, subject.name),
        ]
        if subject.namespace:
            buckets.append(("name", "", subject.name))
        if self._by_node:
            nodes = {
                entry.node: None for entry in (change.before, change.after) if entry is not None
            }
            buckets.extend(("node", "", node) for node in nodes)
        return buckets

    def since(self, revision: int) -> list[Change]:
        """Return the changes after ``revision``; raises ``StatusError`` 410 if it is too old."""
        if revision < self.ring_start:
            raise errors.too_old(revision, self.ring_start)
        changes: list[Change] = []
        for change in reversed(self._ring):
            if change.revision <= revision:
                break
            changes.append(change)
        changes.reverse()
        return changes

    def watch(
        self,
        selection: Selection,
        form: Form,
        *,
        since: int | None,
        bookmarks: bool = False,
        initial_end: Bookmark | None = None,
        then: "ResourceCache | None" = None,
    ) -> Watcher:
        """Open a watch that sends the current objects, or the changes after the revision ``since``.

        To send an earlier state first, pass the cache as it was at that revision as ``then``. The
        bookmark ``initial_end`` is sent after the initial objects. Raises ``StatusError`` 410 if
        the revision is too old.
        """
        changes = self.since(since) if since is not None else []
        late = None
        if form.prepare is not None and selection.read is not None:
            # Changes are offered to watchers at once, but fields are known only after webhook
            # conversion, so they are filtered later.
            late, selection = selection, selection.without_fields()
        group = WatcherGroup(
            selection, bookmarks=bookmarks, buffer_max=self._buffer_max, bytes_max=self._bytes_max
        )
        initial: list[News] = []
        for change in changes:
            # Later changes are prefiltered by bucket; these come from the whole history.
            kind = selection.kind_of(change) if selection.covers(change.subject) else None
            if kind is not None:
                initial.append((kind, change))
        if initial_end is not None:
            initial.insert(0, ("BOOKMARK", initial_end))
        first = self if since is None else then
        present = [] if first is None else first.within(selection)
        bucket = self._groups.setdefault(selection.bucket(), {})
        group = bucket.setdefault(_group_key(group), group)
        watcher = Watcher(group, form, self._left, late)
        self._watcher_count += 1
        watcher.begin(present, initial)
        return watcher

    def bookmark(self, bookmark: Bookmark) -> None:
        """Send a BOOKMARK event to every watcher that set ``allowWatchBookmarks``."""
        woken: dict[Listener, None] = {}
        for group in self._all_groups():
            group.offer_bookmark(bookmark, woken)
        for watcher in woken:
            watcher.wake()

    def _left(self, group: WatcherGroup) -> None:
        self._watcher_count -= 1
        if not group:
            key = group.selection.bucket()
            del self._groups[key][_group_key(group)]
            if not self._groups[key]:
                del self._groups[key]


def _group_key(group: WatcherGroup) -> Hashable:
    return group.selection, group.selection.read, group.bookmarks
