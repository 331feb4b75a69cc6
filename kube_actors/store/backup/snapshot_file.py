"""The backup file format: a snapshot saved from a running member and restored as a new group.

The file consists of checksummed WAL frames and ends with a SHA-256 of all that precedes, so any
corruption is detected and reported with its offset. A restore keeps keys with their revisions,
leases, users and roles. The new group has its own members and ID; request deduplication state is
dropped.
"""

import hashlib
import re
import struct
from collections.abc import Iterator
from itertools import chain

import attrs
from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.raft import ConfigState, HardState, SnapshotMetadata
from kube_actors.store.auth import without_token_key
from kube_actors.store.backup.padding import without_padding
from kube_actors.store.disk import (
    BadFrame,
    CorruptLog,
    MemoryDisk,
    StateSnapshot,
    TornTail,
    pack_frame,
    read_frames,
    unreadable,
)
from kube_actors.store.messages import KeyValue
from kube_actors.store.state import (
    BadSnapshot,
    FrozenKeyspace,
    FrozenRoster,
    FrozenState,
    Keyspace,
    decode_state,
    descends,
    encode_state,
    have_diverged,
    share_a_run,
)

FILE_ID = 0x6B61_5361_7665_6401
"""Used in place of the log ID in frames, so that backups and WAL files cannot be confused."""

_HEADER = struct.Struct("<16sQQ")
_MAGIC = b"kube-actors save"
_MAGIC_BEHIND = b"kube-actors behd"
"""Replaces ``_MAGIC`` if no majority has confirmed that the state is current."""
SAVED_PATTERN = rb".{0,64}?(" + _MAGIC + b"|" + _MAGIC_BEHIND + b")"
"""Matches the start of a saved snapshot."""
_EPOCH_S = 1_700_000_000
_REVISION_MAX = (1 << 63) - (1 << 32)
"""Revisions are 64-bit integers, and a restored store needs room for more."""
_END = b"end of saved snapshot "
_BOLT_MAGIC, _BOLT_MAGIC_OFFSET = 0xED0CDAED.to_bytes(4, "little"), 16
"""Magic number and its offset in a bbolt database, and thus in a real etcd's snapshot."""


@frozen
class SavedSnapshot:
    """The decoded contents of a saved snapshot file.

    If it ``may_be_behind``, it has the writes up to ``revision``. Otherwise it also has every write
    that was acknowledged before it was requested.
    """

    index: int
    term: int
    revision: int
    compact_revision: int
    leases: int
    size_bytes: int
    sha256: str
    state: FrozenState = attrs.field(repr=False)
    may_be_behind: bool = False

    @property
    def keys(self) -> int:
        """The number of keys in the saved snapshot. It is recomputed on every access."""
        return Keyspace.restore(self.state.keyspace).count(b"\0", b"\0")

    def values(self, key: bytes, range_end: bytes) -> Iterator[bytes]:
        """Yield the newest value of each key in a range."""
        for chunk in Keyspace.restore(self.state.keyspace).read_chunks(key, range_end):
            yield from (bytes(kv.value) for kv in chunk)

    def includes(self, other: "SavedSnapshot") -> bool:
        """Check that this snapshot continues the history in ``other``; False if that is unknown.

        It must have the members' runs that wrote ``other``. Clusters with one seed have the same
        run IDs, so the keys must agree too, as far as compaction lets them be compared.
        """
        if not self._is_same_group(other) or not descends(self.state.lineage, other.state.lineage):
            return False
        if self.revision < other.revision or (self.term, self.index) < (other.term, other.index):
            return False
        theirs = {kv.key: kv for kv in _newest(other.state.keyspace)}
        keyspace = self.state.keyspace
        if max(keyspace.compact_revision, keyspace.first_change - 1) <= other.revision:
            changes = keyspace.changes[: other.revision + 1 - keyspace.first_change]
            rewound = evolve(keyspace, revision=other.revision, changes=changes)
            return {kv.key: kv for kv in _newest(rewound)} == theirs
        unchanged = [kv for kv in _newest(keyspace) if kv.mod_revision <= other.revision]
        return all(theirs.get(kv.key) == kv for kv in unchanged)

    def outranks(self, other: "SavedSnapshot") -> bool:
        """Check whether ``other`` is an unconfirmed state of this store from an earlier term.

        It may then have a higher revision, by writes that a deposed leader never committed.
        """
        return (
            other.may_be_behind
            and self.term > other.term
            and self._is_same_group(other)
            and share_a_run(self.state.lineage, other.state.lineage)
            and not have_diverged(self.state.lineage, other.state.lineage)
        )

    def _is_same_group(self, other: "SavedSnapshot") -> bool:
        """Check that the group IDs agree, and that no member is known by two different disks."""
        ours, theirs = self.state.roster, other.state.roster
        disks = {member: disk for member, disk in ours.started if disk}
        return ours.group == theirs.group and all(
            disks.get(member, disk) == disk for member, disk in theirs.started if disk
        )


