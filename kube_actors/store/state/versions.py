"""One key's versions, oldest first: where a revision falls among them, and their hash. Pure.

A hot key has as many versions as there are revisions, so nothing here goes through them to find
one.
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
"""Beside a larger value its version weighs nothing, and it would be kept beyond its compaction."""

_MOD_REVISION = attrgetter("mod_revision")
_REST = attrgetter("key", "value", "create_revision", "version", "lease")
_RECENT, _STRIDE = 1024, 129
_recent = [KeyValue(b"", Blob(b""), 0, 0, 0)] * _RECENT
"""A ring, by revision and place in it: a cache's keys would weigh more than the versions."""


def shared(
    place: int, key: bytes, value: Blob, created: int, revision: int, count: int, lease: int
) -> KeyValue:
    """Return a version, the same to all members of a process that apply it at about one
    time. It is change number ``place`` of its revision.
    """
    at = (revision + place * _STRIDE) % _RECENT
    kv = _recent[at]
    if kv.mod_revision == revision and _REST(kv) == (key, value, created, count, lease):
        return kv
    kv = KeyValue(key, value, created, revision, count, lease)
    if len(value) <= SHARED_BYTES_MAX:
        _recent[at] = kv
    return kv


def upto(versions: Sequence[KeyValue], revision: int) -> int:
    """Count the versions made at or before ``revision``, looking at few of them."""
    if versions[-1].mod_revision <= revision:
        return len(versions)
    return bisect_right(versions, revision, key=_MOD_REVISION)


def superfluous(versions: Sequence[KeyValue], revision: int) -> int:
    """Count the versions that no reader at or after ``revision`` can see."""
    count = upto(versions, revision)
    return count - 1 if count and versions[count - 1].version else count


def hash_versions(
    versions: Sequence[KeyValue], first: int, revision: int, work: int, digest: int
) -> tuple[int, int, int]:
    """Hash those from ``first`` on, up to ``revision``, for as long as ``work`` is left.

    Returns the digest, where to go on, and what is left of the work. A version costs one and one
    more per ``HASHED_BYTES``.
    """
    last = upto(versions, revision)
    while first < last and work > 0:
        kv = versions[first]
        digest = crc32(kv.key, digest)
        numbers = (kv.create_revision, kv.mod_revision, kv.version, kv.lease)
        digest = crc32(b"%d %d %d %d" % numbers, digest)
        digest = crc32(kv.value, digest)
        work -= 1 + len(kv.value) // HASHED_BYTES
        first += 1
    return digest, last if first >= last else first, work
