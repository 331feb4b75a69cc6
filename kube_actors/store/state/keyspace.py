"""The MVCC keyspace: every version of every key since the last compaction.

A mutating transaction creates one revision, shared by all its changes. A key's history and the
change log for watches refer to the same immutable ``KeyValue`` objects; keys and values are never
copied. Nothing here can fail halfway: callers validate first (``txn.py``), then write, then
``commit``. Compaction takes effect at once for readers, but memory is freed incrementally
(``trim``), so a large compaction never stalls the event loop.
"""

import sys
from collections.abc import Iterator
from itertools import islice
from zlib import crc32

from kube_actors.actor import Blob
from kube_actors.store.messages import Compacted, Event, EventType, FutureRevision, KeyValue
from kube_actors.store.state.change_log import ChangeLog
from kube_actors.store.state.frozen import FrozenKeyspace
from kube_actors.store.state.incremental import ITEMS_PER_STEP, Steps, WorkBudget, run
from kube_actors.store.state.intervals import Names, is_within
from kube_actors.store.state.versions import count_obsolete, count_up_to, hash_versions, shared

FIRST_REVISION = 1
"""The revision of an empty store; the first write makes the next one, as in etcd."""

EMPTY = Blob(b"")
HashPosition = tuple[bytes, int]
"""A position in the keyspace: a key and the index of one of its versions, oldest first."""
TRIM_CHANGES = 256
"""Number of compacted changes freed in one step."""
FROZEN_PER_STEP = 10 * ITEMS_PER_STEP
"""Number of references collected in one step of a snapshot; each costs very little."""
_PUT = EventType.PUT
_DELETE = EventType.DELETE