def _newest(frozen: FrozenKeyspace) -> Iterator[KeyValue]:
    return chain.from_iterable(Keyspace.restore(frozen).read_chunks(b"\0", b"\0"))


def may_be_behind(head: bytes) -> bool:
    """Read ``SavedSnapshot.may_be_behind`` from the start of a file, without decoding it."""
    match = re.match(SAVED_PATTERN, head, re.DOTALL)
    return match is not None and match[1] == _MAGIC_BEHIND


def encode_saved(snapshot: StateSnapshot, *, may_be_behind: bool = False) -> Iterator[bytes]:
    """Encode a snapshot as a backup file, and yield the file in blocks of about a megabyte."""
    metadata = snapshot.metadata
    digest = hashlib.sha256()
    sequence = 0
    header = _HEADER.pack(_MAGIC_BEHIND if may_be_behind else _MAGIC, metadata.index, metadata.term)
    state = evolve(snapshot.state, access=without_token_key(snapshot.state.access))
    for part in chain((header,), encode_state(state)):
        sequence += 1
        block = b"".join(pack_frame(FILE_ID, sequence, [part]))
        digest.update(block)
        yield block
    yield b"".join(pack_frame(FILE_ID, sequence + 1, [_END, digest.digest()]))


def decode_saved(data: bytes, name: str = "snapshot") -> SavedSnapshot:
    """Decode and verify a snapshot file saved by our tools or by etcdctl.

    Args:
        data: The file's contents.
        name: The file name to use in errors.

    Raises:
        CorruptLog: The file is invalid; the error has ``name`` and the offset.
    """
    if data[_BOLT_MAGIC_OFFSET : _BOLT_MAGIC_OFFSET + 4] == _BOLT_MAGIC:
        raise CorruptLog(
            name,
            _BOLT_MAGIC_OFFSET,
            "this is an etcd database, which only etcdutl can restore; to import its keys, start "
            "an etcd from it and run `etcdctl make-mirror`",
        )
    data = without_padding(data)
    parts: list[bytes] = []
    offset = last_frame_offset = 0
    try:
        for frame in read_frames(data, sequence=1, log_id=FILE_ID, last=False):
            assert not isinstance(frame, TornTail)
            parts.append(frame.payload)
            last_frame_offset = offset
            offset = frame.end
        if len(parts) < 3 or not parts[-1].startswith(_END):
            raise BadFrame(offset, "the file is truncated")
        if offset != len(data):
            raise BadFrame(offset, "unexpected data after the end of the snapshot")
        digest = hashlib.sha256(memoryview(data)[:last_frame_offset]).digest()
        if parts[-1] != _END + digest:
            raise BadFrame(last_frame_offset, "the checksum of the whole file does not match")
        magic, index, term = _HEADER.unpack(parts[0])
        if magic not in (_MAGIC, _MAGIC_BEHIND):
            raise BadFrame(0, "this is not a saved snapshot")
        state = decode_state(b"".join(parts[1:-1]))
    except (BadFrame, BadSnapshot, struct.error) as error:
        raise unreadable(name, 0, error) from error
    keyspace = state.keyspace
    return SavedSnapshot(
        index,
        term,
        keyspace.revision,
        keyspace.compact_revision,
        len(state.leases),
        len(data),
        digest.hex(),
        state,
        magic == _MAGIC_BEHIND,
    )


