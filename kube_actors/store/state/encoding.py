"""Binary encoding of a state snapshot, for snapshot files and transfers to lagging members.

The layout is flat: counts first, then leases, sessions and versions in order. Decoding checks every
length against the data and raises ``BadSnapshot`` on a mismatch.
"""

import struct
from collections.abc import Iterable, Iterator
from typing import Any

from kube_actors.actor import Blob, Frame, MalformedMessage, decode, encode, message
from kube_actors.store.messages import Access, Alarm, KeyValue, MemberInfo
from kube_actors.store.state.frozen import FrozenKeyspace, FrozenLease, FrozenSession, FrozenState
from kube_actors.store.state.incremental import ITEMS_PER_STEP, Steps, run
from kube_actors.store.state.roster import FrozenRoster

_HEADER = struct.Struct("<4sQQQIIII")
_KEY_VALUE = struct.Struct("<IIQQQq")
_LEASE = struct.Struct("<qQQ")
_LEASE_V1 = struct.Struct("<qQ")
_SESSION = struct.Struct("<QQQI")
_COUNT = struct.Struct("<I")
_MAGIC = b"kaS\x03"
_MAGIC_V2 = b"kaS\x02"
"""Magic of format version 2, whose sessions do not list earlier runs."""
_MAGIC_V1 = b"kaS\x01"
"""Magic of format version 1, which has no roster and is decoded with an empty one."""
BLOCK_BYTES = 1 << 20
BLOCK_PARTS = 3 * 2 * ITEMS_PER_STEP
"""Maximum parts per block (three per version), so that a block of small values is also quick."""
DECODED_BYTES = 1 << 22
"""Bytes of values that are copied in one step."""


class BadSnapshot(Exception):
    """The data is not a valid encoded state. ``newer`` is set if a later release wrote it."""

    def __init__(self, reason: str, *, newer: bool = False) -> None:
        super().__init__(reason)
        self.newer = newer


def check_state_format(data: bytes) -> None:
    """Raise BadSnapshot unless ``data`` begins with a format version that this release reads."""
    magic = bytes(data[: len(_MAGIC)])
    if magic[:-1] == _MAGIC[:-1] and magic > _MAGIC:
        reason = f"state format version {magic[-1]}; this release reads up to {_MAGIC[-1]}"
        raise BadSnapshot(reason, newer=True)
    if len(magic) == len(_MAGIC) and magic not in (_MAGIC, _MAGIC_V2, _MAGIC_V1):
        raise BadSnapshot(f"unknown format {magic!r}")


@message("store.roster_page")
class RosterPageBefore:
    """Legacy form of a snapshot's membership section, without the members' disk IDs."""

    group: int = 0
    highest: int = 0
    infos: tuple[MemberInfo, ...] = ()
    alarms: tuple[Alarm, ...] = ()
    started: tuple[int, ...] = ()


@message("store.roster_started")
class Started:
    """A snapshot's record of a member that has a log, and of its disk's random ID (incarnation)."""

    member: int
    incarnation: int


@message("store.roster_incarnations")
class RosterPage:
    """The section of a snapshot that holds the group's membership and alarms."""

    group: int = 0
    highest: int = 0
    infos: tuple[MemberInfo, ...] = ()
    alarms: tuple[Alarm, ...] = ()
    started: tuple[Started, ...] = ()


@message("store.roster_and_access")
class GuardedPage:
    """The section of a snapshot that holds membership and alarms together with users and roles.

    Without any users or roles, a plain ``RosterPage`` is written instead.
    """

    roster: RosterPage
    access: Access


def _roster_page(state: FrozenState) -> RosterPage | GuardedPage:
    roster = state.roster
    started = tuple(Started(*started) for started in roster.started)
    page = RosterPage(roster.group, roster.highest, roster.infos, state.alarms, started)
    return page if state.access == Access() else GuardedPage(page, state.access)


def encode_state(state: FrozenState) -> Iterator[bytes]:
    """Serialize a snapshot of the store's state, yielding blocks of up to about a megabyte."""
    keyspace = state.keyspace
    parts: list[bytes] = [
        _HEADER.pack(
            _MAGIC,
            keyspace.revision,
            keyspace.compact_revision,
            keyspace.first_change,
            len(state.leases),
            len(state.sessions),
            len(keyspace.base),
            len(keyspace.changes),
        )
    ]
    page = encode(_roster_page(state)).header
    parts += (_COUNT.pack(len(page)), page)
    parts.extend(_LEASE.pack(lease.id, lease.ttl_s, lease.remaining_s) for lease in state.leases)
    for session in state.sessions:
        count = len(session.applied)
        parts.append(_SESSION.pack(session.member, session.incarnation, session.floor, count))
        parts.append(struct.pack(f"<{count}Q", *session.applied))
        runs = len(session.earlier)
        parts.append(struct.pack(f"<I{runs}Q", runs, *session.earlier))
    for first in range(0, len(keyspace.changes), BLOCK_PARTS):
        counts = [len(kvs) for kvs in keyspace.changes[first : first + BLOCK_PARTS]]
        parts.append(struct.pack(f"<{len(counts)}I", *counts))
        yield b"".join(parts)
        parts.clear()
    size = sum(map(len, parts))
    for kvs in _versions(keyspace):
        for kv in kvs:
            head = _KEY_VALUE.pack(
                len(kv.key),
                len(kv.value),
                kv.create_revision,
                kv.mod_revision,
                kv.version,
                kv.lease,
            )
            parts += (head, kv.key, kv.value)
            size += len(head) + len(kv.key) + len(kv.value)
            if size >= BLOCK_BYTES or len(parts) >= BLOCK_PARTS:
                yield b"".join(parts)
                parts.clear()
                size = 0
    yield b"".join(parts)