class Keyspace:
    """The MVCC key-value data: every version of every key since the last compaction.

    A ``KeyValue`` whose version is 0 is a tombstone.
    """

    def __init__(self) -> None:
        self.revision = FIRST_REVISION
        self.compact_revision = 0
        self.size_bytes = 0
        self.live_bytes = 0
        """Size of the newest versions; ``size_bytes`` also includes history."""
        self._history: dict[bytes, list[KeyValue]] = {}
        self._index = Names()
        self._changes = ChangeLog(FIRST_REVISION + 1)
        self._pending: list[KeyValue] = []
        self.work_budget = WorkBudget()
        self._freed_in_oldest = self._freed_in_compacted = self._fully_freed_revision = 0
        """Changes freed in the oldest and the compact revision; the last fully freed compaction."""

    # -- reading

    def newest(self, key: bytes) -> KeyValue | None:
        """Return a key's latest value, including the current transaction's writes; None if
        absent.
        """
        history = self._history.get(key)
        return history[-1] if history is not None and history[-1].version else None

    def at(self, key: bytes, revision: int) -> KeyValue | None:
        """Return the key as it was at ``revision``, or None if it was absent."""
        history = self._history.get(key)
        if history is None:
            return None
        position = count_up_to(history, revision)
        kv = history[position - 1] if position else None
        return kv if kv is not None and kv.version else None

    def check_revision(self, revision: int) -> None:
        """Raise Compacted or FutureRevision if ``revision`` cannot be read (0 always can)."""
        if revision > self.revision:
            raise FutureRevision(self.revision)
        if 0 < revision < self.compact_revision:
            raise Compacted(self.compact_revision)

    def read_chunk(
        self, key: bytes, range_end: bytes, revision: int = 0, limit: int = ITEMS_PER_STEP
    ) -> tuple[list[KeyValue], bytes]:
        """Read a chunk of a range in key order, at ``revision`` (0: including uncommitted writes).

        Examines at most ``limit`` keys. Also returns the next key, which is empty at the end. Keys
        may change between chunks; ``revision`` determines which changes are visible.
        """
        if not range_end:
            self.work_budget.done += 1
            kv = self.at(key, revision) if revision else self.newest(key)
            return ([] if kv is None else [kv]), b""
        keys = self._index.between(key, range_end, dead=revision > 0)
        examined_keys = list(islice(keys, limit))
        self.work_budget.done += len(examined_keys)
        if revision:
            versions = [self.at(stored_key, revision) for stored_key in examined_keys]
            kvs = [kv for kv in versions if kv is not None]
        else:
            history = self._history
            kvs = [history[stored_key][-1] for stored_key in examined_keys]
        next_key = next(keys, b"") if len(examined_keys) == limit else b""
        return kvs, next_key

    def read_chunks(self, key: bytes, range_end: bytes) -> Iterator[list[KeyValue]]:
        """Yield all keys of a range, including uncommitted writes, in small chunks.

        The caller can let other tasks run between two chunks.
        """
        while key:
            kvs, key = self.read_chunk(key, range_end, limit=ITEMS_PER_STEP // 4)
            yield kvs

    def count(self, key: bytes, range_end: bytes) -> int:
        """Count the keys of a range as the transaction sees it, without visiting them."""
        if not range_end:
            return int(self.newest(key) is not None)
        return self._index.count(key, range_end)

    def changed_after(self, revision: int, limit: int) -> list[KeyValue] | None:
        """Return the key versions written after a revision, which must not be compacted.

        Returns None if there are more than ``limit``, or if a transaction has uncommitted changes.
        """
        return None if self._pending else self._changes.after(revision, limit)

    def changes(
        self,
        revision: int,
        key: bytes = b"",
        range_end: bytes = b"\0",
        previous: bool = True,
        part: slice | None = None,
    ) -> tuple[Event, ...]:
        """Return the events in a range at one committed revision (empty if it was trimmed).

        ``previous`` includes each event's previous key-value. ``part`` selects a slice of the
        revision's changes.
        """
        changed = self._changes.at(revision)
        if part is not None:
            changed = changed[part]
        if key or range_end != b"\0":
            changed = tuple([kv for kv in changed if is_within(kv.key, key, range_end)])
        return tuple([self._event(kv, previous) for kv in changed])

    def changes_at(self, revision: int) -> int:
        """Count the changes of one committed revision."""
        return self._changes.size(revision)

    @property
    def first_change(self) -> int:
        """The oldest revision whose changes are remembered."""
        return self._changes.first

    def _event(self, kv: KeyValue, with_previous: bool) -> Event:
        """Build the event for a version. ``prev_kv`` is omitted if it was compacted.

        A deletion is stored as a tombstone, whose ``version`` is 0.
        """
        previous: KeyValue | None = None
        history = self._history.get(kv.key) if with_previous else None
        if history is not None:
            own_position = count_up_to(history, kv.mod_revision) - 1
            if own_position > 0:
                older = history[own_position - 1]
                previous = older if older.version else None
        return Event(_PUT if kv.version else _DELETE, kv, previous)

    # -- writing, between two commits

    def put(self, key: bytes, value: Blob, lease: int) -> KeyValue | None:
        """Write a key in the current transaction, and return its previous version, if any."""
        self.work_budget.done += 1
        revision = self.revision + 1
        change_index = len(self._pending)
        history = self._history.get(key)
        previous: KeyValue | None = None
        size = len(key) + len(value)
        self.size_bytes += size
        self.live_bytes += size
        if history is None:
            kv = shared(change_index, key, value, revision, revision, 1, lease)
            self._history[kv.key] = [kv]
            self._index.live.add(kv.key)
        else:
            last = history[-1]
            key = last.key
            assert last.mod_revision != revision, "a key changes once in a revision"
            if last.version:
                previous = last
                created = last.create_revision
                self.live_bytes -= len(key) + len(last.value)
                kv = shared(change_index, key, value, created, revision, last.version + 1, lease)
            else:
                kv = shared(change_index, key, value, revision, revision, 1, lease)
                self._index.revive(key)
            history.append(kv)
        self._pending.append(kv)
        return previous

    def delete(self, key: bytes) -> KeyValue | None:
        """Delete a key in the current transaction, and return its previous version, if any."""
        previous = self.newest(key)
        if previous is None:
            return None
        self.work_budget.done += 1
        tombstone = KeyValue(previous.key, EMPTY, 0, self.revision + 1, 0)
        self._history[key].append(tombstone)
        self._index.mark_deleted(key)
        self.size_bytes += len(key)
        self.live_bytes -= len(key) + len(previous.value)
        self._pending.append(tombstone)
        return previous

    @property
    def dirty(self) -> bool:
        """True if the current transaction has uncommitted changes."""
        return bool(self._pending)

    def commit(self) -> int:
        """End the transaction: its changes become one revision, if it made any."""
        if self._pending:
            self.revision += 1
            self._changes.add(self._pending)
            self._pending.clear()
        return self.revision

    # -- compaction

    def compact(self, revision: int) -> None:
        """Make everything older than ``revision`` unreadable.

        Raises Compacted if that was done already, FutureRevision if it has not happened yet.
        """
        if revision <= self.compact_revision:
            raise Compacted(self.compact_revision)
        if revision > self.revision:
            raise FutureRevision(self.revision)
        self.compact_revision = revision
        self._freed_in_compacted = 0

    @property
    def untrimmed(self) -> int:
        """The number of compacted revisions whose memory has not been freed yet."""
        if self._fully_freed_revision == self.compact_revision:
            return 0
        older = max(0, min(self.compact_revision, self.revision + 1) - self._changes.first)
        if older > 0 or self._freed_in_compacted < self.changes_at(self.compact_revision):
            return older + 1  # The compact revision itself counts too.
        self._fully_freed_revision = self.compact_revision
        return 0

    def trim(self, changes: int | None = None) -> int:
        """Free the memory of compacted history, and return how many changes were freed.

        ``changes`` is the most to free; None frees all. Changes *at* the compact revision stay,
        because a watch may start there; the versions they replaced are freed. A key that changed
        many times is processed once.
        """
        limit = remaining = sys.maxsize if changes is None else changes
        last_change_by_key: dict[bytes, int] = {}
        first_revision = self._changes.first
        freed_revisions = 0
        while remaining > 0 and freed_revisions < min(
            self.compact_revision - first_revision, len(self._changes)
        ):
            changed = self._changes.at(first_revision + freed_revisions)
            batch = changed[self._freed_in_oldest : self._freed_in_oldest + remaining]
            for kv in batch:
                last_change_by_key[kv.key] = kv.mod_revision
            self._freed_in_oldest += len(batch)
            remaining -= len(batch)
            if self._freed_in_oldest == len(changed):
                self._freed_in_oldest = 0
                freed_revisions += 1
        if freed_revisions:
            self._changes.forget(freed_revisions)
        if remaining > 0 and self._changes.first >= self.compact_revision:
            batch = self._changes.at(self.compact_revision)[
                self._freed_in_compacted : self._freed_in_compacted + remaining
            ]
            for kv in batch:
                last_change_by_key[kv.key] = kv.mod_revision
            self._freed_in_compacted += len(batch)
            remaining -= len(batch)
        for key, revision in last_change_by_key.items():
            self._drop_old_versions(key, revision)
        self.work_budget.done += limit - remaining
        return limit - remaining

    def trimming(self) -> Steps[None]:
        """Free the memory of all compacted history, as a generator that lets other tasks run.

        Further compactions may happen while it is suspended.
        """
        while self.untrimmed:
            self.trim(TRIM_CHANGES)
            yield
            self.work_budget.begin()

    def _drop_old_versions(self, key: bytes, revision: int) -> None:
        """Drop the versions of a key that no reader at or after ``revision`` can see."""
        history = self._history.get(key)
        if history is None:
            return
        count = count_obsolete(history, revision)
        for kv in history[:count]:
            self.size_bytes -= len(kv.key) + len(kv.value)
        if count == len(history):
            del self._history[key]
            self._index.dead.remove(key)
        else:
            del history[:count]

    # -- snapshots and hashes

    def freezing(self) -> Steps[FrozenKeyspace]:
        """Take an immutable snapshot of the keyspace, as a generator that lets other tasks run.

        It frees compacted history first, and copies only references. Nothing may be written or
        compacted until it has finished.
        """
        yield from self.trimming()
        first = self._changes.first
        base: list[KeyValue] = []
        oldest = (history[0] for history in self._history.values())
        while batch := list(islice(oldest, FROZEN_PER_STEP)):
            base += [kv for kv in batch if kv.mod_revision < first]
            yield
        changes: list[tuple[KeyValue, ...]] = []
        for part in self._changes.parts(FROZEN_PER_STEP):
            changes += part
            yield
        return FrozenKeyspace(
            self.revision, self.compact_revision, first, tuple(base), tuple(changes)
        )

    @classmethod
    def restore(cls, frozen: FrozenKeyspace) -> "Keyspace":
        """Rebuild a keyspace, including its change log, from a snapshot."""
        return run(cls.restoring(frozen))

    @classmethod
    def restoring(cls, frozen: FrozenKeyspace) -> "Steps[Keyspace]":
        """Rebuild a keyspace from a snapshot, as a generator that lets other tasks run."""
        self = cls()
        self.revision = frozen.revision
        self.compact_revision = frozen.compact_revision
        self._changes.first = frozen.first_change
        history = self._history
        for position, kv in enumerate(frozen.base):
            if position % ITEMS_PER_STEP == 0:
                yield
            history[kv.key] = [kv]
        version_count = 0
        for kvs in frozen.changes:
            for kv in kvs:
                self._replay(kv)
                version_count += 1
                if version_count % ITEMS_PER_STEP == 0:
                    yield
            self._changes.add(kvs)
        self._freed_in_compacted = self.changes_at(self.compact_revision)
        for position, (key, versions) in enumerate(history.items()):
            if position % ITEMS_PER_STEP == 0:
                yield
            if versions[-1].version:
                self._index.live.add(key)
                self.live_bytes += len(key) + len(versions[-1].value)
            else:
                self._index.dead.add(key)
            for kv in versions:
                self.size_bytes += len(key) + len(kv.value)
                version_count += 1
                if version_count % ITEMS_PER_STEP == 0:
                    yield
        return self

    def _replay(self, kv: KeyValue) -> None:
        """Add a version from a snapshot's change log to its key's history, honouring compaction."""
        versions = self._history.get(kv.key)
        if kv.mod_revision <= self.compact_revision and not kv.version:
            self._history.pop(kv.key, None)
        elif kv.mod_revision <= self.compact_revision or versions is None:
            self._history[kv.key] = [kv]
        else:
            versions.append(kv)

    def discarding(self) -> Steps[None]:
        """Free this keyspace incrementally once it has been replaced.

        It is first marked as fully compacted, so that a hash computation that is still reading it
        notices that the data is gone.
        """
        self.compact_revision = self.revision + 1
        yield from self.trimming()
        while self._history:
            for _ in range(min(len(self._history), ITEMS_PER_STEP)):
                self._history.popitem()
            yield

    def hash(self, revision: int = 0) -> int:
        """Hash every readable key version up to a revision (0: the newest).

        Members with the same data get the same hash. Raises Compacted or FutureRevision.
        """
        self.check_revision(revision)
        self.trim()
        return self.hash_slice(b"", revision or self.revision, sys.maxsize)[0]

    def hash_slice(
        self, after: "bytes | HashPosition", revision: int, work: int, digest: int = 0
    ) -> "tuple[int, HashPosition | None]":
        """Compute one part of the keyspace's hash, so that hashing can be spread over many calls.

        Hashes about ``work`` key versions. ``after`` and ``digest`` are the position and the hash
        from the previous call; an empty position starts at the beginning. Returns the new hash and
        position, which is None at the end.

        No compaction may happen between calls. Writes may, because versions newer than ``revision``
        are ignored.
        """
        if not after:
            digest = crc32(b"%d" % self.compact_revision)
        start_key, position = after if isinstance(after, tuple) else (b"", 0)
        for key in self._index.between(start_key, b"\0", dead=True):
            if work <= 0:
                return digest, (key, 0)
            version_index = position if key == start_key else 0
            history = self._history[key]
            digest, version_index, work_left = hash_versions(
                history, version_index, revision, work, digest
            )
            self.work_budget.done += work - work_left
            work = work_left
            if version_index < count_up_to(history, revision):
                return digest, (key, version_index)
        return digest, None
