"""The payload of a Raft log entry: a batch of commands, each tagged with its proposer.

One entry holds many requests, because a round of messages and syncs costs the same for one as for a
hundred. The encoded batch stays in parts: a small header, and the caller's own ``bytes`` objects as
values. Members in one process thus share the values, and a disk need not concatenate them.
"""

import struct
from functools import lru_cache
from typing import cast

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.actor import Frame, MalformedMessage, decode, encode, message
from kube_actors.store.messages.access import AccessChange, AccessQuestion
from kube_actors.store.messages.cluster import (
    MemberStarted,
    MemberStartedBefore,
    UpdateMember,
)
from kube_actors.store.messages.keys import Compact, Range, Txn
from kube_actors.store.messages.leases import (
    LeaseCheckpoint,
    LeaseGrant,
    LeaseKeepAlive,
    LeaseRevoke,
    LeaseTimeToLive,
    ListLeases,
)
from kube_actors.store.messages.maintenance import ActivateAlarm, DisarmAlarm

Request = (
    Txn
    | LeaseGrant
    | LeaseRevoke
    | Compact
    | UpdateMember
    | ActivateAlarm
    | DisarmAlarm
    | AccessChange
)
"""The write requests that any client may send."""


@message("store.on_behalf")
class OnBehalf:
    """Wraps a store request so that it runs with the permissions of an etcd user.

    The user is the holder of the auth token in ``token``. Without a token it is ``certified``, the
    name from the client's certificate. The response is that of the wrapped request. Raises
    AccessRefused.
    """

    request: Request | Range | LeaseKeepAlive | LeaseTimeToLive | ListLeases | AccessQuestion
    token: str = field(default="", repr=False)
    certified: str = ""


@message("store.by_user")
class ByUser:
    """A write in the log, with the etcd user who made it, so that it is authorized when applied.

    ``revision`` is the auth revision at which the user was authenticated. An anonymous write has
    the user "" and the revision 0. Only members create this message.
    """

    user: str
    revision: int
    request: Request


_COUNT = struct.Struct("<I")
_SHARED_BYTES_MAX = 1 << 18

Proposal = Request | ByUser | LeaseCheckpoint | MemberStarted | MemberStartedBefore


@message("store.command")
class Command:
    """A request in the Raft log, with an identity that ensures it is applied only once.

    The identity consists of the proposing member, the ID of that member's current run
    (``incarnation``) and a sequence number. The member no longer waits for any sequence number
    below ``floor``.
    """

    member: int
    incarnation: int
    sequence: int
    floor: int
    request: (
        Txn
        | LeaseGrant
        | LeaseRevoke
        | LeaseCheckpoint
        | Compact
        | UpdateMember
        | ActivateAlarm
        | DisarmAlarm
        | MemberStarted
        | MemberStartedBefore
        | AccessChange
        | ByUser
    )


def without_user(request: Proposal) -> Proposal:
    """Return a proposed request without the wrapper (``ByUser``) that names its user, if any."""
    return request.request if type(request) is ByUser else request


@message("store.batch")
class Batch:
    """The requests of one log entry, applied in order, each on its own."""

    commands: tuple[Command, ...]


@frozen
class EntryData:
    """The payload of a log entry: an encoded batch of commands, with the values kept separate.

    The values can thus be shared instead of copied. Raft treats this as bytes, of which it only
    needs the length.
    """

    header: bytes
    values: tuple[bytes, ...] = field(repr=False)

    def __len__(self) -> int:
        return len(self.header) + sum(map(len, self.values))


def encode_batch(batch: Batch) -> bytes:
    """Encode a batch of commands as the payload of a Raft log entry.

    The result is declared as ``bytes`` for Raft, but is really an ``EntryData``, which keeps the
    values separate to avoid copying them.
    """
    frame = encode(batch)
    return cast(bytes, EntryData(frame.header, frame.blobs))


def decode_batch(data: bytes) -> Batch:
    """Decode a log entry's payload into a batch of commands. Raises MalformedMessage.

    Accepts the result of ``encode_batch``, or the contiguous bytes that are stored on disk.
    """
    parts = parts_of(data)
    if len(parts) <= _SHARED_BYTES_MAX:
        return _decode_cached(parts)
    return _decode_cached.__wrapped__(
        parts
    )  # Bypass the cache, which would keep a large entry alive.


# The followers of one process apply an entry at about the same time.
@lru_cache(maxsize=4)
def _decode_cached(parts: EntryData) -> Batch:
    batch = decode(Frame(parts.header, parts.values))
    if type(batch) is not Batch:
        raise MalformedMessage(f"a log entry holds a {type(batch).__name__}, not a batch")
    return batch


def parts_of(data: bytes) -> EntryData:
    """Return a log entry's payload as a separate header and values.

    A payload in its on-disk form (contiguous bytes) is split. Raises MalformedMessage if it is
    corrupt.
    """
    payload: object = data
    if isinstance(payload, EntryData):
        return payload
    return parts_within(data, 0, len(data))


def parts_within(data: bytes, start: int, end: int) -> EntryData:
    """Split the on-disk payload of a log entry, ``data[start:end]``, into header and values.

    Raises MalformedMessage.
    """
    size = end - start
    try:
        if size < _COUNT.size:
            raise struct.error("the count of its parts is missing")
        (count,) = _COUNT.unpack_from(data, start)
        if size < _COUNT.size * (1 + count):
            raise struct.error(f"the lengths of its {count} parts are missing")
        lengths = struct.unpack_from(f"<{count}I", data, start + _COUNT.size)
    except struct.error as error:
        raise MalformedMessage(f"a log entry of {size} bytes: {error}") from error
    offset = start + _COUNT.size * (1 + count)
    if not lengths or offset + sum(lengths) != end:
        raise MalformedMessage("the lengths in a log entry do not add up")
    parts: list[bytes] = []
    for length in lengths:
        parts.append(data[offset : offset + length])
        offset += length
    return EntryData(parts[0], tuple(parts[1:]))


def flat_parts(data: bytes) -> tuple[bytes, ...]:
    """Return the on-disk form of entry data as separate parts: lengths, header, values."""
    parts = parts_of(data)
    lengths = (len(parts.header), *map(len, parts.values))
    return (struct.pack(f"<I{len(lengths)}I", len(lengths), *lengths), parts.header, *parts.values)
