"""Operations on one key's version history (oldest first): search by revision, and hashing. Pure.

A hot key has as many versions as there are revisions, so lookups never scan them.
"""

from bisect import bisect_right
from collections.abc import Sequence
from operator import attrgetter
from zlib import crc32

from kube_actors.actor import Blob
from kube_actors.store.messages import KeyValue

HASHED_BYTES = 2048
"""Bytes of a value that are hashed in about the time that its other fields take."""

SHARED_BYTES_MAX = 8192
"""Larger values are not interned: it would save little and keep them alive after compaction."""

_MOD_REVISION = attrgetter("mod_revision")
_OTHER_FIELDS = attrgetter("key", "value", "create_revision", "version", "lease")
_RECENT_SLOTS, _STRIDE = 1024, 129
_recent = [KeyValue(b"", Blob(b""), 0, 0, 0)] * _RECENT_SLOTS
"""Ring buffer indexed by revision and change index; a dict's keys would outweigh the versions."""


def shared(
    change_index: int,
    key: bytes,
    value: Blob,
    created: int,
    revision: int,
    version: int,
    lease: int,
) -> KeyValue:
    """Return a ``KeyValue`` with these fields, reusing an equal recent one to save memory.

    Members in one process apply the same write at about the same time, and so share the object.
    ``change_index`` is the index of the change within its revision.
    """
    slot = (revision + change_index * _STRIDE) % _RECENT_SLOTS
    kv = _recent[slot]
    if kv.mod_revision == revision and _OTHER_FIELDS(kv) == (key, value, created, version, lease):
        return kv
    kv = KeyValue(key, value, created, revision, version, lease)
    if len(value) <= SHARED_BYTES_MAX:
        _recent[slot] = kv
    return kv


def count_up_to(versions: Sequence[KeyValue], revision: int) -> int:
    """Count the versions made at or before ``revision``, by binary search."""
    if versions[-1].mod_revision <= revision:
        return len(versions)
    return bisect_right(versions, revision, key=_MOD_REVISION)


def count_obsolete(versions: Sequence[KeyValue], revision: int) -> int:
    """Count how many of a key's oldest versions a compaction at ``revision`` can discard."""
    count = count_up_to(versions, revision)
    return count - 1 if count and versions[count - 1].version else count


def hash_versions(
    versions: Sequence[KeyValue], first: int, revision: int, work: int, digest: int
) -> tuple[int, int, int]:
    """Add one key's versions, from index ``first`` up to a revision, to a running hash.

    ``work`` limits how much is hashed: a version costs one unit, plus one per ``HASHED_BYTES`` of
    its value. Returns the hash, the index to resume at and the units left.
    """
    last = count_up_to(versions, revision)
    while first < last and work > 0:
        kv = versions[first]
        digest = crc32(kv.key, digest)
        numbers = (kv.create_revision, kv.mod_revision, kv.version, kv.lease)
        digest = crc32(b"%d %d %d %d" % numbers, digest)
        digest = crc32(kv.value, digest)
        work -= 1 + len(kv.value) // HASHED_BYTES
        first += 1
    return digest, min(first, last), work