def _versions(keyspace: FrozenKeyspace) -> Iterable[tuple[KeyValue, ...]]:
    yield keyspace.base
    yield from keyspace.changes


def decode_state(data: bytes) -> FrozenState:
    """Decode a snapshot from the concatenated blocks of ``encode_state``. Raises BadSnapshot."""
    return run(decoding(data))


def decoding(data: bytes) -> Steps[FrozenState]:
    """Decode a state snapshot like ``decode_state``, as a generator that lets other tasks run."""
    check_state_format(data)
    reader = _Reader(data)
    (
        magic,
        revision,
        compact_revision,
        first_change,
        lease_count,
        session_count,
        base_count,
        revision_count,
    ) = reader.unpack(_HEADER)
    full_page = reader.page() if magic != _MAGIC_V1 else GuardedPage(RosterPage(), Access())
    page = full_page.roster
    lease_layout = _LEASE if magic != _MAGIC_V1 else _LEASE_V1
    frozen_leases = tuple(
        FrozenLease(*reader.unpack(lease_layout)) for _ in reader.checked_range(lease_count)
    )
    frozen_sessions = tuple(reader.session(magic) for _ in reader.checked_range(session_count))
    counts = reader.numbers("I", revision_count)
    frozen_base: list[KeyValue] = []
    frozen_changes: list[tuple[KeyValue, ...]] = []
    for version_index in reader.checked_range(base_count):
        if reader.should_yield(version_index):
            yield
        frozen_base.append(reader.key_value())
    version_index = 0
    for count in counts:
        kvs: list[KeyValue] = []
        for _ in reader.checked_range(count):
            if reader.should_yield(version_index):
                yield
            version_index += 1
            kvs.append(reader.key_value())
        frozen_changes.append(tuple(kvs))
    if reader.offset != len(data):
        raise BadSnapshot(f"{len(data) - reader.offset} bytes too many")
    if first_change + revision_count != revision + 1:
        raise BadSnapshot(
            f"{revision_count} changes from revision {first_change} do not end at {revision}"
        )
    keyspace = FrozenKeyspace(
        revision, compact_revision, first_change, tuple(frozen_base), tuple(frozen_changes)
    )
    started = tuple((started.member, started.incarnation) for started in page.started)
    roster = FrozenRoster(page.group, page.highest, started, page.infos)
    return FrozenState(
        keyspace, frozen_leases, frozen_sessions, roster, page.alarms, full_page.access
    )


class _Reader:
    def __init__(self, data: bytes) -> None:
        self._data = data
        self.offset = 0
        self._yielded_at = 0

    def unpack(self, layout: struct.Struct) -> tuple[Any, ...]:
        try:
            values = layout.unpack_from(self._data, self.offset)
        except struct.error as error:
            raise BadSnapshot(f"truncated at {self.offset}: {error}") from error
        self.offset += layout.size
        return values

    def should_yield(self, version_index: int) -> bool:
        """Check whether snapshot decoding should let other tasks run before key version
        ``version_index``.
        """
        if version_index % ITEMS_PER_STEP and self.offset - self._yielded_at < DECODED_BYTES:
            return False
        self._yielded_at = self.offset
        return True

    def checked_range(self, count: int) -> range:
        """Check an item count that was read from the snapshot, and return ``range(count)``.

        Raises BadSnapshot if the remaining data is too short to hold that many items.
        """
        if count > len(self._data) - self.offset:
            raise BadSnapshot(
                f"{count} items announced at {self.offset}, too many for what follows"
            )
        return range(count)

    def numbers(self, kind: str, count: int) -> tuple[int, ...]:
        self.checked_range(count)
        return self.unpack(struct.Struct(f"<{count}{kind}"))

    def page(self) -> GuardedPage:
        """Read the section with membership, alarms and users, converting its older forms."""
        (size,) = self.unpack(_COUNT)
        self.checked_range(size)
        start = self.offset
        self.offset += size
        try:
            page = decode(Frame(self._data[start : self.offset]))
        except MalformedMessage as error:
            raise BadSnapshot(f"the roster at {start}: {error}") from error
        if isinstance(page, RosterPageBefore):
            started = tuple(Started(member, 0) for member in page.started)
            page = RosterPage(page.group, page.highest, page.infos, page.alarms, started)
        if isinstance(page, RosterPage):
            return GuardedPage(page, Access())
        if not isinstance(page, GuardedPage):
            raise BadSnapshot(f"a {type(page).__name__} at {start} where the roster should be")
        return page

    def session(self, magic: bytes) -> FrozenSession:
        member, incarnation, floor, count = self.unpack(_SESSION)
        applied = self.numbers("Q", count)
        earlier = self.numbers("Q", *self.unpack(_COUNT)) if magic == _MAGIC else ()
        return FrozenSession(member, incarnation, floor, applied, earlier)

    def key_value(self) -> KeyValue:
        """Read one version of a key and advance ``offset``. Raises BadSnapshot if truncated."""
        data = self._data
        try:
            key_size, value_size, create_revision, mod_revision, version, lease = (
                _KEY_VALUE.unpack_from(data, self.offset)
            )
        except struct.error as error:
            raise BadSnapshot(f"truncated at {self.offset}: {error}") from error
        value_start = self.offset + _KEY_VALUE.size + key_size
        end = value_start + value_size
        if end > len(data):
            raise BadSnapshot(f"truncated at {self.offset}")
        key = data[self.offset + _KEY_VALUE.size : value_start]
        self.offset = end
        return KeyValue(
            key, Blob(data[value_start:end]), create_revision, mod_revision, version, lease
        )