def restored(
    saved: SavedSnapshot | FrozenState,
    members: int = 3,
    *,
    token: str = "",
    bump_revision: int = 0,
    mark_compacted: bool = False,
) -> StateSnapshot:
    """Build the initial state of a new group of ``members`` from a saved one.

    ``token`` makes the group's ID differ from other restores. ``bump_revision`` raises the revision
    by that much and ``mark_compacted`` discards all history, so that clients that remember the old
    group's revisions must list again (etcdutl's options of the same names). Raises ValueError.
    """
    if members < 1 or members % 2 == 0:
        raise ValueError(f"members must be odd, not {members}")
    if bump_revision < 0:
        raise ValueError(f"bump_revision must not be negative, not {bump_revision}")
    state = saved.state if isinstance(saved, SavedSnapshot) else saved
    identity = saved.sha256 if isinstance(saved, SavedSnapshot) else ""
    digest = hashlib.sha256(f"{identity}/{token}/{members}/{bump_revision}".encode()).digest()
    keyspace = state.keyspace
    if keyspace.revision + bump_revision > _REVISION_MAX:
        raise ValueError(f"bump_revision must leave the revision at or below {_REVISION_MAX}")
    if bump_revision or mark_compacted:
        keyspace = _bump_revision(keyspace, bump_revision)
    config = ConfigState(tuple(range(1, members + 1)))
    roster = FrozenRoster(int.from_bytes(digest[:7]) + 1, members)
    initial_state = FrozenState(
        keyspace, state.leases, (), roster, access=without_token_key(state.access)
    )
    return StateSnapshot(SnapshotMetadata(1, 1, config), initial_state)


def bump_to_clock(saved: SavedSnapshot, now_s: float) -> int:
    """Return the ``bump_revision`` with which a restore reuses no revision that a client has seen.

    A snapshot knows neither the writes nor the restores that came after it. So the restored
    revision is the time in microseconds, which grows faster than any store's revision. It stays
    below 2**53 for 285 years, so that JavaScript and jq read it exactly.
    """
    return max(int((now_s - _EPOCH_S) * 1e6) - saved.revision, 1)


def _bump_revision(frozen: FrozenKeyspace, increment: int) -> FrozenKeyspace:
    """Keep only the newest versions, raise the revision by ``increment`` and compact at it."""
    newest = tuple(_newest(frozen))
    revision = frozen.revision + increment
    return FrozenKeyspace(revision, revision, revision + 1, newest, ())


FIRST_STATE = HardState(1, 0, 1)
"""Initial Raft hard state of a restored member: its snapshot is committed, nothing else."""


def disks_from_snapshot(
    data: bytes | SavedSnapshot | FrozenState,
    members: int = 3,
    *,
    token: str = "",
    bump_revision: int = 0,
    mark_compacted: bool = False,
) -> dict[int, MemoryDisk]:
    """Restore a snapshot into one ``MemoryDisk`` per member of a new group.

    The disks share the stored values instead of copying them.

    Args:
        data: The contents of a snapshot file, or an in-memory snapshot (used to fork a cluster).
        members: Size of the new group; must be odd.
        token: Makes the group's ID differ from other restores of the same snapshot.
        bump_revision: Raise the revision by this much; also discards history.
        mark_compacted: Discard all history, so that clients of the old group must list again.

    Returns:
        The disks by member ID.

    Raises:
        CorruptLog: ``data`` is not a valid snapshot file.
    """
    saved = data if isinstance(data, SavedSnapshot | FrozenState) else decode_saved(data)
    snapshot = restored(
        saved,
        members,
        token=token,
        bump_revision=bump_revision,
        mark_compacted=mark_compacted,
    )
    return {
        number: MemoryDisk(snapshot=snapshot, hard_state=FIRST_STATE)
        for number in range(1, members + 1)
    }
